"""The clock of servers that run in another thread."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.testing.clock import Clock
    from pyredis_cluster.testing.loop_thread import LoopThread


class RemoteClock:
    """The clock of servers in another thread."""

    def __init__(self, clock: Clock, thread: LoopThread) -> None:
        self._clock = clock
        self._thread = thread

    def time(self) -> float:
        """The time of the servers in seconds since 1970."""
        return self._clock.time()

    def freeze(self) -> None:
        """Stop the servers' time until `unfreeze`: nothing expires or times out, unless `advance` moves time.

        Servers still answer clients, but do nothing by themselves: replicas do not connect, and nodes do not
        join. Raises RuntimeError in virtual time, and while `advance` runs.
        """
        self._thread.call(self._clock.freeze)

    def unfreeze(self) -> None:
        """Let the servers' time pass again. Raises RuntimeError in virtual time, and while `advance` runs."""
        self._thread.call(self._clock.unfreeze)


class BlockingClock(RemoteClock):
    """The clock that the servers of a test use for expiry, timeouts and elections.

    The test itself and its clients keep the real time.
    """

    def advance(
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
        self._thread.run(self._clock.advance(seconds, minutes=minutes, hours=hours, days=days))


class AwaitableClock(RemoteClock):
    """The clock that the servers of a test use for expiry, timeouts and elections.

    The test itself and its clients keep the real time.
    """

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
        await self._thread.wait(self._clock.advance(seconds, minutes=minutes, hours=hours, days=days))
