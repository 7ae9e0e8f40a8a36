"""The section Keysizes of INFO: a histogram of value sizes for each database and type.

Redis updates these histograms with each write. Here they are computed when they are shown, so that writes
cost nothing more. `INFO keysizes` looks at all keys. Any other INFO, which monitoring tools send often,
estimates the histograms of a large database from a sample.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from pyredis_cluster.commands.info_fields import Fields
from pyredis_cluster.commands.newer.info.additions import InfoAdditions
from pyredis_cluster.execution.memory_report import key_bytes

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState

info = InfoAdditions()

SAMPLED_KEYS = 10_000
_CONTAINERS = {b"list": "lists", b"set": "sets", b"zset": "zsets", b"hash": "hashes"}
_LENGTHS = {b"string": "strings_sizes"} | {kind: f"{name}_items" for kind, name in _CONTAINERS.items()}
_BYTES = {kind: f"{name}_sizes" for kind, name in _CONTAINERS.items()}
_BINS = ("0", *(f"{1 << power}{unit}" for unit in ("", "K", "M", "G", "T") for power in range(10)))
"""The labels of the histogram bins, indexed by `size.bit_length()`."""


def _key_sizes(server: ServerState, *, is_exact: bool = False) -> Fields:
    config = server.config
    for db in server.keyspace.databases:
        if not db.values:
            continue
        step = 1 if is_exact else (len(db.values) - 1) // SAMPLED_KEYS + 1
        lengths = ((value.type_name, len(value)) for value in islice(db.values.values(), 0, None, step))
        yield from _histograms(db.index, _LENGTHS, lengths, step)
        if config.has("key-memory-histograms") and config.flag("key-memory-histograms"):
            items = islice(db.values.items(), 0, None, step)
            sizes = ((value.type_name, key_bytes(db, key, samples=5) or 0) for key, value in items)
            yield from _histograms(db.index, _BYTES, sizes, step)


def _histograms(
    index: int, names: dict[bytes, str], sizes: Iterable[tuple[bytes, int]], weight: int
) -> Fields:
    """Yield an INFO field with a size histogram for each type in `names` that occurs in database `index`.

    `sizes` holds (type, size) pairs, each of which represents `weight` keys.
    """
    counts = sorted(Counter((kind, size.bit_length()) for kind, size in sizes).items())
    for wanted, name in names.items():
        bins = [f"{_BINS[bits]}={count * weight}" for (kind, bits), count in counts if kind == wanted]
        if bins:
            yield f"db{index}_distrib_{name}", ",".join(bins)


info.section("Keysizes", "8.0.0", after="Keyspace", if_named=partial(_key_sizes, is_exact=True))(_key_sizes)
