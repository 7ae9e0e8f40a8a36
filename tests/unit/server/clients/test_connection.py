"""A client's connection: replies, invalid input, internal errors, and clients that do not read."""

from __future__ import annotations

import asyncio
import gc
import re
import socket
import struct
import weakref
from typing import Any

import pytest

from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.server.faults.network import faulty_connection_of
from tests.support.inloop import peer, serving, until
from tests.support.wire import ConnectionClosedError, encode


def fail(call: Call, argv: list[bytes]) -> Reply:
    """A command handler with a bug: it raises an unexpected exception."""
    raise RuntimeError("a bug of ours")


class TestRequests:
    @pytest.mark.both_loops
    async def test_pipelined_and_cut_anywhere(self) -> None:
        stream = encode(["SET", "k", "v" * 100]) + b"GET k\r\n" + encode(["GET", "k"])
        async with serving() as server, peer(server) as client:
            for cut in range(0, len(stream), 7):
                client.send(stream[:cut])
                await client.writer.drain()
                client.send(stream[cut:])
                value = b"$100\r\n" + b"v" * 100 + b"\r\n"
                assert [await client.read() for _ in range(3)] == [b"+OK\r\n", value, value]

    @pytest.mark.both_loops
    async def test_large_values_both_ways(self) -> None:
        value = bytes(range(256)) * 40_000
        async with serving() as server, peer(server) as client:
            assert await client.call("SET", "k", value) == b"+OK\r\n"
            assert await client.call("GET", "k") == b"$%d\r\n%b\r\n" % (len(value), value)

    @pytest.mark.parametrize("size", [20_000, 100_000, 1_500_000])
    @pytest.mark.both_loops
    async def test_a_pipeline_of_large_replies(self, size: int) -> None:
        """All replies arrive, although they are too large to be sent at once."""
        value = b"$%d\r\n%b\r\n" % (size, b"v" * size)
        async with serving() as server, peer(server) as client:
            await client.call("SET", "k", b"v" * size)
            client.send(encode(["GET", "k"]) * 60 + encode(["PING"]))
            for _ in range(60):
                assert await client.read() == value
            assert await client.read() == b"+PONG\r\n"


class TestBrokenInput:
    @pytest.mark.both_loops
    async def test_error_closes_after_earlier_replies(self) -> None:
        async with serving(loglevel="verbose") as server, peer(server) as client:
            client.send(b"PING\r\n*1\r\n$-5\r\n\nevil\x01")
            assert await client.read_to_end() == (b"+PONG\r\n-ERR Protocol error: invalid bulk length\r\n")
            lines = [line for line in server.log_text().splitlines() if "Protocol error" in line]
            assert len(lines) == 1
            assert "Protocol error (invalid bulk length) from client: id=" in lines[0]
            assert "Query buffer during protocol error: 'PING..*1..$-5...evil.'" in lines[0]
            assert "Traceback" not in server.log_text()

    @pytest.mark.both_loops
    async def test_error_waits_for_a_blocked_request(self) -> None:
        async with serving() as server, peer(server) as client, peer(server) as other:
            client.send(encode(["BLPOP", "list", "0"]) + b"*1\r\n!\r\n")
            assert await client.is_silent()
            assert await other.call("RPUSH", "list", "v") == b":1\r\n"
            assert await client.read_to_end() == (
                b"*2\r\n$4\r\nlist\r\n$1\r\nv\r\n-ERR Protocol error: expected '$', got '!'\r\n"
            )

    @pytest.mark.both_loops
    async def test_request_longer_than_the_limit(self) -> None:
        limits: dict[str, Any] = {"client_query_buffer_limit": 1 << 20, "proto_max_bulk_len": 8 << 20}
        async with serving(**limits) as server, peer(server) as client:
            client.send(b"*2\r\n$3\r\nGET\r\n$%d\r\n" % (4 << 20) + b"x" * (2 << 20))
            assert await client.read_to_end() == b""
            assert server.state.statistics.client_query_buffer_limit_disconnections == 1
            (line,) = [text for text in server.logged() if "query buffer" in text]
            assert line.startswith("Closing client that reached max query buffer length: id=")
            assert line.endswith(f'(qbuf initial bytes: "{"x" * 64}")')

    @pytest.mark.both_loops
    async def test_before_authentication_requests_are_small(self) -> None:
        async with serving(requirepass="pw") as server:
            async with peer(server) as client:
                client.send(b"*20\r\n")
                reply = b"-ERR Protocol error: unauthenticated multibulk length\r\n"
                assert await client.read_to_end() == reply
            async with peer(server) as client:
                client.send(b"*2\r\n$3\r\nGET\r\n$20000\r\n")
                assert await client.read_to_end() == b"-ERR Protocol error: unauthenticated bulk length\r\n"
            async with peer(server) as client:
                client.send(b"AUTH pw\r\n" + encode(["SET", "k", "v" * 20_000]) + encode(["GET", "k"]))
                assert await client.read() == b"+OK\r\n"
                assert await client.read() == b"+OK\r\n"
                assert await client.read() == b"$20000\r\n" + b"v" * 20_000 + b"\r\n"

    @pytest.mark.both_loops
    async def test_reset_makes_requests_small_again(self) -> None:
        async with serving(requirepass="pw") as server, peer(server) as client:
            assert await client.call("AUTH", "pw") == b"+OK\r\n"
            assert await client.call("SET", "k", "v" * 20_000) == b"+OK\r\n"
            assert await client.call("RESET") == b"+RESET\r\n"
            client.send(b"*20\r\n")
            reply = b"-ERR Protocol error: unauthenticated multibulk length\r\n"
            assert await client.read_to_end() == reply


class TestOurFailures:
    @pytest.mark.both_loops
    async def test_closes_that_client_only(self, monkeypatch: pytest.MonkeyPatch) -> None:
        async with serving() as server, peer(server) as client, peer(server) as other:
            monkeypatch.setattr(server.state.table.entries[b"echo"], "handler", fail)
            assert await other.call("PING") == b"+PONG\r\n"
            with pytest.raises(ConnectionClosedError):
                await client.call("ECHO", "x")
            assert await other.call("PING") == b"+PONG\r\n"
            assert any(text.startswith("Failure while serving client id=") for text in server.logged())
            assert "RuntimeError: a bug of ours" in server.log_text()

    @pytest.mark.both_loops
    async def test_failure_of_a_waiting_request_spares_who_woke_it(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        async with serving() as server, peer(server) as client, peer(server) as other:
            client.send(encode(["BLPOP", "list", "0"]))
            await until(lambda: bool(server.state.blocking.waiting))
            monkeypatch.setattr(server.state.table.entries[b"blpop"], "handler", fail)
            assert await other.call("RPUSH", "list", "v") == b":1\r\n"
            assert await client.read_to_end() == b""
            assert await other.call("LLEN", "list") == b":1\r\n"
            assert not server.state.blocking.waiting


class TestClientsThatDoNotRead:
    @pytest.mark.level(3)
    @pytest.mark.both_loops
    async def test_requests_without_reading_replies_wait_at_last(self) -> None:
        async with serving() as server, peer(server) as other:
            assert await other.call("SET", "k", "v" * 1000) == b"+OK\r\n"
            async with peer(server) as client:
                client.writer.transport.set_write_buffer_limits(0)
                # The client requests 100 MB of replies, but reads none yet. The server must stop executing
                # its requests instead of storing all replies, but still read all requests.
                requests = encode(["GET", "k"]) * 100_000
                client.send(requests)
                await client.writer.drain()
                await until(
                    lambda: any(each.output_bytes() > 16 << 20 for each in server.clients.connections)
                )
                for _ in range(50):
                    assert await other.call("PING") == b"+PONG\r\n"
                assert max(each.output_bytes() for each in server.clients.connections) < 40 << 20
                for _ in range(100_000):
                    assert len(await client.read()) == 1009

    @pytest.mark.both_loops
    async def test_all_requests_can_be_sent_before_the_first_reply_is_read(self) -> None:
        request = encode(["ECHO", b"v" * 10_000])
        async with serving() as server, peer(server) as client:
            client.writer.transport.set_write_buffer_limits(0)
            client.writer.transport.pause_reading()  # type: ignore[attr-defined]
            client.send(request * 2000)
            await client.writer.drain()
            client.writer.transport.resume_reading()  # type: ignore[attr-defined]
            for _ in range(2000):
                assert len(await client.read()) == 10_010

    @pytest.mark.both_loops
    async def test_a_blocked_client_can_send_all_its_requests(self) -> None:
        async with serving() as server, peer(server) as client, peer(server) as other:
            client.writer.transport.set_write_buffer_limits(0)
            client.send(encode(["BLPOP", "list", "0"]) + encode(["SET", "k", b"v" * 10_000]) * 2000)
            await client.writer.drain()
            assert await other.call("GET", "k") == b"$-1\r\n"
            assert await other.call("RPUSH", "list", "x") == b":1\r\n"
            assert await client.read() == b"*2\r\n$4\r\nlist\r\n$1\r\nx\r\n"
            for _ in range(2000):
                assert await client.read() == b"+OK\r\n"

    @pytest.mark.both_loops
    async def test_a_blocked_client_has_a_query_limit(self) -> None:
        limit: dict[str, Any] = {"client_query_buffer_limit": 1 << 20}
        async with serving(**limit) as server, peer(server) as client:
            client.send(encode(["BLPOP", "list", "0"]) + encode(["SET", "k", b"v" * 10_000]) * 2000)
            assert await client.read_to_end() == b""
            assert server.state.statistics.client_query_buffer_limit_disconnections == 1

    @pytest.mark.both_loops
    async def test_endless_reply_above_the_hard_limit(self) -> None:
        limit = "normal 1000000 0 0"
        async with (
            serving(client_output_buffer_limit=limit) as server,
            peer(server) as other,
        ):
            for command, request in (
                ("HSET h f v", "HRANDFIELD h -999999999"),
                ("SADD s m", "SRANDMEMBER s -999999999"),
                ("ZADD z 1 m", "ZRANDMEMBER z -999999999"),
            ):
                assert await other.call(*command.split()) == b":1\r\n"
                async with peer(server) as client:
                    with pytest.raises(ConnectionClosedError):
                        await client.call(*request.split())
            assert server.state.statistics.client_output_buffer_limit_disconnections == 3

    @pytest.mark.both_loops
    async def test_unread_replies_count_for_the_output_limit(self) -> None:
        limit = "normal 5000000 0 0"
        async with (
            serving(client_output_buffer_limit=limit) as server,
            peer(server, limit_bytes=1) as client,
            peer(server) as other,
        ):
            assert await other.call("SET", "k", "v" * 100_000) == b"+OK\r\n"
            client.writer.transport.pause_reading()  # type: ignore[attr-defined]
            for _ in range(1000):
                client.send(encode(["GET", "k"]))
            await until(lambda: server.state.statistics.client_output_buffer_limit_disconnections == 1)
            assert len((await other.call("CLIENT", "LIST")).splitlines()) == 3

    @pytest.mark.both_loops
    async def test_subscriber_that_reads_nothing_is_closed(self) -> None:
        limit = "pubsub 1000000 0 0"
        async with (
            serving(client_output_buffer_limit=limit) as server,
            peer(server, limit_bytes=1) as client,
            peer(server) as other,
        ):
            await client.call("SUBSCRIBE", "channel")
            client.writer.transport.pause_reading()  # type: ignore[attr-defined]
            received = b":1\r\n"
            sent = 0
            while received == b":1\r\n":
                received = await other.call("PUBLISH", "channel", b"x" * 10_000)
                assert all(each.output_bytes() < 1_100_000 for each in server.clients.connections)
                sent += 1
                assert sent < 10_000
            assert received == b":0\r\n"
            assert server.state.statistics.client_output_buffer_limit_disconnections == 1
            (line,) = [text for text in server.logged() if "output buffer" in text]
            assert line.startswith("Client id=")
            waiting = re.search(r" obl=(\d+) oll=\d+ omem=(\d+) ", line)
            assert waiting is not None
            assert sum(map(int, waiting.groups())) >= 1_000_000
            assert line.endswith(" scheduled to be closed ASAP for overcoming of output buffer limits.")

    @pytest.mark.both_loops
    async def test_soft_limit_counts_seconds(self) -> None:
        limit = "pubsub 0 500000 60"
        async with (
            serving(client_output_buffer_limit=limit, hz=100) as server,
            peer(server, limit_bytes=1) as client,
            peer(server) as other,
        ):
            await client.call("SUBSCRIBE", "channel")
            client.writer.transport.pause_reading()  # type: ignore[attr-defined]
            for _ in range(1000):
                assert await other.call("PUBLISH", "channel", b"x" * 10_000) == b":1\r\n"
            connection = next(each for each in server.clients.connections if each.output_bytes())
            now_ms = server.state.now_ms
            server.clients.output_limits.check_all(now_ms)
            assert connection.session is not None
            assert not connection.session.is_closing
            server.state.now_ms = now_ms + 61_000
            server.clients.output_limits.check_all(now_ms + 61_000)
            assert connection.session.is_closing

    @pytest.mark.both_loops
    async def test_one_reply_above_the_hard_limit(self) -> None:
        limit = "normal 100000 0 0"
        async with (
            serving(client_output_buffer_limit=limit) as server,
            peer(server) as client,
        ):
            await client.call("SET", "k", "v" * 200_000)
            with pytest.raises(ConnectionClosedError) as closed:
                await client.call("GET", "k")
            assert closed.value.partial == b""


@pytest.mark.parametrize(
    "words", ["PING", "MULTI", "WATCH k", "SUBSCRIBE c", "BLPOP k 9", "CLIENT TRACKING ON"]
)
@pytest.mark.parametrize("faults", ["no", "yes"])
@pytest.mark.both_loops
async def test_a_client_is_freed_without_the_garbage_collector(words, faults):
    async with serving(hz=500, enable_fault_command=faults) as server:
        gc.disable()
        try:
            async with peer(server) as client:
                client.send(encode(words.split()))
                await until(lambda: server.state.statistics.reads_processed)
                connection = weakref.ref(next(iter(server.clients.connections)))
                wrappers = weakref.WeakSet(filter(None, [faulty_connection_of(connection())]))
            async with peer(server):  # periodic tasks remember clients until they look at others
                await until(lambda: connection() is None and not wrappers)
        finally:
            gc.enable()


async def test_a_closed_client_does_not_keep_its_last_request():
    async with serving() as server:
        async with peer(server) as client:
            client.send(b"SET key value\r\n")
            await until(lambda: server.state.statistics.reads_processed)
            (connection,) = server.clients.connections
            session = connection.session
        await until(lambda: connection.session is None)
        assert session.running_argv == connection._parser.completed == []


async def test_a_connection_that_begins_after_the_end_of_the_server_is_closed():
    async with serving() as server:
        late = server.clients.new_connection()
    ours, theirs = socket.socketpair()
    with theirs:
        transport, _ = await asyncio.get_running_loop().connect_accepted_socket(lambda: late, ours)
        assert transport.is_closing()
        await until(lambda: ours.fileno() == -1)


@pytest.mark.both_loops
async def test_small_replies_are_not_delayed():
    async with serving() as server, peer(server) as client:
        await client.call("PING")
        (connection,) = server.clients.connections
        accepted = connection._transport.get_extra_info("socket")
        assert accepted.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)


@pytest.mark.both_loops
async def test_a_message_for_a_subscriber_whose_connection_was_just_reset():
    async with serving() as server, peer(server) as publisher:
        with socket.create_connection(("127.0.0.1", server.port)) as subscriber:
            subscriber.sendall(encode(["SUBSCRIBE", "news"]))
            await until(lambda: server.state.pubsub.channels)
            subscriber.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        assert await publisher.call("PUBLISH", "news", "x") in (b":0\r\n", b":1\r\n")
        assert await publisher.call("PING") == b"+PONG\r\n"
        assert "Failure" not in server.log_text()
