"""Decides whether two overlapping calls show a race.

Call A is paused while call B runs. The outcome is correct if it matches a *serial order*: "A, then B" or "B,
then A". Otherwise, one of three patterns must explain it: a stale write, a torn read or half-written data.
The patterns come first in this file. They are followed by the reasons for which a stale write is only a
warning.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from http import HTTPStatus
from typing import Final, NamedTuple

from pyredis_cluster.finders.command_sets import WAITING
from pyredis_cluster.finders.judge.cache_fill import is_surely_cache_fill, looks_like_cache_fill
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.cleanup_counts import has_only_miscounted
from pyredis_cluster.finders.judge.comparison import (
    iter_leaves,
    iter_strings,
    matches_samples,
    state_matches_samples,
    varies_entirely,
)
from pyredis_cluster.finders.judge.outcome import result_or_error, success_indicator
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.plan.pauses import command_and_keys
from pyredis_cluster.finders.record.runs import (
    Call,
    Effect,
    PairEvidence,
    SentRequest,
    filter_changes,
    filter_writes_to,
    keys_of,
)
from pyredis_cluster.finders.values import Composite, Response, Value

_CONDITIONAL_SETS: Final = frozenset({"set", "setnx", "msetnx", "hsetnx", "json.set"})
_INCREMENTS: Final = frozenset({"incr", "incrby", "hincrby"})
_EXIT_SUCCESS: Final = 0
"""The status in the `Response` of a command that has succeeded."""


class Pattern(Enum):
    """The kinds of races."""

    STALE_WRITE = auto()
    """A call writes based on a read that the other call has made outdated."""
    TORN_READ = auto()
    """A call mixes data that it read before and after the other call's changes."""
    HALF_WRITTEN = auto()
    """The other call crashes on data that the paused call has only partly written."""
    WRITE_BACK = auto()
    """A call writes back fields that it has only read. The outcome is serial; see `write_backs.py`."""


class Race(NamedTuple):
    """A race that was found: the other call ran between the paused call's requests `first` and `second`.

    `damaged` are the keys that ended up wrong. `overlap` has the runs that show the race.
    """

    pattern: Pattern
    first: SentRequest
    second: SentRequest
    damaged: Sequence[bytes]
    overlap: PairEvidence
    is_harmful: bool = True
    """False if correct code, such as a cache, could behave the same. The race is then only a warning."""

    @property
    def identity(self) -> object:
        """A value that is equal for all repetitions of this race, so that it is reported once."""
        if not self.is_harmful:
            return None  # One warning is enough for a pair of calls.
        return self.pattern is Pattern.WRITE_BACK, _code_path_key(self.first), _code_path_key(self.second)


def find_race(overlap: PairEvidence, caches: Caches) -> Race | None:
    """Return the race that two overlapping calls show, or None.

    The overlap was run several times, and every repetition must show a race. The first one's is returned.
    """
    races = [_match_race_pattern(PausedCall(overlap, run, caches)) for run in overlap.runs]
    return races[0] if all(races) else None


def may_hide_race(overlap: PairEvidence, caches: Caches) -> bool:
    """Return whether a lost update could have gone unnoticed, because the overwritten value is random.

    An encrypted value, for example, differs in every run, with or without a race.
    """
    paused = PausedCall(overlap, overlap.runs[0], caches)
    if not paused.after_pause:
        return False
    for read, write in writes_after_stale_reads(paused):
        keys = set(read.keys).intersection(write.keys)
        if write.effect is not Effect.CHANGE or all(caches.is_declared(key) for key in keys):
            continue
        if _has_random_value(paused.fresh_replies(read)):
            return not looks_like_cache_fill(paused)
    return False


def _has_random_value(replies: Sequence[Value]) -> bool:
    """Return whether some part of the reply, such as a hash field, differs in every repetition."""
    values = [_reply_parts(reply) for reply in replies]
    return any(varies_entirely(samples) for samples in zip(*values, strict=False))


def _reply_parts(reply: Value) -> Sequence[Value]:
    """Return the elements of a reply, or its field names and values. A simple reply is its only part."""
    if isinstance(reply, Composite):
        return [part for field in reply.fields for part in field]
    return reply if isinstance(reply, tuple) else [reply]


def _match_race_pattern(paused: PausedCall) -> Race | None:
    """Return the race in one overlapping run, or None.

    There is none if the outcome is as if the calls had run one after the other, or if it fits no known
    pattern.
    """
    if not paused.after_pause:
        return None  # The call has ended before its pause, so nothing has overlapped.
    if paused.outcome.is_serial():
        return None
    if race := _find_stale_write(paused):
        return None if _concerns_only_caches(paused, race) else race
    if race := _find_torn_read(paused):
        return race
    return _find_half_written(paused)


def _find_stale_write(paused: PausedCall) -> Race | None:
    """Return the race in which call A writes based on an outdated read, or None.

    A: GET stock -> 5
                        B: DECR stock -> 4
    A: SET stock 4
    """
    pairs = list(writes_after_stale_reads(paused))
    if not pairs or _has_used_winners_value(paused):
        return None
    damaged = paused.outcome.damaged
    read, write = max(pairs, key=lambda pair: _relevance_score(*pair, damaged=damaged))
    is_harmful = not _may_be_intended(paused, read, write)
    return Race(Pattern.STALE_WRITE, read, write, damaged, paused.overlap, is_harmful)


def _find_torn_read(paused: PausedCall) -> Race | None:
    """Return the race in which call A mixes reads from before and after B, or None.

    A: EXISTS user -> 1
                        B: DEL user
    A: GET user -> nil, and then a TypeError
    """
    if not paused.stale_reads:
        return None
    if paused.crashes_only_when_overlapped(paused.call):
        is_harmful = True
    elif _has_impossible_result(paused):
        is_harmful = not isinstance(paused.call.result, Response)  # A page may mix old and new parts.
    else:
        return None
    first = paused.stale_reads[-1]
    second = paused.after_pause[-1]
    return Race(Pattern.TORN_READ, first, second, paused.outcome.damaged, paused.overlap, is_harmful)


def _find_half_written(paused: PausedCall) -> Race | None:
    """Return the race in which call B crashes on data that A has partly written, or None.

    A: SET body hello
                        B: MGET body status -> [hello nil], and then a TypeError
    A: SET status 200
    """
    done = filter_changes(paused.before_pause)
    pending = filter_changes(paused.after_pause)
    if done and pending and paused.crashes_only_when_overlapped(paused.other):
        return Race(Pattern.HALF_WRITTEN, done[-1], pending[0], paused.outcome.damaged, paused.overlap)
    return None


def writes_after_stale_reads(paused: PausedCall) -> Iterator[tuple[SentRequest, SentRequest]]:
    """Yield (read, write) for each write after the pause that may be based on an outdated read.

    A read no longer counts once the call has repeated it. Drawing an id that stays unused is no such write.
    """
    stale_reads_by_request = {command_and_keys(read): read for read in paused.stale_reads}
    # The reply to a write that changes nothing tells the call that it came too late. If the call still
    # returns the same as when it runs first, it has ignored that reply.
    ignores_replies = matches_samples(
        result_or_error(paused.call), [result_or_error(call) for call in paused.when_first]
    )
    for sent in paused.after_pause:
        if sent.command in WAITING:
            return  # The call has waited in a blocking command, and so may know of the other call.
        stale_reads_by_request.pop(command_and_keys(sent), None)  # A repeated read is up to date.
        if _draws_unused_id(paused, sent):
            continue
        if sent.effect is Effect.CHANGE or (sent.is_write and ignores_replies):
            for read in reversed(stale_reads_by_request.values()):
                yield read, sent


def _draws_unused_id(paused: PausedCall, sent: SentRequest) -> bool:
    """Return whether a request draws an id for a write that then fails, which only leaves a gap in the ids.

    That write is in a transaction that WATCH aborts, or is conditional, like SET NX. The call must also
    store the number when it runs first, or it may be a count that only happens to equal an argument.
    """
    if sent.command not in _INCREMENTS:
        return False
    use = _first_write_with_reply(paused.call, sent)
    if use is None or use.effect is Effect.CHANGE:
        return False
    call = paused.when_first[0]
    draws = [draw for draw in call.requests if _code_path_key(draw) == _code_path_key(sent)]
    uses = [_first_write_with_reply(call, draw) for draw in draws]
    return any(other and _code_path_key(other) == _code_path_key(use) for other in uses)


def _first_write_with_reply(call: Call, increment: SentRequest) -> SentRequest | None:
    """Return the first later write of a call that contains the number which `increment` has returned."""
    number = re.compile(rf"(?<!\d){increment.reply!r}(?!\d)".encode())
    for sent in call.requests[call.requests.index(increment) + 1 :]:
        if sent.effect is Effect.READ or sent.command == "watch":
            continue
        if any(map(number.search, sent.arguments)):
            return sent
    return None


def _has_used_winners_value(paused: PausedCall) -> bool:
    """Return whether the paused call has handled the race correctly, by using the other call's value.

    For example, its SET NX changed nothing, and it then read the key again. All its writes to the outdated
    keys must be such conditional writes, and it must repeat all its outdated reads.
    """
    writes = filter_writes_to(paused.stale_keys, paused.after_pause)
    if not writes or filter_changes(writes):
        return False
    if not _CONDITIONAL_SETS.issuperset(write.command for write in writes):
        return False
    repeated = {command_and_keys(sent) for sent in paused.after_pause}
    return repeated.issuperset(command_and_keys(read) for read in paused.stale_reads)


def _relevance_score(read: SentRequest, write: SentRequest, *, damaged: Sequence[bytes]) -> int:
    """Score a read and a write, to choose the pair that the report shows.

    The score is 2 if they share a key that ends up wrong, 1 if they share another key, and otherwise 0.
    """
    shared_keys = set(read.keys).intersection(write.keys)
    if shared_keys.intersection(damaged):
        return 2
    return 1 if shared_keys else 0


def _has_impossible_result(paused: PausedCall) -> bool:
    """Return whether a read-only call returns a value that it never returns without the overlap.

    To rule out random values, some part of the result must appear in every run with the overlap, and in no
    run without it.
    """
    call = paused.call
    if any(sent.is_write for record in (call, *paused.when_first) for sent in record.requests):
        return False
    if call.error is not None:
        return False
    if isinstance(call.result, tuple | Composite):
        return False  # A collection may mix old and new parts.
    serial_parts: set[Value] = set()
    for serial_calls in (paused.when_first, paused.when_second):
        results = tuple(serial_call.result for serial_call in serial_calls)
        if matches_samples(call.result, results):
            return False
        serial_parts.update(iter_leaves(results))
    new_parts = set(iter_leaves(call.result)) - serial_parts
    for run in paused.overlap.runs:  # A part that is not in each repetition is merely random.
        new_parts.intersection_update(iter_leaves(run.calls[paused.overlap.paused].result))
    return bool(new_parts)


def _concerns_only_caches(paused: PausedCall, race: Race) -> bool:
    """Return whether a write after an outdated read affects only caches, and so is not reported."""
    keys = [*race.first.keys, *race.second.keys, *race.damaged]
    return all(paused.caches.is_declared(key) for key in keys) or is_surely_cache_fill(paused)


def _may_be_intended(paused: PausedCall, read: SentRequest, write: SentRequest) -> bool:
    """Return whether a write after an outdated read may be acceptable, and so is only a warning.

    Examples are filling a cache twice, and two different operations that may be meant to overlap.
    """
    if looks_like_cache_fill(paused):
        return True
    if _lost_race_harmlessly(paused) or _has_only_repeated_cleanup(paused) or has_only_miscounted(paused):
        return True
    if not _has_visible_damage(paused):
        return True
    # Different operations may be meant to overlap, as a cancellation may come too late for a running job.
    return not (
        races_with_itself(paused, read, write)
        or watched_keys(paused.call, read, write.connection)
        or _undoes_other_write(paused)
        or paused.crashes_only_when_overlapped(paused.call)
    )


def _lost_race_harmlessly(paused: PausedCall) -> bool:
    """Return whether the paused call came too late, but did no harm.

    The final data must be as if the calls had run one after the other. In addition, the call either raises a
    deliberate error, or changes nothing after the pause and returns no data to its caller.
    """
    call = paused.call
    if not paused.outcome.has_serial_data():
        return False
    if call.error is not None and call.crash is None:
        return True
    if filter_changes(paused.after_pause):
        return False
    if call.result is None or _succeeds_without_printing_reads(call):
        return True
    # A late HTTP delete may answer 204 or redirect, where a second delete normally gets 404. That is
    # harmless, but an answer with 200 may hand out the deleted data a second time.
    return (
        success_indicator(paused.when_second[0]) == HTTPStatus.NOT_FOUND
        and success_indicator(call) != HTTPStatus.OK
    )


def _succeeds_without_printing_reads(call: Call) -> bool:
    """Return whether the call is a CLI command that exits with 0, and prints nothing that it has read."""
    if not isinstance(call.result, Response) or call.result.status != _EXIT_SUCCESS:
        return False
    output = " ".join(iter_strings(call.result.body))
    texts = [
        text for sent in call.requests if sent.effect is Effect.READ for text in iter_strings(sent.reply)
    ]
    return not any(re.search(rf"(?<!\w){re.escape(text)}(?!\w)", output) for text in texts if text)


def _has_only_repeated_cleanup(paused: PausedCall) -> bool:
    """Return whether the overlap's only effect is that keys are gone which the call deletes anyway.

    The paused call deletes these keys when it runs first. When the calls run one after the other, the second
    call leaves them behind. In the overlap, the other call's cleanup came later and removed them.
    """
    outcome = paused.outcome
    if not outcome.damaged or filter_changes(paused.after_pause):
        return False
    if not (outcome.has_serial_results() and outcome.has_serial_key_count()):
        return False
    sent_in_overlap = {command_and_keys(sent) for sent in paused.call.requests}
    changes_when_second = filter_changes(paused.when_second[0].requests)
    if not sent_in_overlap.issuperset(command_and_keys(sent) for sent in changes_when_second):
        return False  # The outdated read has made the call skip a write.
    deleted = {key for key, state in paused.when_first[0].after.items() if state is None}
    return all(key in deleted and outcome.final_state(key) is None for key in outcome.damaged)


def _has_visible_damage(paused: PausedCall) -> bool:
    """Return whether the overlap has visibly broken something.

    One sign is a key that the paused call overwrote after an outdated read, and that now has a wrong value.
    The other is an outcome that is impossible when the calls run one after the other: in the final value of a
    key, in the calls' results, or in the number of randomly named keys.
    """
    outcome = paused.outcome
    if any(outcome.final_state(key) is not None for key in _overwritten_keys(paused)):
        return True
    if not all(outcome.has_serial_value(key) for key in outcome.damaged):
        return True
    return not (outcome.has_serial_results() and outcome.has_serial_key_count())


def races_with_itself(paused: PausedCall, read: SentRequest, write: SentRequest) -> bool:
    """Return whether the other call sends the same read and write from the same lines of code."""
    other_requests = (*paused.other.requests, *paused.other_when_first.requests)
    other_code = {_code_path_key(sent) for sent in other_requests}
    return _code_path_key(read) in other_code and _code_path_key(write) in other_code


def watched_keys(call: Call, read: SentRequest, connection: object) -> set[bytes]:
    """Return the keys that a connection was watching when the call sent `read`."""
    keys: set[bytes] = set()
    for sent in call.requests[: call.requests.index(read)]:
        if sent.connection != connection:
            continue
        if sent.command == "watch":
            keys.update(sent.keys)
        elif sent.command in ("unwatch", "exec", "discard"):
            keys.clear()
    return keys


def _undoes_other_write(paused: PausedCall) -> bool:
    """Return whether an update is lost: a key ends up as if the other call had never changed it."""
    for key in _overwritten_keys(paused):
        states_without_other = [call.after.get(key) for call in paused.when_first]
        if state_matches_samples(paused.outcome.final_state(key), states_without_other):
            return True
    return False


def _overwritten_keys(paused: PausedCall) -> set[bytes]:
    """Return the keys that end up wrong, and that the paused call changed after an outdated read of them."""
    changed_keys = keys_of(filter_changes(paused.after_pause))
    return paused.stale_keys & changed_keys & set(paused.outcome.damaged)


def _code_path_key(sent: SentRequest) -> object:
    """Return a key that is equal for requests with the same command from the same code.

    It includes the last two lines of the application, because the innermost one may be a shared helper.
    """
    return sent.command, *sent.caller.path[-2:], *sent.caller.in_packages
