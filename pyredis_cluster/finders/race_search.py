"""Looks for a race between two calls, by running them in each order that can matter."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from pyredis_cluster.finders.inject.stage import Play, Stage
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import Race, race_in
from pyredis_cluster.finders.plan.pauses import pauses_of
from pyredis_cluster.finders.points import NotReachedError, Obstacle
from pyredis_cluster.finders.record.runs import Call, Overlap, Run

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
_STRAGGLERS: Final = Obstacle(
    "their calls leave background tasks that use Redis", "Add a test that calls the task's function."
)


async def find_races(
    stage: Stage,
    pausable: Sequence[int],
    usual: Mapping[int, Call],
    caches: Caches,
    found: dict[object, Race],
) -> None:
    """Pause each of the `pausable` calls wherever the other can matter. Raises NotReachedError.

    `usual` has the records of those calls that the test has made on the stage's data. New races are added to
    `found`, by their identity. All are needed, because the user may have accepted the first.
    """
    serial: list[list[Run]] = [[], []]
    has_hung = False

    async def run_serially() -> None:
        for first in (0, 1):
            async with stage.played([first], is_serial=True) as play:
                _check_serial(play, first, usual.get(first))
                serial[first].append(play.run)

    def new_race(paused: int, runs: list[Run]) -> Race | None:
        race = race_in(Overlap(paused, tuple(runs), tuple(map(tuple, serial))), caches)
        return race if race and race.identity not in found else None

    async def confirmed(paused: int, pause: int) -> Race | None:
        nonlocal has_hung
        # Serial runs before and after each overlapping one show what is random, or depends on the time.
        runs: list[Run] = []
        for _ in range(_ROUNDS):
            async with stage.played([paused] * pause + [1 - paused]) as play:
                runs.append(play.run)
            has_hung |= play.is_stuck
            if play.is_stuck or (len(serial[0]) > 1 and not new_race(paused, runs)):
                return None
            await run_serially()
            if not (race := new_race(paused, runs)):
                break
        return race

    await run_serially()
    for paused in pausable:
        for pause in pauses_of(paused, serial[paused][0], serial[1 - paused][0]):
            if race := await confirmed(paused, pause):
                found[race.identity] = race
    if has_hung:
        raise NotReachedError(_STUCK)


def _check_serial(play: Play, first: int, usual: Call | None) -> None:
    """Raise NotReachedError if running the calls apart from their test has changed how they behave."""
    call, errors = play.run.calls[first], [each.error for each in play.run.calls if each.error]
    has_failed = usual is not None and (
        not call.requests
        or (call.error and not usual.error)
        or (call.returns_error and not usual.returns_error)
    )
    if play.is_stuck or has_failed or not all(each.is_deliberate or each.slip for each in errors):
        raise NotReachedError(NOT_SERIAL)
    if play.schedule.has_stragglers:
        raise NotReachedError(_STRAGGLERS)
    if usual is not None and not _commands_of(usual) <= _commands_of(call):
        raise NotReachedError(_DIVERGED)


def _commands_of(call: Call) -> set[str]:
    """The commands that a call has sent for keys. Only a first run may have to send the text of a script."""
    return {sent.command.replace("evalsha", "eval") for sent in call.requests if sent.keys}
