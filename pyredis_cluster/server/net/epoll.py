"""A socket transport that is cheaper than the event loop's own, where the platform has epoll.

For each chunk of data, asyncio and uvloop spend several microseconds on handles, contexts and deferred
writes. This server needs less than twice that time to run 16 pipelined commands. Here, one epoll object holds
all sockets of an event loop, and the loop watches only that object. When it is readable, one callback reads
all ready sockets, runs the commands and sends the replies, with two system calls per chunk, as Redis does.

The event loop of a program is a `ServingLoop`, which turns this around: it waits on that epoll object, which
also watches the loop's own sockets. That saves two system calls and much Python code at each wake-up.

`EpollTransport` is an `asyncio.Transport`, so protocols can use it like any other.
"""

from __future__ import annotations

import asyncio
import contextlib
import select
import selectors
import socket
from collections.abc import Callable
from time import monotonic
from typing import Any

_READ_BYTES = 65536
_ROUNDS_PER_DISPATCH = 16
_DISPATCH_S = 0.005
"""How long one callback may keep polling for ready sockets. The limit lets timers run under heavy load."""
_SOCKETS_PER_ROUND = 16
"""How many sockets are read before the replies to them are sent. Sending replies together wakes the client
process only once. With a higher limit, the client process would wait too long for its first reply."""

_FEW_SOCKETS = 3
"""With at most this many ready sockets, epoll is polled once more to keep requests in order of arrival.

A few sockets may all belong to one client that relies on the order of its requests across them.
"""

_LONG_WAIT_S = 0.05
_SLACK_S = 0.002
"""A long wait for a timer lasts this much longer, so that the timers of idle servers share one wake-up."""

_EPOLLIN = 1
_EPOLLOUT = 4
"""The values of `select.EPOLLIN` and `EPOLLOUT`, which Python defines only on platforms with epoll."""

_HIGH_WATER_BYTES = 64 * 1024
_LOW_WATER_BYTES = 16 * 1024

Data = bytes | bytearray | memoryview


class Poller:
    """Watches all sockets of one event loop through one epoll object, and serves those that are ready."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._epoll = select.epoll()
        self._transports: dict[int, EpollTransport] = {}
        self.rounds = 0
        """How many times epoll has reported ready sockets."""
        self.unsent: list[tuple[EpollTransport, Data]] | None = None
        self.due: dict[Callable[[], None], None] = {}
        """Functions to call before the collected replies are sent."""
        self._selector = loop.selector if isinstance(loop, ServingLoop) and not loop.selector.poller else None
        """The selector that lets this poller wait instead; None if the loop watches the epoll object."""
        if self._selector is None:
            loop.add_reader(self._epoll.fileno(), self.serve)
        else:
            self._selector.poller = self
            self._epoll.register(self._selector, _EPOLLIN)
        self._loop_event = (self._selector.fileno() if self._selector else -1, _EPOLLIN)
        """What epoll reports if sockets of a `ServingLoop` are ready."""
        self._is_loop_ahead = False
        """Whether ready sockets were left waiting, so that the event loop could serve its own first."""

    def add(self, transport: EpollTransport, fd: int) -> None:
        """Watch a socket for received data."""
        self._transports[fd] = transport
        self._epoll.register(fd, _EPOLLIN)

    def modify(self, fd: int, *, read: bool, write: bool) -> None:
        """Choose whether a socket is watched for received data (`read`) and for room to send (`write`)."""
        self._epoll.modify(fd, (_EPOLLIN if read else 0) | (_EPOLLOUT if write else 0))

    def ignore(self, fd: int) -> None:
        """Do not watch a socket at all, not even for the end of its connection, until `watch_again`."""
        self._epoll.unregister(fd)

    def watch_again(self, fd: int) -> None:
        """Watch a socket again after `ignore`."""
        self._epoll.register(fd, 0)

    def remove(self, fd: int) -> None:
        """Stop watching a socket for good, because it is about to be closed."""
        del self._transports[fd]
        with contextlib.suppress(FileNotFoundError):  # `ignore` has already unregistered the socket
            self._epoll.unregister(fd)

    def close(self) -> None:
        """Close all connections and stop using the event loop."""
        for transport in list(self._transports.values()):
            transport.lose()
        if self._selector is not None:
            self._selector.poller = None
        elif not self.loop.is_closed():
            self.loop.remove_reader(self._epoll.fileno())
        self._epoll.close()

    def send_unsent(self) -> None:
        """Send the queued replies of all connections now.

        Normally, replies are queued until the requests of a whole batch of ready sockets have run.
        """
        unsent, self.unsent = self.unsent, None
        if unsent is not None:
            if self.due:
                self._call_due()
            for transport, data in unsent:
                transport.write(data)
            unsent.clear()
            self.unsent = unsent

    def _call_due(self) -> None:
        due, self.due = self.due, {}
        for each in due:
            each()

    def serve(self, timeout_s: float | None = 0) -> bool:
        """Serve the ready sockets, after waiting up to `timeout_s` for the first one.

        While several sockets are ready at a time, the method polls again, up to a limit, because an iteration
        of the event loop costs as much as a request. Returns whether sockets of a `ServingLoop` are ready.
        """
        ready = self._epoll.poll(timeout_s)
        end_s = monotonic() + _DISPATCH_S
        for _ in range(_ROUNDS_PER_DISPATCH):
            if self._loop_event in ready:
                self._serve_before_loop(ready)
                return True
            self._is_loop_ahead = False
            if ready:
                self._serve_round(ready)
            if len(ready) <= 1 or monotonic() > end_s:
                break
            ready = self._epoll.poll(0)
        return False

    def _serve_before_loop(self, ready: list[tuple[int, int]]) -> None:
        """Serve the sockets that were ready before the event loop's own, to keep the order of arrival.

        So a request sees the clients that connected before it, and the writes that a primary has sent. The
        other sockets wait only once, or a busy stream from the primary would hold them up for good.
        """
        place = ready.index(self._loop_event)
        self._is_loop_ahead = not self._is_loop_ahead and place < len(ready) - 1
        self._serve_round(ready[:place] if self._is_loop_ahead else ready)

    def _serve_round(self, ready: list[tuple[int, int]]) -> None:
        """Serve sockets in groups: read and run the requests of a group, then send its replies.

        Replies are sent together because waking the client process is expensive, and only the first reply has
        to wake it.
        """
        self.rounds += 1
        find = self._transports.get
        count = len(ready)
        for start in range(0, count, _SOCKETS_PER_ROUND):
            unsent: list[tuple[EpollTransport, Data]] = []
            self.unsent = unsent
            for fd, events in ready[start : start + _SOCKETS_PER_ROUND]:
                transport = find(fd)
                if transport is None:
                    continue
                try:
                    if events == _EPOLLIN:
                        transport.read_ready()
                    else:
                        transport.ready(events)
                except Exception as error:
                    # Close only this connection: the other sockets of the group must still be served.
                    transport.fail(error)
            self.unsent = None
            if self.due:
                self._call_due()
            if count <= _FEW_SOCKETS:
                # epoll reports the sockets that were just read ahead of all others until it is polled again.
                # Poll before sending the replies, so that the next requests of the clients are reported in
                # order of arrival.
                self._epoll.poll(0)
            for transport, data in unsent:
                transport.write(data)


class _Selector(selectors.DefaultSelector):
    """Lets a `Poller` wait and serve its sockets, where the event loop would wait."""

    poller: Poller | None = None

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        poller = self.poller
        if poller is None:
            return super().select(timeout)
        if timeout is not None and timeout > _LONG_WAIT_S:
            timeout += _SLACK_S
        try:
            if not poller.serve(timeout):
                return []
        except Exception as error:  # report it and go on, as the event loop does for a callback
            poller.loop.call_exception_handler({"message": "Failure in serving sockets", "exception": error})
        return super().select(0)


class ServingLoop(asyncio.SelectorEventLoop):
    """An event loop in which the first `Poller` serves its sockets directly. Needs a platform with epoll."""

    def __init__(self) -> None:
        self.selector = _Selector()
        super().__init__(self.selector)


class EpollTransport(asyncio.Transport):
    """The transport of one connected stream socket."""

    def __init__(self, poller: Poller, sock: socket.socket, protocol: asyncio.Protocol) -> None:
        super().__init__(
            {"socket": sock, "peername": _name(sock.getpeername), "sockname": _name(sock.getsockname)}
        )
        sock.setblocking(False)
        self._poller = poller
        self._socket = sock
        self._fd = sock.fileno()
        self._protocol = protocol
        self._receive = sock.recv
        self._send = sock.send
        self._data_received = protocol.data_received
        self._buffer = bytearray()
        self._is_reading = True
        self._is_paused = False
        self._is_closing = False
        self._is_lost = False
        """Whether nothing can be sent any more."""
        self._is_told = False
        """Whether the protocol knows that the connection is lost."""
        self._is_held = False
        self._is_ignored = False
        poller.add(self, self._fd)
        protocol.connection_made(self)

    def ready(self, events: int) -> None:
        """Handle events other than plain readability: the socket is writable, has failed or was closed."""
        if self._is_held:
            # epoll keeps reporting a closed connection, even while reading is paused. So stop watching the
            # socket until `hold(False)`. The kernel buffers the peer's last requests until then.
            self._is_ignored = True
            self._poller.ignore(self._fd)
            return
        # Errors and disconnects need no extra code: reading or writing the socket reports them.
        if events != _EPOLLOUT:
            self.read_ready()
        if events & _EPOLLOUT:
            self.write_ready()

    def read_ready(self) -> None:
        """Receive data, or the end of the stream, and pass it to the protocol."""
        try:
            data = self._receive(_READ_BYTES)
        except (BlockingIOError, InterruptedError):
            return
        except OSError as error:
            self._lose(error)
            return
        if data:
            self._data_received(data)
        elif not self._is_closing:
            self._protocol.eof_received()
            self.close()
        else:
            self._lose(None)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send data, and buffer what the socket does not accept.

        Data is collected while the poller runs the requests of several sockets, and sent after the last one.
        """
        if self._is_lost or not data:
            return
        if self._poller.unsent is not None and not self._buffer:
            if len(data) <= _HIGH_WATER_BYTES:
                self._poller.unsent.append((self, data))
                return
            # Send a large write now instead of queuing it, so that the protocol is paused immediately if the
            # socket is full. To keep the order, send the writes queued in the poller first. That may leave
            # data in this transport's send buffer.
            self._poller.send_unsent()
        if not self._buffer:
            try:
                sent = self._send(data)
            except (BlockingIOError, InterruptedError):
                sent = 0
            except OSError as error:
                self._lose_soon(error)
                return
            if sent == len(data):
                return
            data = memoryview(data)[sent:]
            self._buffer += data
            self._watch()
        else:
            self._buffer += data
        if len(self._buffer) > _HIGH_WATER_BYTES and not self._is_paused:
            self._is_paused = True
            self._protocol.pause_writing()

    def write_ready(self) -> None:
        """Send buffered data, as the socket accepts data again."""
        if self._is_lost or not self._buffer:
            return
        try:
            # Slice a memoryview, because a slice of the bytearray would copy the data for each send.
            with memoryview(self._buffer) as view:
                sent = self._send(view[: 1 << 20])
        except (BlockingIOError, InterruptedError):
            return
        except OSError as error:
            self._lose(error)
            return
        del self._buffer[:sent]
        if not self._buffer:
            self._watch()
            if self._is_closing:
                self._lose(None)
                return
        if self._is_paused and len(self._buffer) <= _LOW_WATER_BYTES:
            self._is_paused = False
            self._protocol.resume_writing()

    def _watch(self) -> None:
        if not self._is_lost:
            if self._is_ignored:
                if self._is_held:
                    return
                self._is_ignored = False
                self._poller.watch_again(self._fd)
            write = bool(self._buffer) and not self._is_held
            self._poller.modify(self._fd, read=self._is_reading, write=write)

    def hold(self, on: bool) -> None:
        """Suspend the connection if `on` is True, or resume it if False.

        While it is suspended, buffered data is not sent, and a disconnect of the peer is not handled. `write`
        still sends data if nothing is buffered.
        """
        if on != self._is_held:
            self._is_held = on
            self._watch()

    def pause_reading(self) -> None:
        """Stop reading until `resume_reading`."""
        if self._is_reading:
            self._is_reading = False
            self._watch()

    def resume_reading(self) -> None:
        """Continue reading, unless the transport is closing."""
        if not self._is_reading and not self._is_closing:
            self._is_reading = True
            self._watch()

    def is_reading(self) -> bool:
        """Whether data is received: False after `pause_reading`."""
        return self._is_reading

    def get_write_buffer_size(self) -> int:
        """The number of bytes that wait to be sent, because the socket has not accepted them yet."""
        return len(self._buffer)

    def is_closing(self) -> bool:
        """Whether the transport is closed or about to be."""
        return self._is_closing

    def close(self) -> None:
        """Stop reading, and close the connection when all data is sent."""
        if self._is_closing:
            return
        self._is_closing = True
        self.pause_reading()
        if not self._buffer:
            self._lose_soon(None)

    def abort(self) -> None:
        """Close the connection immediately, and discard what the socket does not accept now."""
        self._poller.send_unsent()
        self._lose_soon(None)
        self._is_lost = True

    def _lose_soon(self, error: Exception | None) -> None:
        self._is_closing = True
        if not self._is_lost:
            self.pause_reading()
            self._poller.loop.call_soon(self._lose, error)

    def _lose(self, error: Exception | None) -> None:
        if self._is_told:
            return
        self._is_told = self._is_lost = self._is_closing = True
        self._poller.remove(self._fd)
        self._socket.close()
        # Drop the references to the protocol, so that both objects are freed without the garbage collector.
        protocol, self._protocol = self._protocol, asyncio.Protocol()
        self._data_received = self._protocol.data_received
        protocol.connection_lost(error)

    def fail(self, error: Exception) -> None:
        """Report an exception of the protocol to the event loop, and close the connection."""
        self._poller.loop.call_exception_handler(
            {
                "message": "Failure of a protocol",
                "exception": error,
                "transport": self,
                "protocol": self._protocol,
            }
        )
        self._lose_soon(error)

    def lose(self) -> None:
        """Close the connection before this call returns, and discard unsent data."""
        self._lose(None)

    def get_protocol(self) -> asyncio.BaseProtocol:
        """The protocol of this connection."""
        return self._protocol

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Raise NotImplementedError: the protocol of this transport cannot be replaced."""
        raise NotImplementedError


def _name(ask: Any) -> Any:
    try:
        return ask()
    except OSError:
        return None
