"""Looks for a race between two calls, by running them in each order that can matter."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from pyredis_cluster.finders.inject.stage import CallScheduler, ScheduledRun
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import Race, find_race, may_hide_race
from pyredis_cluster.finders.plan.pauses import choose_pauses
from pyredis_cluster.finders.points import NotReachedError, Obstacle
from pyredis_cluster.finders.record.runs import Call, PairEvidence, Run

_ROUNDS: Final = 3
"""A race must show so often, because a random choice between two values easily repeats itself."""
NOT_SERIAL: Final = Obstacle(
    "their two calls fail or hang even one after the other",
    "They may depend on their thread, or on state outside Redis. Check them with try_interleavings.",
)
_DIVERGED: Final = Obstacle(
    "their calls no longer do the same when they are repeated",
    "They may use up state outside Redis, such as a row. Check them with try_interleavings.",
)
_STUCK: Final = Obstacle(
    "their two calls hang when they overlap", "This may be a deadlock. Check them with try_interleavings."
)
_ALL_RANDOM: Final = Obstacle(
    "all or most of a value that their calls overwrite varies between runs",
    "A lost update would not show in it. Check them with try_interleavings.",
)
_STRAGGLERS: Final = Obstacle(
    "their calls leave background tasks that use Redis", "Add a test that calls the task's function."
)


async def find_races(
    stage: CallScheduler,
    pausable: Sequence[int],
    usual: Mapping[int, Call],
    caches: Caches,
    found: dict[object, Race],
) -> None:
    """Search two calls for races, by pausing one at each useful place while the other runs.

    `pausable` has the numbers of the calls to pause. `usual` maps a call's number to its record from the
    test, if that began with the same data. Every new race is added to `found`, because the user may have
    accepted the first. Raises NotReachedError if the pair cannot be checked fully.
    """
    await _RaceSearch(stage, usual, caches, found).try_pauses(pausable)


class _RaceSearch:
    """The search for races between two calls, which have the numbers 0 and 1."""

    def __init__(
        self, stage: CallScheduler, usual: Mapping[int, Call], caches: Caches, found: dict[object, Race]
    ) -> None:
        self._stage = stage
        self._usual = usual
        self._caches = caches
        self._found = found
        self._serial: list[list[Run]] = [[], []]
        """For each call, the serial runs in which it came first."""
        self._has_hung = False
        self._may_have_missed_race = False

    async def try_pauses(self, pausable: Sequence[int]) -> None:
        """Run the calls one after the other, and then with each useful pause, and collect the races.

        Raises NotReachedError if the calls hang, or if random values could have hidden a race.
        """
        await self._run_serial_orders()
        for paused in pausable:
            as_first = self._serial[paused][0]
            as_second = self._serial[1 - paused][0]
            for round_trips in choose_pauses(paused, as_first, as_second):
                if race := await self._find_confirmed_race(paused, round_trips):
                    self._found[race.identity] = race
        if self._has_hung:
            raise NotReachedError(_STUCK)
        if self._may_have_missed_race:
            raise NotReachedError(_ALL_RANDOM)

    async def _run_serial_orders(self) -> None:
        """Run the calls one after the other, once in each order, and keep the records for comparison."""
        for first in (0, 1):
            async with self._stage.run_schedule([first], is_serial=True) as scheduled:
                _check_serial(scheduled, first, self._usual.get(first))
                self._serial[first].append(scheduled.run)

    async def _find_confirmed_race(self, paused: int, round_trips: int) -> Race | None:
        """Pause a call after this many round trips while the other runs, and repeat that a few times.

        Return the race if it is new and shows every time, or else None.
        """
        turns = [paused] * round_trips + [1 - paused]
        runs: list[Run] = []
        for _ in range(_ROUNDS):
            async with self._stage.run_schedule(turns) as scheduled:
                runs.append(scheduled.run)
            if scheduled.is_stuck:
                self._has_hung = True
                return None
            knows_random_parts = len(self._serial[0]) > 1
            if knows_random_parts and self._find_new_race(paused, runs) is None:
                return None
            # Serial runs before and after each overlapping one show what is random, or depends on the time.
            await self._run_serial_orders()
            race = self._find_new_race(paused, runs)
            if race is None:
                return None
        return race

    def _find_new_race(self, paused: int, runs: list[Run]) -> Race | None:
        """Return the race in these overlapping runs, unless it has been found before."""
        serial = tuple(tuple(order) for order in self._serial)
        overlap = PairEvidence(paused, tuple(runs), serial)
        race = find_race(overlap, self._caches)
        if race is None and may_hide_race(overlap, self._caches):
            self._may_have_missed_race = True
        if race is None or race.identity in self._found:
            return None
        return race


def _check_serial(scheduled: ScheduledRun, first: int, usual: Call | None) -> None:
    """Raise NotReachedError if the repeated calls misbehave even when they run one after the other.

    They may hang, fail, leave background tasks, or send other commands than in the test. Overlapping them
    would then prove nothing.
    """
    call = scheduled.run.calls[first]
    errors = [each.error for each in scheduled.run.calls if each.error]
    # Any other error comes from compiled code, such as that of a SQLite connection in the wrong thread.
    are_own_errors = all(error.is_deliberate or error.crash_location for error in errors)
    if scheduled.is_stuck or not are_own_errors:
        raise NotReachedError(NOT_SERIAL)
    if usual is not None and _fails_only_when_repeated(call, usual):
        raise NotReachedError(NOT_SERIAL)
    if scheduled.schedule.has_stragglers:
        raise NotReachedError(_STRAGGLERS)
    if usual is not None and not _key_commands(call).issuperset(_key_commands(usual)):
        raise NotReachedError(_DIVERGED)


def _fails_only_when_repeated(call: Call, usual: Call) -> bool:
    """Return whether a repeated call sends nothing, or fails although the original did not."""
    if not call.requests:
        return True
    if call.error and not usual.error:
        return True
    return call.returns_error and not usual.returns_error


def _key_commands(call: Call) -> set[str]:
    """Return the commands that a call sent with keys. EVALSHA counts as EVAL."""
    return {sent.command.replace("evalsha", "eval") for sent in call.requests if sent.keys}
