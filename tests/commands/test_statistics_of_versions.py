"""Counters that differ between the emulated versions. The expected values are those of the real servers."""

import re

import pytest

from pyredis_cluster.version import directive_for
from tests.support.inprocess import Harness


def harness_of(version, **directives):
    return Harness(**dict([directive_for(version)]), **directives)


@pytest.mark.parametrize(
    ("version", "rejected", "failed"),
    [("6.2", 0, 0), ("7.0", 0, 1), ("8.6", 0, 1), ("valkey-8.0", 0, 1), ("valkey-8.1", 1, 0)],
)
def test_a_client_that_is_unblocked_with_an_error(version, rejected, failed):
    server = harness_of(version)
    client = server.connect()
    client_id = client.run("CLIENT ID")
    client.send("BLPOP list 0")
    server.run(f"CLIENT UNBLOCK {client_id} ERROR")
    line = re.search(rb"cmdstat_blpop:calls=1,.*", server.run("INFO commandstats"))[0]
    assert b"rejected_calls=%d,failed_calls=%d" % (rejected, failed) in line


@pytest.mark.parametrize(
    ("version", "counts"),
    [
        ("7.2", {b"E129": b"1", b"ERR": b"1"}),
        ("7.4", {b"ERRORSTATS_DISABLED": b"1"}),
        ("valkey-8.0", {b"ERR": b"1", b"ERRORSTATS_OVERFLOW": b"2"}),
    ],
)
def test_many_error_codes(version, counts):
    server = harness_of(version)
    for number in range(130):
        server.run("EVAL", "return redis.error_reply(ARGV[1])", "0", f"E{number} text")
    server.run("NONSENSE")
    found = re.findall(rb"errorstat_(E129|ERR\w*):count=(\d+)", server.run("INFO errorstats"))
    assert dict(found) == counts


@pytest.mark.parametrize("version", ["8.6", "valkey-8.0"])
def test_the_commands_of_a_script_count_for_its_client(version):
    client = harness_of(version).connect()
    client.run("EVAL", "for i = 1, 3 do redis.call('INCR', 'n') end redis.pcall('NONSENSE')", "0")
    assert b" tot-cmds=4" in client.run("CLIENT INFO")


@pytest.mark.parametrize("version", ["7.4", "valkey-9.0"])
def test_an_expired_field_counts_while_writes_are_paused(version):
    server = harness_of(version)
    server.run("HSET h a 1")
    server.run("HPEXPIRE h 200 FIELDS 1 a")
    server.run("CLIENT PAUSE 1500 WRITE")
    server.advance(600)
    assert (server.run("HLEN h"), server.run("HGET h a")) == (1, None)
    assert server.run("HRANDFIELD h 5") == ([b"a"] if version == "7.4" else [])
    server.advance(1000)
    assert server.run("HGET h a") is None
    server.state.run_expiry_cycle(server.state.keyspace.now_ms)
    assert server.run("HLEN h") == 0
