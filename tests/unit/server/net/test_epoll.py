"""The epoll transport: the order in which sockets are served."""

from __future__ import annotations

import asyncio
import select
import socket
from collections.abc import Callable

import pytest

from tests.support.inloop import until

if not hasattr(select, "epoll"):
    pytest.skip("no epoll", allow_module_level=True)

from pyredis_cluster.server.net.epoll import EpollTransport, Poller, ServingLoop


class Receiver(asyncio.Protocol):
    """Calls `received` with each piece of data that arrives."""

    def __init__(self, received: Callable[[bytes], None]) -> None:
        self._received = received

    def data_received(self, data: bytes) -> None:
        self._received(data)


@pytest.mark.parametrize("order", [1, -1])
async def test_data_is_received_in_the_order_in_which_it_was_sent(order: int) -> None:
    """A thread may use two connections in turn, like a test that sends requests and observes the server."""
    poller = Poller(asyncio.get_running_loop())
    first, first_end = socket.socketpair()
    second, second_end = socket.socketpair()
    received: list[bytes] = []

    class QuickPeer(socket.socket):
        def send(self, data: bytes) -> int:
            # The peer reacts to the reply before the server looks for ready sockets again.
            for each, request in zip((first, second)[::order], (b"2", b"3"), strict=True):
                each.send(request)
            return len(data)

    def receive(data: bytes) -> None:
        received.append(data)
        if data == b"1":
            transport.write(b"reply")

    transport = EpollTransport(poller, QuickPeer(fileno=first_end.detach()), Receiver(receive))
    EpollTransport(poller, second_end, Receiver(receive))
    first.send(b"1")
    await until(lambda: len(received) == 3)
    assert received == [b"1", b"2", b"3"]
    poller.close()
    first.close()
    second.close()


async def test_large_data_does_not_overtake_the_rest_of_an_earlier_write() -> None:
    poller = Poller(asyncio.get_running_loop())
    other, end = socket.socketpair()
    large = bytes(100_000)
    sent = bytearray()

    class FullAtFirst(socket.socket):
        def send(self, data: bytes) -> int:
            count = len(data) if sent else 2
            sent.extend(data[:count])
            return count

    def receive(data: bytes) -> None:
        transport.write(b"small")
        transport.write(large)

    transport = EpollTransport(poller, FullAtFirst(fileno=end.detach()), Receiver(receive))
    other.send(b"1")
    await until(lambda: len(sent) == 5 + len(large))
    poller.close()
    other.close()
    assert sent.startswith(b"small")


@pytest.mark.parametrize("is_closed_first", [False, True])
def test_a_serving_loop_serves_all_pollers_and_its_own_sockets_timers_and_threads(is_closed_first) -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        pollers = [Poller(loop), Poller(loop)]
        assert loop.selector.poller is pollers[0]
        if is_closed_first:
            pollers.pop(0).close()
        arrived: asyncio.Queue[bytes] = asyncio.Queue()
        pairs = [socket.socketpair() for _ in range(len(pollers) + 1)]
        for poller, (_, end) in zip(pollers, pairs, strict=False):
            EpollTransport(poller, end, Receiver(arrived.put_nowait))
        own, _ = await loop.connect_accepted_socket(lambda: Receiver(arrived.put_nowait), pairs[-1][1])
        async with asyncio.timeout(30):
            for peer, _ in pairs:
                loop.call_later(0.001, peer.send, b"after a timer")
                assert await arrived.get() == b"after a timer"
                await asyncio.to_thread(peer.send, b"from a thread")
                assert await arrived.get() == b"from a thread"
        for each in (*pollers, own, *[peer for peer, _ in pairs]):
            each.close()

    with asyncio.Runner(loop_factory=ServingLoop) as runner:
        runner.run(main())


@pytest.mark.parametrize("order", [1, -1])
def test_a_serving_loop_keeps_the_order_of_arrival_and_starves_no_socket(order) -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        poller = Poller(loop)
        received: list[bytes] = []
        (client, client_end), (primary, primary_end) = socket.socketpair(), socket.socketpair()
        EpollTransport(poller, client_end, Receiver(received.append))
        # The loop reads one byte at a time, so its socket stays ready, like a busy stream.
        loop.add_reader(primary_end, lambda: received.append(primary_end.recv(1)))
        for peer, data in ((primary, b"123456"), (client, b"request"))[::order]:
            peer.send(data)
        await until(lambda: len(received) == 7)
        assert received.index(b"request") == (1 if order == 1 else 0)
        loop.remove_reader(primary_end)
        for each in (poller, client, primary, primary_end):
            each.close()

    with asyncio.Runner(loop_factory=ServingLoop) as runner:
        runner.run(main())


def test_a_serving_loop_goes_on_after_a_failure_between_requests_and_replies() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        failures = []
        loop.set_exception_handler(lambda loop, context: failures.append(context["exception"]))
        poller = Poller(loop)
        peer, end = socket.socketpair()
        EpollTransport(poller, end, Receiver(lambda data: poller.due.setdefault(lambda: 1 / 0)))
        peer.send(b"request")
        await until(lambda: bool(failures))
        assert isinstance(failures[0], ZeroDivisionError)
        poller.close()
        peer.close()

    with asyncio.Runner(loop_factory=ServingLoop) as runner:
        runner.run(main())
