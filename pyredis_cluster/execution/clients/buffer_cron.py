"""Regularly adapts the sizes of all clients' buffers, and notes the largest ones for INFO.

Source: clientsCron and clientsCronTrackExpansiveClients of Redis 7.2.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

from pyredis_cluster.execution.clients.gate_bits import GATE_REPLICA
from pyredis_cluster.execution.clients.memory import ClientMemory, client_memory
from pyredis_cluster.execution.clients.rotation import LEAST_CLIENTS, Rotation

if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session

_CLIENTS_PER_STEP = 100
_RECENT_S = 8
_MEASURED_ON_DEMAND = 8
"""How many clients, the newest ones, `BufferCron.measure` always measures."""


class RecentBuffers:
    """The largest buffers of any client in the last seconds, for INFO."""

    def __init__(self) -> None:
        self._peaks: dict[int, tuple[int, int]] = {}
        """Maps each of the latest seconds to the largest input and output of any client, in bytes."""

    def note(self, now_s: int, memory: ClientMemory) -> None:
        """Record the memory of a client at the time `now_s`."""
        most_input, most_output = self._peaks.get(now_s, (0, 0))
        if now_s not in self._peaks:
            self._peaks = {
                second: peak for second, peak in self._peaks.items() if 0 < now_s - second < _RECENT_S
            }
        self._peaks[now_s] = max(most_input, memory.input), max(most_output, memory.output)

    @property
    def largest_input(self) -> int:
        """The most bytes that a client used for its query buffer and the arguments of its request."""
        return max((peak[0] for peak in self._peaks.values()), default=0)

    @property
    def largest_output(self) -> int:
        """The most bytes that a client used for output that did not fit into its reply buffer."""
        return max((peak[1] for peak in self._peaks.values()), default=0)


class BufferCron:
    """Adapts the buffers of each client about once a second, and notes how large the largest ones were."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._rotation: Rotation[Session] = Rotation()
        self.recent = RecentBuffers()
        self._rest = (0, 0)
        """The second of the last run, and the bytes that the server had sent and received until then."""
        self._measured: dict[Session, tuple[int, int]] = {}
        """`ClientMemory.total` and `own` of each client when it was last measured.

        Replicas and slot exports are left out, because their output is counted separately.
        """
        self._measured_bytes = 0
        self.own_bytes = 0
        """The sum of `ClientMemory.own`. `measure` brings it up to date."""
        self._growing: set[Session] = set()
        """The clients that may hold an unfinished request or unsent output."""

    def client_bytes(self) -> int:
        """Call `measure`, and return the sum of `ClientMemory.total`, without replicas and slot exports."""
        self.measure()
        return self._measured_bytes

    def measure(self) -> None:
        """Measure the newest clients, and those that hold input or output. O(these clients).

        The figure of another client may be a second old, and a new client may be missing for as long.
        """
        newest = islice(reversed(self._server.sessions.values()), _MEASURED_ON_DEMAND)
        for session in self._growing.union(newest):
            self._measure(session)

    def grew(self, session: Session, size: int) -> None:
        """Note that a client holds up to `size` more bytes of input or output, for `maxmemory`."""
        if session.id in self._server.sessions:
            self._growing.add(session)
        if self._server.maxmemory:
            self._server.eviction.clients_grew(size)

    def forget(self, session: Session) -> None:
        """Stop counting the memory of a client that has left."""
        total, own = self._measured.pop(session, (0, 0))
        self._measured_bytes -= total
        self.own_bytes -= own
        self._growing.discard(session)

    def _measure(self, session: Session) -> ClientMemory:
        memory = client_memory(session)
        self.forget(session)
        is_counted_separately = session.gate & GATE_REPLICA or session.is_slot_export
        if session.id in self._server.sessions and not is_counted_separately:
            self._measured[session] = memory.total, memory.own
            self._measured_bytes += memory.total
            self.own_bytes += memory.own
            if session.transaction is not None:
                session.transaction.count_memory()
            if memory.query or memory.output:
                self._growing.add(session)
        return memory

    def run(self, now_ms: int) -> None:
        """Resize the buffers of the next few clients, round-robin. Must be called `hz` times a second."""
        server = self._server
        sessions = server.sessions
        if not sessions or (len(sessions) <= LEAST_CLIENTS and self._can_rest(now_ms)):
            return
        chosen = self._rotation.next_of(sessions.values(), server.config.integer("hz"))
        chores = server.keyspace.chores
        if chores is None or len(chosen) <= _CLIENTS_PER_STEP:
            self._adapt(chosen, now_ms)
        else:
            chores.add(self._in_steps(chosen))

    def _can_rest(self, now_ms: int) -> bool:
        """Whether all buffers are settled, and no data was sent or received since a run in this second."""
        server = self._server
        traffic_bytes = server.statistics.all_input_bytes + server.statistics.all_output_bytes
        before, self._rest = self._rest, (now_ms // 1000, traffic_bytes)
        return self._rest == before and all(each.buffers.is_settled for each in server.sessions.values())

    def _in_steps(self, chosen: list[Session]) -> Iterator[None]:
        for start in range(0, len(chosen), _CLIENTS_PER_STEP):
            self._adapt(chosen[start : start + _CLIENTS_PER_STEP], self._server.now_ms)
            yield

    def _adapt(self, chosen: list[Session], now_ms: int) -> None:
        server = self._server
        for session in chosen:
            if session.is_closing:
                continue
            connection, buffers = session.connection, session.buffers
            buffers.adapt_query(connection.longest_argument(), connection.input_bytes())
            connection.forget_longest_argument()
            if server.debug.resizes_reply_buffers:
                buffers.adapt_reply(
                    now_ms, server.debug.peak_reset_ms, connection.output_bytes(), server.statistics
                )
            self.recent.note(now_ms // 1000, self._measure(session))
