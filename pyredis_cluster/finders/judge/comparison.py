"""Compares the results and the data of plays, apart from random ids and times."""

from __future__ import annotations

import contextlib
import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from functools import reduce
from operator import and_
from typing import Final

from pyredis_cluster.finders.inject.stage import Play
from pyredis_cluster.finders.record.key_states import KeyState

_TIME: Final = re.compile(
    r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.]*|(?<!\d)[12]\d{9}(?:\d{3}){0,3}(?:\.\d+)?(?!\d)"
)
_FRACTION: Final = re.compile(r"\d{1,15}\.\d{4,}(?:e-\d+)?")
"""A number that probably depends on the time, as the level of a token bucket does."""
_ID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{20,}")


def is_like(play: Play, repeated: Sequence[Play], only: Collection[bytes] | None = None) -> bool:
    """Whether a play ends like these plays of one schedule, as far as they agree with each other.

    With `only`, just those keys are compared.
    """
    facts, usual = _facts_of(play, only), [_facts_of(each, only) for each in repeated]
    sizes = {each.total() for each in usual}
    return reduce(and_, usual) <= facts and (facts.total() in sizes or len(sizes) > 1)


def _facts_of(play: Play, only: Collection[bytes] | None) -> Counter[str]:
    """One text for each result, key and element. The ids in results are numbered, and all others blanked."""
    numbers: dict[str, int] = {}
    facts = [
        _ID.sub(lambda found: f"#{numbers.setdefault(found[0], len(numbers))}", f"{number} {actor.result}")
        for number, actor in enumerate(play.actors if only is None else ())
    ]
    for key, state in play.changes.items():
        if only is None or key in only:
            items = [state.has_ttl, *_parts_of(state)] if state is not None else [None]
            facts += [_ID.sub("#", f"{key!r} {item!r}") for item in items]
    return Counter(_FRACTION.sub(lambda x: f"{float(x[0]):.0f}.0", _TIME.sub("@", fact)) for fact in facts)


def _parts_of(state: KeyState) -> Iterator[object]:
    """Yield the items of a key. A JSON object is split, so that a random field does not hide the others."""
    for name, value in state.items or ():
        label, text = (name, value) if isinstance(value, bytes) else (value, name)
        parts = [text]
        with contextlib.suppress(ValueError, RecursionError):
            parts = list(json.loads(text).items()) if text.startswith(b'{"') else parts
        yield from ((label, part) for part in parts)
