"""Moves the servers' time: in steps while anything happens, and in jumps from one event to the next.

A step runs every timer. A jump leaves out the heartbeats, so it is only right while the servers are quiet.
But a fault may last for a year of the servers' time, which no test can wait for. So the clock also jumps once
nothing new has happened for longer than the servers' timeouts.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Hashable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.time.activity import (
    Activity,
    compute_settling_s,
    find_activities,
    is_held_up,
    pings_too_rarely,
)
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.time.clock import MovableTime
    from pyredis_cluster.server.server import Server

_STEP_S: Final = 1.0
_HEARTBEAT_S: Final = 2.0
"""In this time, a server does all its periodic work, and notices if a sentinel's PING gets no answer."""
_LONG_FINISH_S: Final = 15.0
"""The time before the end that is left for work that a jump has postponed."""
_MOST_TIMER_STOPS: Final = 10_000
_MOST_DEADLINE_STOPS: Final = 1000


class Advance:
    """One move of the time by `duration_s`. Create and run it inside `time.moving()`."""

    def __init__(
        self,
        time: MovableTime,
        duration_s: float,
        list_servers: Callable[[], list[Server]],
        is_at_rest: Callable[[], Awaitable[bool]],
    ) -> None:
        self._time = time
        self._list_servers = list_servers
        self._is_at_rest = is_at_rest
        self._start_s = time.time()
        self._end_s = self._start_s + duration_s
        self._situations: set[Hashable] = set()
        """What has been under way since the servers were last quiet."""
        self._settled_s = 0.0
        """When all that follows from these situations has had time to happen."""
        self._timer_stops = 0
        self._deadline_stops = 0

    async def run(self) -> None:
        """Let the time pass. Raises RuntimeError if a timer keeps repeating."""
        time = self._time
        await time.pass_until(min(self._end_s, self._start_s + _HEARTBEAT_S))
        while self._end_s - time.time() > _HEARTBEAT_S + _STEP_S:
            timer_s, deadline_s = time.next_long_timer_s(), self._find_next_deadline_s()
            await time.pass_until(time.time() + _STEP_S)
            is_quiet = await self._observe()
            if not is_quiet and time.time() < self._settled_s:
                continue
            # After an event, take another step to see what follows from it.
            if timer_s <= time.time():
                self._count_timer_stop()
            elif deadline_s <= time.time():
                self._deadline_stops += 1
            else:
                self._jump(self._end_s - (_HEARTBEAT_S if is_quiet else _LONG_FINISH_S))
        await time.pass_until(self._end_s)

    async def _observe(self) -> bool:
        """Return whether the servers are quiet. If something new is under way, give it time to settle."""
        servers = self._list_current_servers()
        activities = {activity for server in servers for activity in find_activities(server)}
        if pings_too_rarely(servers):
            activities.add(Activity.FAULT)
        if not activities and not await self._is_at_rest():
            activities.add(Activity.DISAGREEMENT)
        if not activities:
            self._situations.clear()
            return True
        situation = (frozenset(activities), *map(_describe_disturbances, servers))
        if situation not in self._situations:
            self._situations.add(situation)
            settling_s = max(map(compute_settling_s, servers), default=_LONG_FINISH_S)
            self._settled_s = max(self._settled_s, self._time.time() + settling_s)
        return False

    def _jump(self, latest_s: float) -> None:
        """Jump to one step before the next event, or at most to `latest_s`."""
        time = self._time
        event_s = min(time.next_long_timer_s(), self._find_next_deadline_s())
        target_s = min(event_s - _STEP_S, latest_s)
        if target_s > time.time():
            time.jump(target_s)
            for server in self._list_servers():
                server.clock_jumped()

    def _find_next_deadline_s(self) -> float:
        """Return when the time must next stop for periodic work, such as a key's expiry or a save point.

        Work that no server would notice waits until shortly before the end. After many stops, all work does.
        """
        all_work = [work for server in self._list_current_servers() for work in server.cron.list_due_work()]
        noticed = {work.name for work in all_work if not work.can_wait}
        finish_s = self._end_s - _LONG_FINISH_S
        noticed_s = self._find_earliest_s([work.delay_ms for work in all_work if work.name in noticed])
        other_s = self._find_earliest_s([work.delay_ms for work in all_work if work.name not in noticed])
        deadline_s = min(noticed_s, max(other_s, finish_s))
        return deadline_s if self._deadline_stops < _MOST_DEADLINE_STOPS else max(deadline_s, finish_s)

    def _find_earliest_s(self, delays_ms: list[float]) -> float:
        """Return when the first delay ends. Ignore work that a whole step has left undone: it is held up."""
        delays_s = (delay_ms / 1000 for delay_ms in delays_ms)
        return self._time.time() + min((each for each in delays_s if each > -_STEP_S), default=math.inf)

    def _list_current_servers(self) -> list[Server]:
        """Return the running servers, after each has read the clock."""
        servers = self._list_servers()
        for server in servers:
            if not server.is_frozen:  # The time of a running script must not change.
                server.state.update_time()
        return servers

    def _count_timer_stop(self) -> None:
        self._timer_stops += 1
        if self._timer_stops > _MOST_TIMER_STOPS:
            raise StateError(
                f"the clock stopped advancing after {self._time.time() - self._start_s:.0f} s, because"
                " a short timer keeps repeating; advance in smaller steps"
            )


def _describe_disturbances(server: Server) -> Hashable:
    """Return a value that changes when the server restarts, or when one of its pauses or faults ends."""
    faults = server.state.faults
    return server.state.run_id, is_held_up(server), tuple(faults.active) if faults else ()
