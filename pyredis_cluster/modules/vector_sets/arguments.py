"""Parses the vectors in VADD and VSIM, and converts them to the dimension of a vector set."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.modules.vector_sets import float32
from pyredis_cluster.modules.vector_sets.projection import Projection
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between

BAD_VECTOR: Final = "ERR invalid vector specification"
BAD_EFFORT: Final = "ERR invalid EF"
MAX_EFFORT: Final = 1_000_000


def parse_vector(words: list[bytes]) -> tuple[Sequence[float], list[bytes]]:
    """Parse `FP32 blob` or `VALUES count value ...`. Returns the vector and the words after it.

    Raises BAD_VECTOR.
    """
    if len(words) < 2:
        raise CommandError(BAD_VECTOR)
    form, argument, *rest = words
    if form.upper() == b"FP32" and argument and len(argument) % float32.SIZE == 0:
        return float32.unpack(argument), rest
    if form.upper() == b"VALUES":
        count = integer_between(argument, 1, len(rest), BAD_VECTOR)
        return float32.all_rounded([floating(word, BAD_VECTOR) for word in rest[:count]]), rest[count:]
    raise CommandError(BAD_VECTOR)


def projected(values: Sequence[float], projection: Projection) -> Sequence[float]:
    """Reduce a vector's dimension with `projection`. Raises CommandError for a wrong input dimension."""
    if len(values) != projection.input_dimension:
        raise CommandError(
            f"ERR Input dimension mismatch for projection - got {len(values)}"
            f" but projection expects {projection.input_dimension}"
        )
    return projection.apply(values)


def dimension_mismatch(given: int, dimension: int) -> CommandError:
    """The error for a vector whose dimension (`given`) differs from the vector set's `dimension`."""
    return CommandError(f"ERR Vector dimension mismatch - got {given} but set has {dimension}")
