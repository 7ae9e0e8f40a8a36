"""The defaults of new filters: directives in Redis 8, and three of them also arguments of `loadmodule`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from pyredis_cluster.config.directive import Declarations, Directive, number, special
from pyredis_cluster.config.kinds import BadValue, Double, Number

_SINCE: Final = "8.0.0"


class _CuckooSize(Number):
    def check(self, value: int, others: Mapping[str, Any]) -> None:
        if value < 2 * others[CF_BUCKET_SIZE.name]:
            raise BadValue("argument must be at least twice cf-bucket-size")


def _number(name: str, default: int, summary: str, low: int, high: int) -> Directive:
    return number(name, default, summary, low, high, since=_SINCE)


BF_ERROR_RATE: Final = special(
    "bf-error-rate",
    Double(lambda rate: 0 < rate < 1, "above 0 and below 1"),
    0.01,
    "Default false-positive rate of a Bloom filter, between 0 and 1.",
    since=_SINCE,
)
BF_SIZE: Final = _number("bf-initial-size", 100, "Default capacity of a Bloom filter, in items.", 1, 1 << 20)
BF_EXPANSION: Final = _number(
    "bf-expansion-factor",
    2,
    "Default factor by which a full Bloom filter grows; 0 prevents growth.",
    0,
    1 << 15,
)
CF_SIZE: Final = special(
    "cf-initial-size",
    _CuckooSize(2, 1 << 20),
    1024,
    "Default capacity of a cuckoo filter, in items.",
    since=_SINCE,
)
CF_BUCKET_SIZE: Final = _number(
    "cf-bucket-size", 2, "Default number of items in each bucket of a cuckoo filter.", 1, 255
)
CF_ITERATIONS: Final = _number(
    "cf-max-iterations",
    20,
    "Default number of items that an insertion may move before a cuckoo filter grows.",
    1,
    65535,
)
CF_EXPANSION: Final = _number(
    "cf-expansion-factor",
    1,
    "Default factor by which a full cuckoo filter grows; 0 prevents growth.",
    0,
    1 << 15,
)
CF_TABLES: Final = _number(
    "cf-max-expansions", 32, "Maximum number of sub-filters in a cuckoo filter.", 1, 65535
)

DIRECTIVES: Final[Declarations] = [
    *(BF_ERROR_RATE, BF_SIZE, BF_EXPANSION),
    *(CF_SIZE, CF_BUCKET_SIZE, CF_ITERATIONS, CF_EXPANSION, CF_TABLES),
]
ARGUMENTS: Final = {b"ERROR_RATE": BF_ERROR_RATE, b"INITIAL_SIZE": BF_SIZE, b"CF_MAX_EXPANSIONS": CF_TABLES}
