"""The data that `load` and `reset` have read, in the form in which they pass it to the process of `up`."""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from typing import Final, NamedTuple

from pyredis_cluster.deployment.initial_data.content import InitialData
from pyredis_cluster.protocol.slots import key_slot

_BATCH_BYTES: Final = 1 << 20
_OVERHEAD_BYTES_PER_KEY: Final = 200
"""Added to each key's size, so that a batch of many small keys does not block a server for long."""

KeyWrite = tuple[int, int, list[bytes]]
"""The slot and the database of a key, and the request that writes it. Its first argument is the key."""


class Parcel(NamedTuple):
    """Requests that write some data. The batches are pickled, so that `up` can unpack one at a time."""

    definitions: list[list[bytes]]
    """The requests for functions, scripts and indexes, which every primary gets."""
    batches: list[bytes]

    @classmethod
    def pack(cls, data: InitialData) -> Parcel:
        """Return the requests that write `data`, and replace keys and libraries of the same names."""
        definitions = [[b"FUNCTION", b"LOAD", b"REPLACE", code] for code in data.functions]
        definitions += [[b"SCRIPT", b"LOAD", source] for source in data.scripts]
        return cls([*definitions, *data.module_requests], list(map(pickle.dumps, _make_batches(data))))

    def unpack_batches(self) -> Iterator[list[KeyWrite]]:
        """Yield the writes of each batch."""
        return map(pickle.loads, self.batches)


def _make_batches(data: InitialData) -> Iterator[list[KeyWrite]]:
    batch: list[KeyWrite] = []
    size = 0
    for (database, key), copy in data.keys.items():
        request = copy.request(key, delay_ms=0)
        batch.append((key_slot(key), database, request))
        size += _OVERHEAD_BYTES_PER_KEY + sum(map(len, request))
        if size >= _BATCH_BYTES:
            yield batch
            batch = []
            size = 0
    if batch:
        yield batch
