"""Derives from a normal run what the death of the application between two requests would leave behind."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from difflib import SequenceMatcher
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Call, Injection, Run, Sent

_NEAR: Final = 3
"""If calls are unknown, a write and so many earlier requests of its connection count as one call."""
_DELETIONS: Final = (b"del", b"unlink", b"getdel")
_LEAST_VALUE: Final = 4
"""A shorter value, such as that of a flag, may well be equal to another by chance."""
_LEAST_PART: Final = 8
"""An element of this length is also recognized within a longer one, as an id is within a message."""


def derived_at(point: Point, normal: Run) -> Evidence:
    """The evidence for a point that needs no run. A crash ends the call just before the request."""
    twin = normal.request_at(point)
    assert twin is not None
    if point.fault is Fault.NO_FAULT:
        return Evidence(normal, replace(normal, injection=Injection(point, twin), breaks=()))
    if (call := normal.call_of(twin)) is None:
        own = [each for each in normal.requests[: twin.number] if each.connection == twin.connection]
        normal = replace(normal, calls=(call := Call(tuple(own[-_NEAR - 1 :])),))
    hit = replace(twin, has_written=False, before={}, after={})
    requests = (*(each for each in call.requests if each.number < twin.number), hit)
    return Evidence(
        normal, Run(requests, (Call(requests),), (), Injection(point, hit), passwords=normal.passwords)
    )


def losses(
    done: Call, whole: Call, caches: Caches, *, knows_call: bool
) -> Iterator[tuple[Sent, Sent, bytes, bytes]]:
    """Find data that exists before and after the `whole` call, but nowhere after the part that is `done`.

    Yields the request that removes it, the one that stores it again, its key, and the element or else b"".
    """
    before, after = whole.before, whole.after
    between = {**before, **done.after}
    rest = [each for each in whole.requests[len(done.requests) - 1 :] if each.has_written]
    written = {key: sent for sent in done.requests if sent.has_written for key in sent.after}
    if any(_is_opaque(between[key]) for key in written):
        return  # The data may be in there.
    present = set().union(*map(_elements, between.values()))
    for key, remover in written.items():
        if (old := before[key]) is None or caches.include(key, old):
            continue
        # Without calls, a deleted and rewritten key is most likely the set-up of a test.
        is_deleted = between[key] is None and any(x[0].lower() in _DELETIONS for x in remover.words)
        if knows_call and is_deleted and after[key] is not None:
            yield from ((remover, each, key, b"") for each in rest if each.after.get(key))
        for element in sorted(_removed(old, between[key])):
            if not _has(present, element):
                homes = {name for name in after if _has_gained(between[name], after[name], element)}
                homes -= set() if knows_call else {key}
                yield from ((remover, each, key, element) for each in rest if homes.intersection(each.after))


def _is_opaque(state: KeyState | None) -> bool:
    return state is not None and (
        state.items is None or state.type not in ("string", "list", "set", "zset", "hash")
    )


def _elements(state: KeyState | None) -> set[bytes]:
    items = state.items or () if state is not None else ()
    return {each for item in items for each in item if isinstance(each, bytes)}


def _removed(old: KeyState, new: KeyState | None) -> set[bytes]:
    """The members and fields that are gone, with their values. An overwritten value is not removed."""
    kept = dict(new.items or ()) if new is not None else {}
    gone = [(name, value) for name, value in old.items or () if isinstance(name, bytes) and name not in kept]
    if old.type == "string":
        return {value for value, _ in gone if new is None and len(value) >= _LEAST_VALUE}
    values = {value for _, value in gone if isinstance(value, bytes) and len(value) >= _LEAST_VALUE}
    return {name for name, _ in gone if name} | values


def _has_gained(old: KeyState | None, new: KeyState | None, element: bytes) -> bool:
    """Whether a key has got the element, or an edited copy of it, such as a job with a higher retry count."""
    added = _elements(new) - _elements(old)
    copies = added if element.startswith(b"{") and new is not None and new.type != "hash" else ()
    return _has(added, element) or any(
        SequenceMatcher(None, element[:500], x[:500]).ratio() > 0.7 for x in copies
    )


def _has(elements: set[bytes], element: bytes) -> bool:
    return element in elements or (len(element) >= _LEAST_PART and any(element in each for each in elements))
