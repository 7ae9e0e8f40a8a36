"""Without a change of version, data that the real server refuses is loaded with a warning."""

import pytest

from pyredis_cluster import Server
from pyredis_cluster.persistence.rdb.dump import with_version
from pyredis_cluster.persistence.rdb.real_versions import WOULD_REFUSE, read_origin
from pyredis_cluster.persistence.rdb.writer import RdbWriter


def warnings(server):
    return [line.partition(f"{WOULD_REFUSE}: ")[2].strip() for line in server.log if WOULD_REFUSE in line]


@pytest.mark.parametrize(
    ("header_version", "fields", "origin"),
    [
        (9, {b"redis-ver": b"8.6.2"}, (13, "Redis 8.6")),
        (9, {b"valkey-ver": b"9.1.2"}, (80, "Valkey 9.1")),
        (9, {b"for-old-replica": b"1", b"valkey-ver": b"9.1.2"}, (11, "Valkey 9.1")),
        (11, {b"valkey-ver": b"9.1.2"}, (11, "Valkey 9.1")),
        (12, {b"redis-ver": b"255.255.255"}, (12, "Redis 255.255.255")),
        (9, {}, (9, "another server")),
    ],
)
def test_the_real_version_follows_from_the_writer(header_version, fields, origin):
    head = RdbWriter(compress=False, checksum=False, version=header_version).header(fields.items())
    assert read_origin(head, header_version) == origin


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_newer_file_is_loaded_with_a_warning(tmp_path, appendonly):
    config = {"dir": str(tmp_path), "appendonly": appendonly}
    with Server(redis_version="7.4", config=config) as server:
        server.run("SET", "a", 1)
        server.run("SAVE")
    with Server(config=config) as server:
        assert server.run("GET", "a") == b"1"
        assert warnings(server) == ["Redis 7.2 cannot read the data of Redis 7.4 (RDB version 12)."]


def test_newer_payloads_are_restored_with_one_warning():
    with Server() as server:
        server.run("SET", "a", 1)
        for version in (11, 12, 12):
            server.run("RESTORE", "b", 0, with_version(server.run("DUMP", "a"), version), "REPLACE")
        assert warnings(server) == ["Redis 7.2 cannot restore a payload of RDB version 12."]
