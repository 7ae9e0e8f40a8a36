"""Shows overlapping calls as columns of requests, and compares their outcome with the serial orders."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from pyredis_cluster.deployment.events.request_texts import counted, request_text, word_text
from pyredis_cluster.finders.faults import When
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Call, Effect, Run, Sent
from pyredis_cluster.finders.report.texts import reply_text, result_text

_MOST_ROWS: Final = 14
_MOST_KEYS: Final = 2
_WIDTH: Final = 50


def race_text(race: Race) -> str:
    """Describe a race. The paused call is A."""
    paused, (run, *_), serial, _ = race.overlap
    order, own = [paused, 1 - paused], [*race.first.keys, *race.second.keys]
    keys = sorted(race.damaged, key=lambda key: key not in own)
    names = [_name_of(call, own) for call in run.calls]
    compared = [run, *(serial[first][0] for first in order)]
    outcomes = outcomes_of(compared, order, keys, _varying_fields(serial[0], keys))
    lines = map("{:12}{}".format, ("this order:", "A, then B:", "B, then A:"), outcomes)
    return "\n".join([*columns_of(run, order, names, _excerpt_of(race, {*own, *keys[:1]})), "", *lines])


def _excerpt_of(race: Race, keys: set[bytes]) -> Sequence[Sent]:
    """The requests to show. Of a long run, these are the ones with `keys`, around the pause."""
    rows: Sequence[Sent] = race.overlap.runs[0].requests
    if len(rows) > _MOST_ROWS:
        rows = [sent for sent in rows if sent.command != "exec" and not keys.isdisjoint(sent.keys)]
    start = sum(sent.number < race.first.number for sent in rows)
    end = sum(sent.number <= race.second.number for sent in rows)
    return rows[max(start - _MOST_ROWS // 2, 0) : end + _MOST_ROWS // 2]


def _varying_fields(runs: Sequence[Run], keys: Sequence[bytes]) -> set[object]:
    """The fields of hashes that differ between runs in the same order, such as times."""
    states = [[run.whole.after.get(key) for key in keys] for run in runs]
    items = [{item for x in each if x and x.type == "hash" for item in x.items or ()} for each in states]
    return {name for each in items for name, _ in each ^ items[0]}


def _name_of(call: Call, keys: Collection[bytes]) -> str:
    """The outermost function of the project that uses these keys, such as a view."""
    caller = max(
        call.requests, key=lambda x: (bool(x.caller.source), any(key in keys for key in x.keys))
    ).caller
    names = [function.partition("::")[2] for _, function in caller.path] or ["call"]
    # An inner function is usually the wrapper of a decorator.
    return next((name for name in names if "<locals>" not in name), names[-1].rpartition(".")[2])


def columns_of(run: Run, order: Sequence[int], names: Sequence[str], rows: Sequence[Sent]) -> Iterator[str]:
    """One line for each of the requests in `rows`."""
    columns = {sent: at for at, number in enumerate(order) for sent in run.calls[number].requests}
    cells = [(columns[sent], _cell_of(sent)) for sent in rows if sent in columns]
    heads = [f"{_letter(at)}: {names[number]}" for at, number in enumerate(order)]
    width = 3 + max(map(len, [*heads[:-1], *(text for at, text in cells if at < len(order) - 1)]))
    yield "".join(head.ljust(width) for head in heads).rstrip()
    yield from (" " * width * at + text for at, text in cells)
    if hidden := len(columns) - len(cells):
        yield f"(and {counted(hidden, 'other request')})"


def _cell_of(sent: Sent) -> str:
    request, reply = request_text(list(sent.words[0])), reply_text(sent.reply)
    if sent.command == "exec":
        request, reply = "EXEC", "(as above)" if isinstance(sent.reply, tuple) else reply
    elif sent.effect is Effect.NONE and sent.reply is None:
        reply = "(waits)" if sent.ending is When.WAITING else "QUEUED"
    return f"{os.path.basename(sent.caller.source)} {_cut(request, 40)} -> {_cut(reply, 16)}"


def outcomes_of(
    runs: Sequence[Run], order: Sequence[int], keys: Sequence[bytes], varying: Collection[object] = ()
) -> Iterator[str]:
    """For each run, the results of its calls and the first few keys. Long texts show where they differ.

    The `varying` fields of a hash come last, so that they do not hide the difference.
    """
    results = [
        [f"{_letter(at)} {text}" for text in _contrasted([_result_of(run.calls[number]) for run in runs])]
        for at, number in enumerate(order)
    ]
    values = [
        [f"{word_text(key)} {text}" for text in _values_of(runs, key, varying)] for key in keys[:_MOST_KEYS]
    ]
    for at in range(len(runs)):
        yield "; ".join([", ".join(each[at] for each in results), *(each[at] for each in values)])


def _result_of(call: Call) -> str:
    if call.error is not None:
        return f"raises {call.error.kind}"
    return f"returns {result_text(call.result)}" if call.has_ended else "does not end"


def _values_of(runs: Sequence[Run], key: bytes, varying: Collection[object]) -> list[str]:
    return _contrasted(
        [_state_text(x.whole.after[key], varying) if key in x.whole.after else "is unchanged" for x in runs]
    )


def _state_text(state: KeyState | None, varying: Collection[object]) -> str:
    if state is None:
        return "is deleted"
    if not state.items or state.items[0][0] is None:
        return f"is a {state.type} of size {state.size}"
    items = sorted(state.items, key=lambda item: state.type == "hash" and item[0] in varying)
    words = [each for item in items for each in item if each is not None]
    text = " ".join(
        repr(each)[2:-1] or '""' if isinstance(each, bytes) else reply_text(each) for each in words
    )
    if state.type == "string" and len(text) > _WIDTH:
        return f"({state.size} bytes) = {text}"
    return f"= {text}" if state.type == "string" else f"= [{text}]"


def _contrasted(texts: list[str]) -> list[str]:
    """Cut texts to a width. If that would hide their first difference, skip a part of what they share."""
    shared = len(os.path.commonprefix(texts)) if len(set(texts)) > 1 else 0  # noqa: RUF071 - no paths
    if shared > _WIDTH - 10:
        texts = [f"{text[:11]}...{text[shared - 16 :]}" for text in texts]
    return [_cut(text, _WIDTH) for text in texts]


def _letter(number: int) -> str:
    return chr(ord("A") + number)


def _cut(text: str, width: int) -> str:
    return text if len(text) <= width else f"{text[: width - 3]}..."
