"""Looks for a race between two calls. Their two serial orders are the specification."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from pyredis_cluster.finders.inject.schedule import Exchange, Turn
from pyredis_cluster.finders.inject.stage import Play, Stage
from pyredis_cluster.finders.judge.comparison import is_like
from pyredis_cluster.finders.plan.sampling import with_turns
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.key_states import is_cache

NOT_SERIAL: Final = "their two calls fail or hang even one after the other"
_MOST_PAUSES: Final = 8
_WAITS: Final = ("bl", "br", "bz", "xread")

Located = tuple[Turn, Exchange]


class NotSerialError(Exception):
    """The calls have no serial outcome to compare with. The message says why."""


@dataclass(frozen=True)
class Race:
    """A `play` in which the call `paused` has waited for the other after `pause` turns.

    `serial` has, for each call, the plays in which it ran first.
    """

    play: Play
    paused: int
    pause: int
    serial: Sequence[Sequence[Play]]

    @cached_property
    def resumed(self) -> int:
        """The number of turns before the paused call went on."""
        turns = self.play.turns
        return next(
            (at for at in range(self.pause, len(turns)) if turns[at].actor == self.paused), len(turns)
        )

    @cached_property
    def stale(self) -> list[Located]:
        """The reads whose replies the other call has changed during the pause."""
        meanwhile = self.play.exchanges_of(1 - self.paused, slice(self.resumed))
        written = {key for _, each in meanwhile if each.has_written for key in each.keys}
        before = self.play.exchanges_of(self.paused, slice(self.pause))
        differing = _differing_reads(before, self.serial[1 - self.paused][0].exchanges_of(self.paused))
        return [(turn, each) for turn, each in differing if not written.isdisjoint(each.keys)]

    @cached_property
    def act(self) -> Located | None:
        """The request with which the paused call has relied on a stale read."""
        stale, actor = {_subject(each) for each in self.stale}, self.play.actors[self.paused]
        rest = self.play.exchanges_of(self.paused, slice(self.resumed, None))
        results = [plays[0].actors[self.paused].result for plays in self.serial]
        keys = {key for _, each in self.stale for key in each.keys}
        attempts = [each for _, each in rest if each.is_attempt and not keys.isdisjoint(each.keys)]
        is_refused = bool(attempts) and not any(each.has_written for each in attempts)
        if (
            is_refused
            and any(each.command.endswith(("set", "setnx")) for each in attempts)
            and stale <= {*map(_subject, rest)}
        ):
            return None  # It has lost a conditional write, and has read the winner's value.
        for turn, exchange in rest:
            if exchange.command.startswith(_WAITS):
                return None  # The call has waited for news, and so knows of the other.
            stale.discard(_subject((turn, exchange)))
            # A write that changes nothing may have told the call that it came too late.
            is_blind = exchange.is_attempt and actor.result == results[self.paused]
            if stale and (exchange.has_written or is_blind):
                return turn, exchange
        has_crashed = actor.error is not None and actor.result not in results and Failure.of(actor.error).slip
        return rest[-1] if self.stale and rest and has_crashed else None

    @property
    def is_real(self) -> bool:
        """Whether the call has acted on a stale read, with an outcome that no serial order has."""
        if self.play.is_stuck or self.act is None or self._is_cache_fill:
            return False
        return not any(is_like(self.play, plays) for plays in self.serial)

    @property
    def _is_cache_fill(self) -> bool:
        """Whether both calls have missed a cached value, where a hit would only have saved work."""
        changes, keys = self.play.changes, {key for _, each in self.stale for key in each.keys}
        is_miss = all("nil" in each.reply or each.reply == "[]" for _, each in self.stale)
        is_cached = all((state := changes.get(key)) is not None and is_cache(key, state) for key in keys)
        has_queued = any(state and state.type in ("list", "stream") for state in changes.values())
        # A lock looks the same, but it refuses the second caller.
        answers = {_answer_of(plays[0], self.paused) for plays in self.serial}
        has_usual_value = any(is_like(self.play, plays, keys) for plays in self.serial)
        return is_miss and is_cached and has_usual_value and len(answers) == 1 and not has_queued


async def find_race(stage: Stage, usual_errors: Sequence[bool]) -> Race | None:
    """Pause each call wherever the other can matter. Raises NotSerialError.

    `usual_errors` tells for each call whether it has raised in the test.
    """
    serial: list[list[Play]] = [[], []]

    async def play_serially() -> None:
        for first in (0, 1):
            play = await stage.play([first], is_serial=True)
            if play.is_stuck or (play.actors[first].error is not None and not usual_errors[first]):
                raise NotSerialError(NOT_SERIAL)
            if play.has_stragglers:
                raise NotSerialError("their calls leave background tasks that use Redis")
            serial[first].append(play)

    await play_serially()
    for paused in (0,) if stage.calls[0] is stage.calls[1] else (0, 1):
        for pause in _pauses(serial[paused][0], serial[1 - paused][0], paused):
            race = Race(await stage.play([paused] * pause + [1 - paused]), paused, pause, serial)
            if race.is_real:
                await play_serially()  # Whatever differs from the first time is random, and is ignored.
                if race.is_real:
                    return race
    return None


def _pauses(first: Play, second: Play, actor: int) -> list[int]:
    """Where a pause can matter, in turns: after a read that may get stale, before a write."""
    own = first.exchanges_of(actor)
    differing = {id(turn) for turn, _ in _differing_reads(own, second.exchanges_of(actor))}
    turns = [turn for turn in first.turns if turn.actor == actor]
    after_reads = [at for at, turn in enumerate(turns[:-1], 1) if id(turn) in differing]
    writes = [at for at, turn in enumerate(turns) if any(each.is_attempt for each in turn.exchanges)]
    before_writes = [next((at for at in writes if at >= pause), pause) for pause in after_reads]
    return list(dict.fromkeys(before_writes + after_reads))[:_MOST_PAUSES]


def _differing_reads(own: list[Located], other: list[Located]) -> list[Located]:
    """The reads that have got another reply in another play."""
    replies = {(count, _subject(each)): each[1].reply for count, each in with_turns(other, _subject)}
    return [
        (turn, read)
        for count, (turn, read) in with_turns(own, _subject)
        if read.keys and not read.is_attempt and not read.reply.startswith("NOSCRIPT")
        if replies.get((count, _subject((turn, read))), read.reply) != read.reply
    ]


def _subject(located: Located) -> object:
    return located[1].command, *located[1].keys


def _answer_of(play: Play, number: int) -> str:
    """The result of a call if it says yes or no; else an empty string."""
    actor = play.actors[number]
    return actor.result if actor.value is None or type(actor.value) is bool else ""
