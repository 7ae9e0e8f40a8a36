"""Directives about how values are stored."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyredis_cluster.config.directive import (
    Declarations,
    count,
    number,
    size,
    special,
)
from pyredis_cluster.config.kinds import (
    INT_MIN,
    LLONG_MAX,
    BadValue,
    Number,
)


class _SliceSize(Number):
    def bounded(self, number: int) -> int:
        if super().bounded(number).bit_count() != 1:
            raise BadValue("array-slice-size must be a power of two")
        return number


class _MostSparse(Number):
    def check(self, value: int, others: Mapping[str, Any]) -> None:
        if 0 < value <= others["array-sparse-kmin"]:
            raise BadValue("array-sparse-kmax must be greater than array-sparse-kmin when non-zero")


class _LeastDense(Number):
    def check(self, value: int, others: Mapping[str, Any]) -> None:
        if 0 < others["array-sparse-kmax"] <= value:
            raise BadValue("array-sparse-kmin must be less than array-sparse-kmax")


ENCODINGS: Declarations = [
    count(
        "hash-max-listpack-entries",
        512,
        "Largest compact hash.",
        alias="hash-max-ziplist-entries",
        since="7.0.0",
    ),
    size(
        "hash-max-listpack-value", 64, "Longest value in one.", alias="hash-max-ziplist-value", since="7.0.0"
    ),
    number(
        "list-max-listpack-size",
        -2,
        "Entries in a list's node, or as a negative number its size class.",
        low=INT_MIN,
        alias="list-max-ziplist-size",
        since="7.0.0",
    ),
    number(
        "list-compress-depth", 0, "Nodes at each end that are not compressed; 0 compresses none.", acts=False
    ),
    count("set-max-intset-entries", 512, "Largest set held as integers."),
    count("set-max-listpack-entries", 128, "Largest compact set.", before=(("7.2.0", 0),), since="7.2.0"),
    count("set-max-listpack-value", 64, "Longest member of one.", since="7.2.0"),
    count(
        "zset-max-listpack-entries",
        128,
        "Largest compact sorted set.",
        alias="zset-max-ziplist-entries",
        since="7.0.0",
    ),
    size(
        "zset-max-listpack-value", 64, "Longest member of one.", alias="zset-max-ziplist-value", since="7.0.0"
    ),
    size("hll-sparse-max-bytes", 3000, "Largest sparse HyperLogLog."),
    size("stream-node-max-bytes", 4096, "Bytes in a stream's node; 0 is no limit."),
    number("stream-node-max-entries", 100, "Entries in a stream's node.", high=LLONG_MAX),
    number(
        "stream-idmp-duration",
        100,
        "Seconds for which a new stream recognizes a repeated message.",
        low=1,
        high=86_400,
        since="8.6.0",
    ),
    number(
        "stream-idmp-maxsize",
        100,
        "Messages of each producer that a new stream recognizes.",
        low=1,
        high=10_000,
        since="8.6.0",
    ),
    special(
        "array-slice-size", _SliceSize(256, 65_536), 4096, "Indexes in a slice of a new array.", since="8.8.0"
    ),
    special(
        "array-sparse-kmax",
        _MostSparse(0, 256),
        10,
        "Largest sparse slice of an array; 0 makes all dense.",
        since="8.8.0",
    ),
    special(
        "array-sparse-kmin",
        _LeastDense(0, 256),
        5,
        "Elements at which a dense slice becomes sparse again.",
        since="8.8.0",
    ),
    count(
        "hash-min-template-entries",
        0,
        "Fewest fields with which a written hash becomes compact; 0 converts none.",
        acts=False,
        since="8.10.0",
    ),
    count(
        "hash-max-template-entries",
        0,
        "Most fields with which a written hash becomes compact; 0 sets no limit.",
        acts=False,
        since="8.10.0",
    ),
    count(
        "hash-rdb-load-min-template-entries",
        0,
        "Fewest fields with which a loaded hash becomes compact; 0 converts none.",
        acts=False,
        since="8.10.0",
    ),
    count(
        "hash-rdb-load-max-template-entries",
        0,
        "Most fields with which a loaded hash becomes compact; 0 sets no limit.",
        acts=False,
        since="8.10.0",
    ),
    count(
        "hash-rdb-load-template-disassembly-threshold",
        0,
        "Fewest loaded hashes that must have the same fields to stay compact.",
        acts=False,
        since="8.10.0",
    ),
]
