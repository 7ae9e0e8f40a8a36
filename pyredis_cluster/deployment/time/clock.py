"""The clock of a test's servers, which the test can move."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, Protocol

from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.system import Clock as ServerClock

_MIN_STEPWISE_S: Final = 30.0
"""`advance` runs every timer for at least this long before it begins to jump ahead."""
_TIMEOUT_MARGIN_S: Final = 10.0
_FINAL_STEPWISE_S: Final = 15.0
"""`advance` also runs every timer in this many seconds before the end."""
_BETWEEN_JUMPS_S: Final = 1.0
_MOST_JUMPS: Final = 10_000
_EXPIRY_MARGIN_S: Final = 0.001
"""Extra time that `advance` adds to a running clock, as a key expires only 1 ms after its expiry time."""


class MovableTime(Protocol):
    """The time of an event loop and of the servers in it, which a test can move."""

    def time(self) -> float:
        """Return the present time, in seconds since an arbitrary moment."""

    def moving(self) -> contextlib.AbstractContextManager[None]:
        """Return a context manager inside which `pass_until` and `jump` may be called.

        Raises RuntimeError if it is nested.
        """

    async def pass_until(self, end_s: float) -> None:
        """Let time pass until `end_s`. All timers that are due until then fire in order."""

    def next_long_timer_s(self) -> float:
        """Return when the next long timer (set more than a second ahead) is due, or infinity."""

    def jump(self, to_s: float) -> None:
        """Set the time forward to `to_s`. The next `pass_until` runs the timers that are due by then."""

    @property
    def is_stopped(self) -> bool:
        """Whether `stand_still` has stopped time."""

    def stand_still(self) -> None:
        """Stop time until `go_on`. Raises RuntimeError if time cannot be stopped now."""

    def go_on(self) -> None:
        """Let time pass again."""


class Clock:
    """The clock that the servers of a test use for expiry, timeouts and elections.

    The test itself and its clients keep the real time.
    """

    def __init__(self, time: MovableTime, clock: ServerClock, servers: Iterable[Server]) -> None:
        """Create a clock for `servers`, the collection of the servers that use it.

        The caller may add more servers to this collection later. Servers that have ended are ignored.
        """
        self._time = time
        self._unix_ns: Callable[[], int] = getattr(clock, "data_unix_ns", clock.unix_ns)
        self._servers = servers

    def time(self) -> float:
        """The time of the servers in seconds since 1970."""
        return self._unix_ns() / 1e9

    def freeze(self) -> None:
        """Stop the servers' time until `unfreeze`: nothing expires or times out, unless `advance` moves time.

        Servers still answer clients, but do nothing by themselves: replicas do not connect, and nodes do not
        join. Raises RuntimeError in virtual time, and while `advance` runs.
        """
        self._time.stand_still()

    def unfreeze(self) -> None:
        """Let the servers' time pass again. Raises RuntimeError in virtual time, and while `advance` runs."""
        self._time.go_on()

    async def advance(
        self, seconds: float = 0.0, *, minutes: float = 0.0, hours: float = 0.0, days: float = 0.0
    ) -> None:
        """Move the servers' time forward. Returns after all timers due in that period have fired.

        `seconds`, `minutes`, `hours` and `days` are added up. The first 30 seconds (or more, if a timeout of
        the servers is longer) and the last 15 pass step by step. In between, time jumps to each timer that
        was set more than a second ahead, such as the timeout of a blocked client or the end of a pause. The
        jumps leave out the regular work that servers do many times a second. No node is considered failed
        because of the jump.

        Raises ValueError for a negative or infinite time, and RuntimeError while another call moves the time,
        or if more than 10,000 jumps are needed.
        """
        delay_s = seconds + 60 * (minutes + 60 * (hours + 24 * days))
        if not 0 <= delay_s < math.inf:
            raise ValueError(
                f"cannot advance the clock by {delay_s} s: the duration must be finite and not negative"
            )
        time = self._time
        margin_s = 0 if time.is_stopped else _EXPIRY_MARGIN_S
        with time.moving():
            end_s = time.time() + delay_s + margin_s
            await time.pass_until(min(end_s, time.time() + self._compute_stepwise_s()))
            jumps = 0
            while end_s - time.time() > _FINAL_STEPWISE_S + _BETWEEN_JUMPS_S:
                if jumps == _MOST_JUMPS:
                    raise StateError(
                        f"the clock stopped advancing after {delay_s - (end_s - time.time()):.0f} s, because"
                        " a short timer keeps repeating; advance in smaller steps"
                    )
                jumps += 1
                latest_target_s = end_s - _FINAL_STEPWISE_S - _BETWEEN_JUMPS_S
                target_s = min(time.next_long_timer_s(), latest_target_s)
                time.jump(max(time.time(), target_s))
                for server in self._list_running_servers():
                    server.clock_moved()
                await time.pass_until(time.time() + _BETWEEN_JUMPS_S)
            await time.pass_until(end_s)

    async def leap(self, seconds: float) -> None:
        """Jump `seconds` ahead in one step, skipping the periodic work that servers would do in between.

        Keys expire, but no node is considered failed because of the jump. Raises RuntimeError like `advance`.
        """
        time = self._time
        with time.moving():
            time.jump(time.time() + seconds)
            for server in self._list_running_servers():
                server.clock_moved()
            await time.pass_until(time.time())

    def _list_running_servers(self) -> list[Server]:
        return [server for server in self._servers if not server.stopped.is_set()]

    def _compute_stepwise_s(self) -> float:
        """Return for how many seconds `advance` runs every timer before it starts to skip time.

        This is long enough for full syncs and failovers to finish with the servers' configured timeouts.
        """
        longest_s = _MIN_STEPWISE_S
        for server in self._list_running_servers():
            config = server.config
            if server.replicas or server.replication_roles.primary is not None:
                longest_s = max(longest_s, config.integer("repl-timeout") + _TIMEOUT_MARGIN_S)
            if server.cluster is not None:
                longest_s = max(longest_s, 4 * config.integer("cluster-node-timeout") / 1000)
            if server.sentinel is not None:
                for master in server.sentinel.core.state.masters.values():
                    longest_s = max(longest_s, 3 * master.down_after_ms / 1000 + _TIMEOUT_MARGIN_S)
        return longest_s
