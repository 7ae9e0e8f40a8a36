"""No code on a Strand changes what the event loop watches. uvloop would crash, but only now and then."""

import asyncio
import socket

import pytest

from tests.support.inloop import peer, serving, until
from tests.support.wire import encode

greenlet = pytest.importorskip("greenlet")
pytest.importorskip("lupa")

LOOP_METHODS = (
    "add_reader",
    "remove_reader",
    "_add_reader",
    "_remove_reader",
    "_add_writer",
    "_remove_writer",
)
TRANSPORT_METHODS = ("write", "close", "abort", "pause_reading", "resume_reading")
IN_A_LOOP = "for _ = 1, 1 do redis.pcall(unpack(ARGV)) end"
"""Only scripts with a loop run on a Strand."""
COMMANDS = [
    ("DEBUG", "SLEEP", "0.001"),
    ("CLIENT", "KILL", "TYPE", "pubsub"),
    ("CONFIG", "SET", "bind", "127.0.0.1 -::1"),
]

pytestmark = pytest.mark.skipif(not hasattr(socket, "AF_UNIX"), reason="needs a selector event loop")


@pytest.fixture
async def offences(monkeypatch):
    """The names of the methods of the event loop and its transports that another greenlet has called."""
    names = []
    own = greenlet.getcurrent()

    def watch(owner, name):
        method = getattr(owner, name)

        def checked(*arguments, **options):
            if greenlet.getcurrent() is not own:
                names.append(name)
            return method(*arguments, **options)

        monkeypatch.setattr(owner, name, checked)

    for name in LOOP_METHODS:
        watch(asyncio.get_running_loop(), name)
    for name in TRANSPORT_METHODS:
        watch(asyncio.selector_events._SelectorSocketTransport, name)
    return names


def serving_with_debug(**options):
    return serving(enable_debug_command="yes", **options)


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command[0])
async def test_a_script_leaves_the_event_loop_to_its_own_stack(offences, command):
    async with serving_with_debug() as server, peer(server) as client, peer(server) as subscriber:
        await subscriber.call("SUBSCRIBE", "news")
        await client.call("DEBUG", "SET-DISABLE-DENY-SCRIPTS", 1)
        client.send(encode(["EVAL", IN_A_LOOP, 0, *command]))
        await until(lambda: server.state.table.find([b"eval"]).calls)
        assert server.state.table.find([word.encode() for word in command]).calls
    assert offences == []


@pytest.mark.parametrize("in_script", [False, True])
@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command[0])
async def test_an_aof_leaves_the_event_loop_to_its_own_stack(offences, command, in_script, tmp_path):
    async with (
        serving_with_debug(dir=str(tmp_path), appendonly="yes") as server,
        peer(server) as client,
        peer(server) as subscriber,
    ):
        await subscriber.call("SUBSCRIBE", "news")
        await client.call("DEBUG", "SET-DISABLE-DENY-SCRIPTS", 1)
        request = ["EVAL", IN_A_LOOP, 0, *command] if in_script else command
        increment = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
        increment.write_bytes(encode(["SET", "loaded", 1]) + encode(request))
        client.send(encode(["DEBUG", "LOADAOF"]))
        await until(lambda: server.state.keyspace.key_count())
    assert offences == []


async def test_a_key_command_in_a_script_only_queues_output_beyond_the_limit(offences):
    key = "k" * 100_000
    limit = b"client-output-buffer-limit pubsub 1kb 0 0"
    async with (
        serving(lines=limit, notify_keyspace_events="KA") as server,
        peer(server) as client,
        peer(server) as subscriber,
    ):
        await subscriber.call("PSUBSCRIBE", "*")
        await client.call("EVAL", IN_A_LOOP, 0, "SET", key, 1)
        await until(lambda: len(server.clients.connections) == 1)
    assert offences == []


async def test_the_debugger_leaves_the_event_loop_to_its_own_stack(offences):
    async with serving_with_debug() as server, peer(server) as client:
        await client.call("SCRIPT", "DEBUG", "SYNC")
        await client.call("EVAL", "return 1", 0)
        assert b"PONG" in await client.call("redis", "PING")
        await client.call("continue")
    assert offences == []
