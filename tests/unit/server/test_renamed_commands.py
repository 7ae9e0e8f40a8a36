"""`rename-command`: renamed and disabled commands."""

from __future__ import annotations

import pytest

from tests.support.inloop import Peer, peer, refused_start, serving

OK = b"+OK\r\n"


async def is_unknown(client: Peer, *words: str) -> bool:
    return (await client.call(*words)).startswith(b"-ERR unknown command '%b'" % words[0].encode())


async def test_command_without_name_cannot_be_called() -> None:
    async with serving(lines=b'rename-command FLUSHALL ""\n') as server, peer(server) as client:
        await client.call("SET", "k", "v")
        assert await is_unknown(client, "FLUSHALL")
        assert await is_unknown(client, "flushall")
        assert await client.call("DBSIZE") == b":1\r\n"
        assert await client.call("COMMAND", "GETKEYS", "flushall") == b"-ERR Invalid command specified\r\n"


async def test_renamed_command_has_its_new_name_only() -> None:
    lines = b"rename-command SET put\nrename-command CONFIG s3cret\nrename-command EXEC run\n"
    async with serving(lines=lines) as server, peer(server) as client:
        assert await is_unknown(client, "SET", "k", "v")
        assert await client.call("PUT", "k", "v") == OK
        assert await client.call("S3cret", "SET", "maxmemory", "1gb") == OK
        assert b"cmdstat_set:calls=1" in await client.call("INFO", "commandstats")
        await client.call("MULTI")
        await client.call("put", "k", "w")
        assert await client.call("run") == b"*1\r\n+OK\r\n"


async def test_names_can_be_passed_on() -> None:
    lines = b"rename-command GET old\nrename-command SET GET\nrename-command old SET\n"
    async with serving(lines=lines) as server, peer(server) as client:
        assert await client.call("GET", "k", "v") == OK
        assert await client.call("SET", "k") == b"$1\r\nv\r\n"


async def test_passwords_stay_hidden_under_another_name() -> None:
    lines = (
        b"requirepass x\nrename-command CONFIG setup\nrename-command AUTH login\nslowlog-log-slower-than 0\n"
    )
    async with serving(lines=lines) as server, peer(server) as client, peer(server) as monitor:
        await monitor.call("login", "x")
        await monitor.call("MONITOR")
        await client.call("login", "x")
        await client.call("setup", "SET", "masterauth", "secret")
        assert b"secret" not in await client.call("SLOWLOG", "GET")
        assert b'"login" "(redacted)"' in await monitor.read()


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        (b"rename-command NOSUCH x\n", "rename-command NOSUCH x: No such command in rename-command"),
        (b"rename-command GET set\n", "rename-command GET set: Target command name already exists"),
        (b"rename-command GET a\nrename-command SET A\n", "Target command name already exists"),
        (b'rename-command GET ""\nrename-command get x\n', "No such command in rename-command"),
    ],
)
async def test_impossible_names_stop_the_start(lines: bytes, reason: str) -> None:
    assert (await refused_start(lines=lines))[-1].endswith(reason)


@pytest.mark.level(2)
async def test_replicas_and_files_know_the_original_names() -> None:
    renamed = b'rename-command SET ""\nrename-command DEL ""\nrename-command CONFIG ""\n'
    async with (
        serving() as primary,
        serving(lines=renamed) as replica,
        peer(primary) as client,
        peer(replica) as reader,
    ):
        await reader.call("REPLICAOF", "127.0.0.1", str(primary.port))
        await client.call("SET", "k", "v")
        await client.call("SET", "gone", "v")
        await client.call("DEL", "gone")
        while await reader.call("DBSIZE") != b":1\r\n" or await reader.call("GET", "k") != b"$1\r\nv\r\n":
            pass
        await client.call("SET", "last", "1")
        await client.call("DEL", "k")
        assert await client.call("WAIT", "1", "10000") == b":1\r\n"
        assert await reader.call("KEYS", "*") == b"*1\r\n$4\r\nlast\r\n"
