"""Merges the data of several shards into one set of initial data."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from pyredis_cluster.deployment.data.undo_log import KeyCopy, Location
from pyredis_cluster.deployment.initial_data.content import InitialData
from pyredis_cluster.protocol.numbers import INT64_MAX
from pyredis_cluster.protocol.slots import key_slot

_LIBRARY_NAME: Final = re.compile(rb"\sname=(\S+)", re.IGNORECASE)


class Merger:
    """Merges the data of several files or shards into one `InitialData`.

    If two of them have a key, library or index of the same name, the later one wins. Expiry times are shifted
    so that all TTLs count from the Unix time `time_ms`.
    """

    def __init__(self, time_ms: int) -> None:
        self._time_ms = time_ms
        self._keys: dict[Location, KeyCopy] = {}
        self._functions: dict[bytes, bytes] = {}
        self._scripts: set[bytes] = set()
        self._module_requests: dict[tuple[bytes, ...], Sequence[list[bytes]]] = {}
        self.repeated_keys: list[bytes] = []
        """The keys that occurred in more than one data set."""
        self.conflicts: list[bytes] = []
        """The names of the libraries and indexes that were defined differently in two data sets."""

    def add(self, data: InitialData, importing_slots: frozenset[int]) -> None:
        """Add the keys, functions, scripts and indexes of one shard. O(keys).

        A key replaces an earlier key of the same name, except in the slots that the shard was importing.
        """
        keys = dict(data.keys)
        if delay_ms := self._time_ms - data.time_ms:
            keys = {location: _postpone_expiry(copy, delay_ms) for location, copy in keys.items()}
        for location in sorted(keys.keys() & self._keys.keys()):
            _, key = location
            self.repeated_keys.append(key)
            if key_slot(key) in importing_slots:
                del keys[location]
        self._keys.update(keys)
        self._scripts.update(data.scripts)
        for code in data.functions:
            match = _LIBRARY_NAME.search(code)
            name = match[1] if match else code
            if self._functions.get(name, code) != code:
                self.conflicts.append(name)
            self._functions[name] = code
        for definition, requests in _group_by_definition(data.module_requests).items():
            if self._module_requests.get(definition, requests) != requests:
                self.conflicts.append(definition[-1])
            self._module_requests[definition] = requests

    def take(self) -> InitialData:
        """Return the merged data, and empty the merger."""
        module_requests = [request for requests in self._module_requests.values() for request in requests]
        data = InitialData(
            self._keys, self._time_ms, list(self._functions.values()), sorted(self._scripts), module_requests
        )
        self._keys, self._functions, self._scripts, self._module_requests = {}, {}, set(), {}
        return data


def _postpone_expiry(copy: KeyCopy, delay_ms: int) -> KeyCopy:
    """Return `copy` with the expiry times of the key and its fields `delay_ms` later."""
    if not isinstance(copy.content, bytes):
        copy = copy._replace(content=copy.content.shifted(delay_ms))
    if copy.expires_ms is not None:
        copy = copy._replace(expires_ms=min(copy.expires_ms + delay_ms, INT64_MAX))
    return copy


def _group_by_definition(requests: Sequence[list[bytes]]) -> dict[tuple[bytes, ...], list[list[bytes]]]:
    """Group module requests by their command and first argument, such as the name of an index."""
    groups: dict[tuple[bytes, ...], list[list[bytes]]] = {}
    for request in requests:
        groups.setdefault(tuple(request[:2]), []).append(request)
    return groups
