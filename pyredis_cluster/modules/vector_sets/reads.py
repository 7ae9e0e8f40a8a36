"""The commands that read a vector set, except VSIM."""

from __future__ import annotations

from itertools import islice

from pyredis_cluster.commands.arguments.picks import repeated_count
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import FAST, READONLY
from pyredis_cluster.modules.vector_sets import float32
from pyredis_cluster.modules.vector_sets.declaring import command
from pyredis_cluster.modules.vector_sets.graph import top_level
from pyredis_cluster.modules.vector_sets.quantization import Int8, similarity
from pyredis_cluster.modules.vector_sets.value import VectorSet
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import FALSE, NULL_ARRAY, TRUE, Reply, Status

_NO_KEY = "ERR key does not exist"
_BAD_OPTION = "ERR invalid option"
_BAD_PICK_COUNT = "ERR COUNT value is not an integer"
_BAD_RANGE_COUNT = "ERR invalid COUNT value"
_REVERSED_RANGE = "ERR '-' can only be used as first argument, '+' only as second"


@command(
    "VCARD", arity=2, flags=READONLY | FAST, syntax="key", summary="Counts the elements of a vector set."
)
def vcard(call: Call, argv: list[bytes]) -> Reply:
    """VCARD key

    The number of elements; 0 if there is no such key.
    """
    return len(call.db.read(argv[1], VectorSet) or ())


@command("VDIM", arity=2, flags=READONLY | FAST, syntax="key", summary="Returns a vector set's dimension.")
def vdim(call: Call, argv: list[bytes]) -> Reply:
    """VDIM key

    The dimension of the stored vectors, after REDUCE. Raises an error if there is no such key.
    """
    value = call.db.read(argv[1], VectorSet)
    if value is None:
        raise CommandError(_NO_KEY)
    return value.quantization.dimension


@command("VINFO", arity=2, flags=READONLY | FAST, syntax="key", summary="Describes a vector set.")
def vinfo(call: Call, argv: list[bytes]) -> Reply:
    """VINFO key

    A map of settings and counters; a null array if there is no such key.
    """
    value = call.db.read(argv[1], VectorSet)
    if value is None:
        return NULL_ARRAY
    fields: dict[bytes, Reply] = {
        b"quant-type": Status(value.quantization.name),
        b"hnsw-m": value.max_links,
        b"vector-dim": value.quantization.dimension,
        b"projection-input-dim": value.projection.input_dimension if value.projection is not None else 0,
        b"size": len(value),
        b"max-level": top_level(len(value)),
        b"attributes-count": len(value.attributes),
        b"vset-uid": value.uid,
        b"hnsw-max-node-uid": value.insertions,
    }
    return {Status(name): field for name, field in fields.items()}


def _set_with_element(call: Call, argv: list[bytes]) -> VectorSet | None:
    """The vector set at the key `argv[1]`; None if it is missing or lacks the element `argv[2]`."""
    value = call.db.read(argv[1], VectorSet)
    return value if value is not None and argv[2] in value.vectors else None


@command(
    "VISMEMBER",
    arity=3,
    flags=READONLY,
    syntax="key element",
    summary="Tells whether a vector set has an element.",
)
def vismember(call: Call, argv: list[bytes]) -> Reply:
    """VISMEMBER key element

    Whether the element exists.
    """
    return FALSE if _set_with_element(call, argv) is None else TRUE


@command(
    "VGETATTR",
    arity=3,
    flags=READONLY | FAST,
    syntax="key element",
    summary="Returns the attributes of an element of a vector set.",
)
def vgetattr(call: Call, argv: list[bytes]) -> Reply:
    """VGETATTR key element

    The attributes; null if there are none.
    """
    value = _set_with_element(call, argv)
    return None if value is None else value.attributes.get(argv[2])


@command(
    "VEMB",
    arity=-3,
    flags=READONLY | FAST,
    syntax="key element [RAW]",
    summary="Returns the vector of an element of a vector set.",
)
def vemb(call: Call, argv: list[bytes]) -> Reply:
    """VEMB key element [RAW]

    The element's vector as an array; null if there is no such element. With RAW: the quantization type, the
    stored bytes, the norm of the original vector, and for Q8 the scale (the value that the byte 127
    represents).
    """
    if any(option.upper() != b"RAW" for option in argv[3:]):
        raise CommandError(_BAD_OPTION)
    value = _set_with_element(call, argv)
    if value is None:
        return None
    quantization, vector = value.quantization, value.vectors[argv[2]]
    if len(argv) == 3:
        return list(quantization.decode(vector))
    raw: list[Reply] = [Status(quantization.name), vector.data, vector.norm]
    return [*raw, vector.peak] if isinstance(quantization, Int8) else raw


@command(
    "VLINKS",
    arity=-3,
    flags=READONLY | FAST,
    syntax="key element [WITHSCORES]",
    summary="Returns the neighbors of an element in the graph of a vector set.",
)
def vlinks(call: Call, argv: list[bytes]) -> Reply:
    """VLINKS key element [WITHSCORES]

    The element's neighbours in each layer of the HNSW graph, highest layer first: an array of names, or with
    WITHSCORES a map from name to similarity. Null if there is no such element. The first call after a change
    builds the graph.
    """
    options = [option.upper() for option in argv[3:]]
    if options not in ([], [b"WITHSCORES"]):
        raise wrong_arity("VLINKS")
    value = _set_with_element(call, argv)
    if value is None:
        return None
    names, vectors = value.names, value.vectors
    layers = [[names[at] for at in links] for links in reversed(value.links(names.index(argv[2])))]
    if not options:
        return layers
    distance = value.quantization.distance_from(vectors[argv[2]])
    return [{name: float32.rounded(similarity(distance(vectors[name]))) for name in each} for each in layers]


@command(
    "VRANDMEMBER",
    arity=-2,
    flags=READONLY,
    syntax="key [count]",
    summary="Returns random elements of a vector set.",
)
def vrandmember(call: Call, argv: list[bytes]) -> Reply:
    """VRANDMEMBER key [count]

    One name, or null. With `count`, an array of up to `count` different names; if it is negative, of exactly
    -count names, which may repeat.
    """
    if len(argv) > 3:
        raise wrong_arity("VRANDMEMBER")
    count = integer(argv[2], _BAD_PICK_COUNT) if len(argv) == 3 else None
    value = call.db.read(argv[1], VectorSet) if count != 0 else None
    if value is None:
        return None if count is None else []
    names, random = value.names, call.server.random
    if count is None:
        name: bytes = names[random.randrange(len(names))]
        return name
    if count < 0:
        return [names[random.randrange(len(names))] for _ in range(repeated_count(call, count))]
    return random.sample(names, min(count, len(names)))


@command(
    "VRANGE",
    arity=-4,
    flags=READONLY,
    since="8.4.0",
    syntax="key start:string end:string [count]",
    summary="Returns the elements of a vector set in a range of names.",
)
def vrange(call: Call, argv: list[bytes]) -> Reply:
    """VRANGE key start end [count]

    The names in byte order, at most `count` unless that is negative. A bound is `-`, `+`, `[name` (included)
    or `(name` (excluded).
    """
    if len(argv) > 5:
        raise wrong_arity("VRANGE")
    count = integer(argv[4], _BAD_RANGE_COUNT) if len(argv) == 5 else -1
    start, end = argv[2:4]
    first, last = _bound(start, "start"), _bound(end, "end")
    if start == b"+" or end == b"-":
        raise CommandError(_REVERSED_RANGE)
    value = call.db.read(argv[1], VectorSet)
    if value is None:
        return []
    names = value.names.irange(first, last, inclusive=(start.startswith(b"["), end.startswith(b"[")))
    return list(names if count < 0 else islice(names, min(count, len(value))))


def _bound(word: bytes, side: str) -> bytes | None:
    if word in (b"-", b"+"):
        return None
    if len(word) < 2 or not word.startswith((b"[", b"(")):
        raise CommandError(f"ERR invalid {side} range format")
    return word[1:]
