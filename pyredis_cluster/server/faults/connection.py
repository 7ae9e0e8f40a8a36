"""A connection with network faults: its data is delayed, throttled or blocked, or the connection is closed.

While the connection is open, no data is lost or reordered, because TCP prevents that. Lost packets only cause
delays.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from pyredis_cluster.server.faults.packets import DropCounter, drop_packets
from pyredis_cluster.server.net.flow_control import FlowControl
from pyredis_cluster.server.net.network import send

if TYPE_CHECKING:
    from pyredis_cluster.execution.faults.wire import Direction, WireTrouble
    from pyredis_cluster.system import Random


_HIGH_WATER_BYTES: Final = 1 << 16
_MOST_UNREAD_BYTES: Final = 1 << 20


class Counted(Protocol):
    """A fault that counts how often it has had an effect."""

    hits: int


Troubles = Mapping[Counted, "WireTrouble"]
"""The faults that apply to a connection, each with its effect on it."""


def count_dropped_packets(counter: DropCounter, troubles: Troubles) -> None:
    """Add the packets that a socket has lost since the previous call to the hits of its black holes."""
    count = counter.count_new()
    for fault, trouble in troubles.items():
        if trouble.drops_packets:
            fault.hits += count


class _Lane:
    """The queue of one direction of a connection. It delays data and events, and keeps their order."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, random: Random, deliver: Callable[[Any], None]
    ) -> None:
        self._loop = loop
        self._random = random
        self._deliver = deliver
        self._queue: deque[tuple[float, Any]] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._last_due_s = 0.0
        self._free_s = 0.0
        self.waiting_bytes = 0
        self.is_blocked = False
        self.latency_ms = self.jitter_ms = self.bytes_per_s = 0.0
        self.held_bytes = 0

    @property
    def is_empty(self) -> bool:
        """Whether nothing waits in this queue."""
        return not self._queue

    def set(self, troubles: list[WireTrouble], *, is_blocked: bool) -> None:
        """Replace the active faults. If none is left, only a `pause` still delays the waiting data."""
        self.is_blocked = is_blocked
        self.latency_ms = sum(trouble.latency_ms for trouble in troubles)
        self.jitter_ms = sum(trouble.jitter_ms for trouble in troubles)
        limits = [trouble.bytes_per_s for trouble in troubles if trouble.bytes_per_s]
        self.bytes_per_s = min(limits, default=0.0)
        self.held_bytes = max((trouble.held_bytes for trouble in troubles), default=0)
        if not troubles:
            self._queue = deque((0.0, item) for _, item in self._queue)
            self._last_due_s = self._free_s = 0.0
        self._pass_on()

    def put(self, item: Any) -> None:
        """Queue data or an event, and deliver it after the delay that the active faults demand."""
        size = len(item) if isinstance(item, bytes) else 0
        now_s = self._loop.time()
        due_s = now_s
        if self.latency_ms or self.jitter_ms:
            due_s += (self.latency_ms + self.jitter_ms * self._random.random()) / 1000
        if self.bytes_per_s:
            self._free_s = max(self._free_s, now_s) + size / self.bytes_per_s
            due_s = max(due_s, self._free_s)
        self._last_due_s = due_s = max(due_s, self._last_due_s)
        self.waiting_bytes += size
        self._queue.append((due_s, item))
        self._pass_on()

    def pause(self, delay_ms: float, fault_number: int) -> None:
        """Hold back all that is queued from now on, until `delay_ms` and the latency have passed."""
        end_s = self._loop.time() + (delay_ms + self.latency_ms) / 1000
        self._queue.append((end_s, _Pause(end_s, fault_number)))
        self._pass_on()

    def end_pauses(self, fault_number: int | None) -> None:
        """End the pauses of one fault, or of all if `fault_number` is None."""
        for _, item in self._queue:
            if isinstance(item, _Pause) and fault_number in (None, item.fault_number):
                item.end_s = -math.inf
        self._pass_on()

    def _pass_on(self) -> None:
        """Deliver the data and events whose delay is over, and set a timer for the rest."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        while self._queue and not self.is_blocked:
            due_s, item = self._queue[0]
            if isinstance(item, _Pause):
                due_s = item.end_s
            if due_s > self._loop.time():
                self._timer = self._loop.call_at(due_s, self._pass_on)
                return
            if isinstance(item, bytes):
                free_bytes = self.waiting_bytes - self.held_bytes
                if free_bytes <= 0:
                    return
                if free_bytes < len(item):
                    self._queue[0] = (due_s, item[free_bytes:])
                    item = item[:free_bytes]
                else:
                    self._queue.popleft()
                self.waiting_bytes -= len(item)
            else:
                self._queue.popleft()
            if not isinstance(item, _Pause):
                self._deliver(item)

    def clear(self) -> None:
        """Discard all data that waits for its delivery."""
        self._queue.clear()
        self.waiting_bytes = 0
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def close(self) -> None:
        """Deliver nothing more, and drop the reference to the connection."""
        self.clear()
        self._deliver = _discard


def _discard(item: object) -> None:
    pass


class _Pause:
    """Makes the data behind it in a queue wait until `end_s`, for the fault with the given number."""

    def __init__(self, end_s: float, fault_number: int) -> None:
        self.end_s = end_s
        self.fault_number = fault_number


class _End:
    """Marks the end of the data in a queue: the sender has closed this direction of the connection."""


class _Lost:
    """Marks the end of the received data in a queue: the connection was closed. `error` is the reason."""

    def __init__(self, error: Exception | None) -> None:
        self.error = error


class FaultyConnection(asyncio.Transport, asyncio.Protocol):
    """Stands between a transport and a protocol, and applies the faults to both directions."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        protocol: asyncio.Protocol,
        random: Random,
        peer: tuple[str, int] | None,
        lost: Callable[[FaultyConnection], None],
    ) -> None:
        super().__init__()
        self._lost = lost
        self.peer = peer
        self._protocol = protocol
        self._random = random
        self._real: asyncio.Transport | None = None
        self._troubles: Troubles = {}
        self._in = _Lane(loop, random, self._hand_in)
        self._out = _Lane(loop, random, self._hand_out)
        self._is_closing = False
        self._is_lost = False
        self._is_told = False
        self._flow = FlowControl(protocol)
        self._is_read = True
        self._drops_packets = False
        self._drop_counter = DropCounter(None)

    def update(self, faults: Troubles) -> None:
        """Set the active faults of this connection."""
        troubles = faults.values()
        drops_packets = any(trouble.drops_packets for trouble in troubles)
        if drops_packets or self._drops_packets:
            self.count_dropped_packets()
        self._troubles = faults
        if self._drops_packets != drops_packets:
            self._drops_packets = drops_packets
            self._update_socket()
        inward = [trouble for trouble in troubles if trouble.only != "out"]
        outward = [trouble for trouble in troubles if trouble.only != "in"]
        self._in.set(inward, is_blocked=any(trouble.blocks_in for trouble in troubles))
        self._out.set(outward, is_blocked=any(trouble.blocks_out for trouble in troubles))
        self._update_reading()

    def delay_output(self, delay_ms: float, fault_number: int) -> None:
        """Send the next output after `delay_ms`. Later output waits behind it."""
        if not self.is_closing():
            self._out.pause(delay_ms, fault_number)

    def end_delays(self, fault_number: int | None = None) -> None:
        """Undo `delay_output` for one fault, or for all."""
        self._out.end_pauses(fault_number)

    def count_dropped_packets(self) -> None:
        """Update the hits of the black holes. No data shows them, because the kernel drops it."""
        if self._real is not None and not self._is_lost:
            self._drop_counter.socket = self._real.get_extra_info("socket")
            count_dropped_packets(self._drop_counter, self._troubles)

    def _update_socket(self) -> None:
        if self._real is not None and not self._is_lost:
            drop_packets(self._real.get_extra_info("socket"), self._drops_packets)

    def change_owner(self, lost: Callable[[FaultyConnection], None]) -> None:
        """Have the present owner forget this connection. From now on, its end is reported to `lost`."""
        self._lost(self)
        self._lost = lost

    def _disturb(self, direction: Direction) -> bool:
        """Count the hits for one piece of data. Return False if a fault closes the connection instead."""
        for fault, trouble in self._troubles.items():
            if trouble.drop_probability and self._random.random() < trouble.drop_probability:
                fault.hits += 1
                self.abort()
                return False
        for fault, trouble in self._troubles.items():
            fault.hits += trouble.holds_up(direction)
        return True

    # Methods of `asyncio.Protocol`, which the transport calls

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Called by asyncio when the connection is established."""
        self._real = cast(asyncio.Transport, transport)
        if self._drops_packets:
            self._update_socket()
        self._protocol.connection_made(self)

    def data_received(self, data: bytes) -> None:
        """Called by asyncio with received data."""
        if not self._troubles and self._in.is_empty:
            self._protocol.data_received(data)
        elif self._disturb("in"):
            self._in.put(data)
            self._update_reading()

    def eof_received(self) -> bool | None:
        """Called by asyncio when the peer has closed its sending direction."""
        if not self._troubles and self._in.is_empty and not self._is_closing:
            return self._protocol.eof_received()
        self._in.put(_End())
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        """Called by asyncio when the connection is closed."""
        self._is_lost = True
        self._out.clear()
        if self._is_closing:
            self._in.clear()
            self._tell_lost(exc)
        else:
            # Queue the end of the connection behind all waiting data. A fault that blocks data delays the
            # end, too.
            self._in.put(_Lost(exc))

    def pause_writing(self) -> None:
        """Called by asyncio when the send buffer is full."""
        self._flow.pause()

    def resume_writing(self) -> None:
        """Called by asyncio when the send buffer has space again."""
        if self._out.waiting_bytes <= _HIGH_WATER_BYTES:
            self._flow.resume()

    def _tell_lost(self, error: Exception | None) -> None:
        if not self._is_told:
            self._is_told = True
            self._lost(self)
            self._protocol.connection_lost(error)
            self._break_cycles()

    def _break_cycles(self) -> None:
        """Break the reference cycles of a closed connection. The garbage collector may never visit it."""
        self._in.close()
        self._out.close()
        self._protocol = asyncio.Protocol()
        self._flow.protocol = None

    def _hand_in(self, item: Any) -> None:
        if isinstance(item, bytes):
            self._protocol.data_received(item)
            self._update_reading()
        elif isinstance(item, _Lost):
            self._tell_lost(item.error)
        elif not self._is_closing:
            self._protocol.eof_received()

    def _hand_out(self, item: Any) -> None:
        if self._real is None or self._is_lost:
            return
        if isinstance(item, bytes):
            send(self._real, item)
            if self._out.waiting_bytes <= _HIGH_WATER_BYTES:
                self._flow.resume()
        else:
            self._real.close()

    def _update_reading(self) -> None:
        real = self._real
        if real is None or self._is_closing or self._is_lost:
            return
        if self._is_read and self._in.waiting_bytes <= _MOST_UNREAD_BYTES:
            real.resume_reading()
        else:
            real.pause_reading()

    # Methods of `asyncio.Transport`, which the protocol calls

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._is_closing or self._real is None:
            return
        if not self._troubles and self._out.is_empty:
            send(self._real, data)
        elif self._disturb("out"):
            self._out.put(bytes(data))
            if self._out.waiting_bytes > _HIGH_WATER_BYTES:
                self._flow.pause()

    def get_write_buffer_size(self) -> int:
        return self._out.waiting_bytes + (self._real.get_write_buffer_size() if self._real is not None else 0)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        if self._real is not None:
            self._real.set_write_buffer_limits(high, low)

    def pause_reading(self) -> None:
        self._is_read = False
        self._update_reading()

    def resume_reading(self) -> None:
        self._is_read = True
        self._update_reading()

    def is_reading(self) -> bool:
        return self._is_read and not self._is_closing

    def is_closing(self) -> bool:
        return self._is_closing or self._is_lost or (self._real is not None and self._real.is_closing())

    def close(self) -> None:
        if not self._is_closing:
            self._is_closing = True
            if self._troubles or not self._out.is_empty:
                self._out.put(_End())
            else:
                self._hand_out(_End())

    def abort(self) -> None:
        self._is_closing = True
        self._in.clear()
        self._out.clear()
        if self._is_lost:
            self._tell_lost(None)
        elif self._drops_packets:
            self._out.put(_End())  # The peer learns of it when the fault ends.
        elif self._real is not None:
            self._real.abort()

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        if name == "faulty_connection":
            return self
        if name == "socket" and self._drops_packets:
            return None  # so that `abort_now` does not tell the peer
        return self._real.get_extra_info(name, default) if self._real is not None else default

    def get_protocol(self) -> asyncio.BaseProtocol:
        return self._protocol
