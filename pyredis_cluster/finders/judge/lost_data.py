"""Finds the data that is lost if the application dies between two writes of a call."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import SequenceMatcher
from typing import Final, NamedTuple

from pyredis_cluster.finders.command_sets import DELETES
from pyredis_cluster.finders.judge.elements import list_elements, list_removed_elements
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import SentRequest

_READABLE_TYPES: Final = ("string", "list", "set", "zset", "hash")
_MIN_SUBSTRING_LENGTH: Final = 8
"""An element of at least this length is also recognized inside a longer one, such as an id in a message."""
_MIN_SIMILARITY: Final = 0.7
_MAX_COMPARED_BYTES: Final = 500


class Loss(NamedTuple):
    """A key, or one `element` of it, that is lost if the application dies between two requests.

    The request `remover` has removed it, and `storer` would have stored it again.
    """

    remover: SentRequest
    storer: SentRequest
    key: bytes
    element: bytes | None = None


class CrashAnalysis:
    """Works out which data is lost if the application dies between two writes of a call.

    It compares the keys at that moment with their states before and after the complete call.
    """

    def __init__(self, evidence: Evidence) -> None:
        self._evidence = evidence
        self._before = evidence.normal_call.before
        self._at_crash = {**self._before, **evidence.call.after}
        self._after = evidence.normal_call.after
        writes = [sent for sent in evidence.normal_call.requests if sent.has_written]
        self._writes_before_crash = [sent for sent in writes if sent.number < evidence.faulted_request.number]
        self._writes_after_crash = writes[len(self._writes_before_crash) :]

    def losses(self) -> Iterator[Loss]:
        """Yield the keys and elements that the crash loses, except for caches."""
        last_writes = {key: sent for sent in self._writes_before_crash for key in sent.after}
        if any(_has_unrecorded_elements(self._at_crash[key]) for key in last_writes):
            return  # The data may have moved into a key whose elements were not recorded.
        for key, remover in last_writes.items():
            old_state = self._before[key]
            if old_state is not None and not self._evidence.caches.is_cache(key, old_state):
                yield from self._lost_key(key, remover)
                yield from self._lost_elements(key, old_state, remover)

    def _lost_key(self, key: bytes, remover: SentRequest) -> Iterator[Loss]:
        """Yield a loss if the call deleted a key, and crashed before writing it again."""
        if not self._evidence.knows_calls:
            return  # Without traced calls, a delete and a write are most likely the set-up of a test.
        if self._at_crash[key] is not None or self._after[key] is None:
            return
        if remover.commands.isdisjoint(DELETES | {"getdel"}):
            return  # The key was not deleted. It is gone because its last element was removed.
        for storer in self._writes_after_crash:
            if storer.after.get(key) is not None:
                yield Loss(remover, storer, key)

    def _lost_elements(self, key: bytes, old_state: KeyState, remover: SentRequest) -> Iterator[Loss]:
        """Yield a loss for each element that was removed from a key, but not yet stored elsewhere."""
        elements_at_crash = {element for state in self._at_crash.values() for element in list_elements(state)}
        for element in sorted(list_removed_elements(old_state, self._at_crash[key])):
            if _contains(elements_at_crash, element):
                continue
            destinations = {name for name in self._after if self._would_add(name, element)}
            if not self._evidence.knows_calls:
                destinations.discard(key)  # The next test may simply add the same element.
            for storer in self._writes_after_crash:
                if destinations.intersection(storer.after):
                    yield Loss(remover, storer, key, element)

    def _would_add(self, key: bytes, element: bytes) -> bool:
        """Return whether the rest of the call would add an element to a key."""
        final_state = self._after[key]
        if final_state is None:
            return False
        added = list_elements(final_state) - list_elements(self._at_crash[key])
        if _contains(added, element):
            return True
        if final_state.type == "hash":
            return False  # A similar value in a hash is more likely a status record than the job.
        return any(_is_edited_copy(element, candidate) for candidate in added)


def _has_unrecorded_elements(state: KeyState | None) -> bool:
    """Return whether a key exists, but its elements are not recorded because of its size or type."""
    if state is None:
        return False
    return state.items is None or state.type not in _READABLE_TYPES


def _contains(elements: set[bytes], element: bytes) -> bool:
    """Return whether an element is one of these or, if it is long enough, a part of one."""
    if len(element) < _MIN_SUBSTRING_LENGTH:
        return element in elements
    return any(element in candidate for candidate in elements)


def _is_edited_copy(element: bytes, candidate: bytes) -> bool:
    """Return whether `candidate` is a slightly changed copy of the JSON object `element`.

    An example is a job that is queued again with a higher number of attempts.
    """
    if not element.startswith(b"{"):
        return False  # Two ids, such as job:17 and job:18, are similar, too.
    matcher = SequenceMatcher(None, element[:_MAX_COMPARED_BYTES], candidate[:_MAX_COMPARED_BYTES])
    return matcher.ratio() > _MIN_SIMILARITY
