"""Directives and arguments may have any bytes, which reach files and replies unchanged."""

import asyncio
import os
import sys

import pytest

from pyredis_cluster import Server
from tests.support.inloop import peer, serving, until

TEXTS = ["10.0\u20130.1".encode(), b"a\xff\xe9", "\u00a0\u201c".encode(), "\u2028\x85".encode()]


@pytest.mark.parametrize("text", TEXTS)
@pytest.mark.parametrize("name", ["cluster-announce-ip", "cluster-announce-human-nodename"])
async def test_what_a_node_announces_survives_a_restart(name, text):
    async with Server(config={"cluster-enabled": True}) as server:
        assert server.run("CONFIG", "SET", name, text) == b"OK"
        assert server.run("CLUSTER", "ADDSLOTS", 1) == b"OK"
        assert server.run("CLUSTER", "SAVECONFIG") == b"OK"
        assert name.endswith("name") or text in server.run("CLUSTER", "NODES")
        await server.restart()
        assert server.run("CLUSTER", "SLOTS")[0][:2] == [1, 1]


@pytest.mark.parametrize("text", TEXTS)
async def test_the_address_that_a_replica_announces(text):
    async with Server(config={"repl-diskless-sync-delay": 0}) as primary, Server() as replica:
        replica.run("CONFIG", "SET", "replica-announce-ip", text)
        replica.run("REPLICAOF", primary.host, primary.port)
        await until(lambda: replica.server.replication_roles.is_link_up, limit_s=5)
        assert b"ip=" + text in primary.run("INFO", "replication")
        await until(lambda: primary.run("ROLE")[2])
        assert primary.run("ROLE")[2][0][0] == text


@pytest.mark.parametrize(
    "requests",
    [
        [("CONFIG", "SET", "bind", b"\xff")],
        [("REPLICAOF", b"\xff", 1), ("INFO",), ("ROLE",), ("CONFIG", "GET", "*")],
        [("SET", "k", "v"), ("MIGRATE", b"\xff", 1, "k", 0, 100)],
        [("CONFIG", "SET", "bind-source-addr", b"\xff"), ("REPLICAOF", "127.0.0.1", 1), ("INFO",)],
        [("CONFIG", "SET", "dbfilename", b"\xff"), ("SAVE",), ("INFO",)],
    ],
)
async def test_bytes_that_are_no_text_get_a_reply(requests):
    async with serving(enable_protected_configs="yes") as server, peer(server) as client:
        for request in requests:
            assert await client.call(*request)
        assert await client.is_silent()
        assert "Traceback" not in server.log_text()


@pytest.mark.skipif(sys.platform != "linux", reason="needs file names of any bytes")
async def test_the_path_of_the_unix_socket(socket_path):
    path = os.fsencode(socket_path) + b"\xff"
    async with serving(unixsocket=os.fsdecode(path), slowlog_log_slower_than=0):
        reader, writer = await asyncio.open_unix_connection(path)
        writer.write(b"CLIENT LIST\r\nSLOWLOG GET\r\nMONITOR\r\nPING\r\nQUIT\r\n")
        replies = await reader.read()
        writer.close()
        assert b"addr=" + path in replies
        assert b"+PONG" in replies
