"""VADD, VREM and VSETATTR.

They publish no keyspace event except `new`. For WATCH and client-side caching, they touch their key even if
they change nothing, like all commands of modules.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, WRITE
from pyredis_cluster.modules.vector_sets import VectorSets
from pyredis_cluster.modules.vector_sets.arguments import (
    BAD_EFFORT,
    BAD_VECTOR,
    MAX_EFFORT,
    dimension_mismatch,
    parse_vector,
    projected,
)
from pyredis_cluster.modules.vector_sets.declaring import command
from pyredis_cluster.modules.vector_sets.projection import Projection
from pyredis_cluster.modules.vector_sets.quantization import Binary, Float32, Int8, Quantization
from pyredis_cluster.modules.vector_sets.value import MAX_LINKS_RANGE, VectorSet
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import INT64_MAX, integer_between
from pyredis_cluster.protocol.reply import FALSE, TRUE, Reply

_QUANTIZATIONS: Final[dict[bytes, type[Quantization]]] = {b"NOQUANT": Float32, b"Q8": Int8, b"BIN": Binary}
_MAX_PROJECTION_CELLS: Final = 1 << 24
"""The maximum size of a REDUCE matrix on this server, so that a short request cannot exhaust the memory."""
_NO_EVENT: Final = 0

_BAD_OPTION = "ERR invalid option after element"
_BAD_MAX_LINKS = "ERR invalid M"
_OTHER_QUANTIZATION = "ERR asked quantization mismatch with existing vector set"
_OTHER_MAX_LINKS = "ERR asked M value mismatch with existing vector set"
_NO_PROJECTION = "ERR cannot add projection to existing set without projection"
_HUGE_PROJECTION = f"ERR the matrix for REDUCE would exceed {_MAX_PROJECTION_CELLS} cells"


@dataclass(slots=True)
class _Addition:
    """The arguments of VADD. `reduced_dimension` is 0 without REDUCE."""

    name: bytes
    values: Sequence[float]
    reduced_dimension: int
    quantization: type[Quantization] = Int8
    max_links: int = 16
    attributes: bytes | None = None


@command(
    "VADD",
    arity=-5,
    flags=WRITE | DENYOOM,
    syntax=(
        "key [REDUCE reduce=(dim:integer)] format=<FP32 | VALUES> vector element [CAS]"
        " quant_type=[NOQUANT | BIN | Q8] [EF build-exploration-factor:integer] [SETATTR attributes]"
        " [M numlinks:integer]"
    ),
    summary="Adds an element to a vector set, or replaces its vector.",
)
def vadd(call: Call, argv: list[bytes]) -> Reply:
    """VADD key [REDUCE dim] <FP32 blob | VALUES count value ...> element [CAS] [NOQUANT | BIN | Q8]
    [EF effort] [SETATTR attributes] [M links]

    Whether the element is new. Raises an error if dimension, quantization or M differ from those of the set.
    CAS and EF have no effect, since no graph is searched.
    """
    key, addition = argv[1], _parse_addition(argv[2:])
    value = call.db.write(key, VectorSet)
    if value is None:
        value = _new_set(call, addition)
        call.db.add(key, value)
    is_new = value.put(addition.name, value.quantization.encode(_fitted(addition, value)))
    if addition.attributes is not None:
        # An empty SETATTR is stored for a new element, but removes the attributes of an existing one.
        value.set_attributes(addition.name, addition.attributes, keeps_empty=is_new)
    _touch(call, key, changes=1)
    return TRUE if is_new else FALSE


def _parse_addition(words: list[bytes]) -> _Addition:
    reduced_dimension = 0
    if words[0].upper() == b"REDUCE":
        reduced_dimension, words = integer_between(words[1], 1, INT64_MAX, BAD_VECTOR), words[2:]
    values, words = parse_vector(words)
    if not words:
        raise wrong_arity("VADD")
    addition = _Addition(words[0], values, reduced_dimension)
    options = iter(words[1:])
    for option in map(bytes.upper, options):
        if option in _QUANTIZATIONS:
            addition.quantization = _QUANTIZATIONS[option]
        elif option == b"CAS":
            continue
        elif (argument := next(options, None)) is None:
            raise CommandError(_BAD_OPTION)
        elif option == b"SETATTR":
            addition.attributes = argument
        elif option == b"M":
            addition.max_links = integer_between(
                argument, MAX_LINKS_RANGE[0], MAX_LINKS_RANGE[-1], _BAD_MAX_LINKS
            )
        elif option == b"EF":
            integer_between(argument, 1, MAX_EFFORT, BAD_EFFORT)
        else:
            raise CommandError(_BAD_OPTION)
    return addition


def _new_set(call: Call, addition: _Addition) -> VectorSet:
    given, reduced = len(addition.values), addition.reduced_dimension
    if given * reduced > _MAX_PROJECTION_CELLS:
        raise CommandError(_HUGE_PROJECTION)
    uids = call.server.modules[VectorSets].uids
    projection = Projection.create(given, reduced) if reduced else None
    return VectorSet(next(uids), addition.quantization(reduced or given), addition.max_links, projection)


def _fitted(addition: _Addition, value: VectorSet) -> Sequence[float]:
    """Check VADD's arguments against the vector set `value`, and return the vector to store.

    The vector's dimension is reduced if the set was created with REDUCE. Raises CommandError if the
    quantization, M, dimension or use of REDUCE differs from the set's.
    """
    if not isinstance(value.quantization, addition.quantization):
        raise CommandError(_OTHER_QUANTIZATION)
    if addition.max_links != value.max_links:
        raise CommandError(_OTHER_MAX_LINKS)
    dimension = len(addition.values) if value.projection is None else addition.reduced_dimension
    if dimension != value.quantization.dimension:
        raise dimension_mismatch(len(addition.values), value.quantization.dimension)
    if value.projection is not None:
        return projected(addition.values, value.projection)
    if addition.reduced_dimension:
        raise CommandError(_NO_PROJECTION)
    return addition.values


@command("VREM", arity=3, flags=WRITE, syntax="key element", summary="Removes an element from a vector set.")
def vrem(call: Call, argv: list[bytes]) -> Reply:
    """VREM key element

    Whether the element existed. The key is deleted with its last element.
    """
    _, key, name = argv
    value = call.db.write(key, VectorSet)
    if value is None or name not in value.vectors:
        _touch(call, key, changes=0)
        return FALSE
    value.remove(name)
    if not value.vectors:
        call.db.discard(key)
    _touch(call, key, changes=1)
    return TRUE


@command(
    "VSETATTR",
    arity=4,
    flags=WRITE | FAST,
    syntax="key element json",
    summary="Sets or removes the attributes of an element of a vector set.",
)
def vsetattr(call: Call, argv: list[bytes]) -> Reply:
    """VSETATTR key element json

    Whether the element exists. The text is not checked; an empty one removes the attributes.
    """
    _, key, name, attributes = argv
    value = call.db.write(key, VectorSet)
    if value is None or name not in value.vectors:
        _touch(call, key, changes=0)
        return FALSE
    value.set_attributes(name, attributes)
    _touch(call, key, changes=1)
    return TRUE


def _touch(call: Call, key: bytes, *, changes: int) -> None:
    call.db.changed(key, _NO_EVENT, b"", changes)
