"""Reads and writes vector sets, which are values of a module (type byte 7).

The module's id is followed by fields and MODULE_EOF. A field is MODULE_UINT and a length, or MODULE_STRING
and a string. The layout is derived from DUMP payloads of Redis 8.0, 8.2 and 8.6:

    dimension, number of elements, M << 8 | quantization, flags (1: projection, 2: attributes)
    with a projection: input dimension, matrix (string of floats)
    for each element: name, attributes (with flag 2), vector (strings), count of the numbers that follow:
        id, format << 24 | highest layer
        for each layer: number of links, their limit, the ids of the neighbours; in format 1 one more number
        peak << 32 | norm, as the bits of two floats

Format 0 is written, which all these versions read. Links are skipped when reading, as searches need none.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.keyspace.types.vector_set import MAX_LINKS_RANGE, VectorSet
from pyredis_cluster.keyspace.vectors import float32
from pyredis_cluster.keyspace.vectors.graph import link_limit
from pyredis_cluster.keyspace.vectors.projection import Projection
from pyredis_cluster.keyspace.vectors.quantization import Binary, Float32, Int8, Quantization
from pyredis_cluster.persistence.rdb.encode_strings import encode_length, encode_string
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.opcodes import MODULE_EOF, MODULE_STRING, MODULE_UINT, VECTOR_SET_MODULE
from pyredis_cluster.persistence.rdb.strings import read_length, read_string

_QUANTIZATIONS: Final[tuple[type[Quantization], ...]] = (Float32, Int8, Binary)
_HAS_PROJECTION: Final = 1
_HAS_ATTRIBUTES: Final = 2
_LEAST_NUMBERS: Final = 5
_NEWEST_FORMAT: Final = 1
_STEPS_PER_PIECE: Final = 16
_UINT: Final = encode_length(MODULE_UINT)
_STRING: Final = encode_length(MODULE_STRING)


def encode_vector_set(value: Value, compress: bool) -> Iterator[bytes]:
    """Encode a vector set in pieces.

    The format includes the graph of nearest neighbours, which must be built first. Empty pieces are yielded
    meanwhile, so that the caller can serve clients.
    """
    assert isinstance(value, VectorSet)
    quantization, projection = value.quantization, value.projection
    settings = value.max_links << 8 | _QUANTIZATIONS.index(type(quantization))
    flags = (_HAS_PROJECTION if projection else 0) | (_HAS_ATTRIBUTES if value.attributes else 0)
    yield encode_length(VECTOR_SET_MODULE) + _numbers(quantization.dimension, len(value), settings, flags)
    if projection is not None:
        yield _numbers(projection.input_dimension) + _string(float32.pack(projection.matrix), compress)
    for _ in islice(value.build_graph(), 0, None, _STEPS_PER_PIECE):
        yield b""
    for position, name in enumerate(value.names):
        vector, layers = value.vectors[name], value.links(position)
        numbers = [position + 1, len(layers) - 1]
        for level, links in enumerate(layers):
            numbers += len(links), link_limit(value.max_links, level), *[other + 1 for other in links]
        numbers.append(int.from_bytes(float32.pack((vector.norm, vector.peak)), "little"))
        attributes = _string(value.attributes.get(name, b""), compress) if value.attributes else b""
        # Vectors look random, so compressing them would only take time.
        yield (
            _string(name, compress)
            + attributes
            + _string(vector.data, False)
            + _numbers(len(numbers), *numbers)
        )
    yield encode_length(MODULE_EOF)


def _numbers(*numbers: int) -> bytes:
    return _UINT + _UINT.join(map(encode_length, numbers))


def _string(data: bytes, compress: bool) -> bytes:
    return _STRING + encode_string(data, compress)


class _Fields:
    """Reads the fields of a module's value. Methods raise RdbError and IndexError."""

    def __init__(self, data: bytes, position: int) -> None:
        self._data = data
        self.position = position

    def number(self) -> int:
        self.expect(MODULE_UINT)
        number, self.position = read_length(self._data, self.position)
        return number

    def string(self) -> bytes:
        self.expect(MODULE_STRING)
        string, self.position = read_string(self._data, self.position)
        return string

    def expect(self, kind: int) -> None:
        self.check(self._data[self.position] == kind, "kind of field")
        self.position += 1

    def check(self, holds: bool, subject: str) -> None:
        if not holds:
            raise RdbError(f"Invalid {subject} in a vector set", self.position)


def read_vector_set(data: bytes, position: int, uid: int) -> tuple[VectorSet, int]:
    """The set whose fields begin at `position`, and the offset after it. Raises RdbError and IndexError."""
    fields = _Fields(data, position)
    dimension, count, settings, flags = (fields.number() for _ in range(4))
    max_links, kind = divmod(settings, 256)
    fields.check(dimension > 0 and count > 0, "size")
    fields.check(kind < len(_QUANTIZATIONS) and max_links in MAX_LINKS_RANGE, "settings")
    fields.check(flags <= _HAS_PROJECTION | _HAS_ATTRIBUTES, "flags")
    projection = _read_projection(fields, dimension) if flags & _HAS_PROJECTION else None
    value = VectorSet(uid, _QUANTIZATIONS[kind](dimension), max_links, projection)
    ids = [_read_element(fields, value, has_attributes=bool(flags & _HAS_ATTRIBUTES)) for _ in range(count)]
    value.insertions = max(ids)
    fields.expect(MODULE_EOF)
    return value, fields.position


def _read_projection(fields: _Fields, dimension: int) -> Projection:
    input_dimension, matrix = fields.number(), fields.string()
    fields.check(0 < len(matrix) == float32.SIZE * dimension * input_dimension, "projection")
    return Projection(input_dimension, float32.all_rounded(float32.unpack(matrix)))


def _read_element(fields: _Fields, value: VectorSet, *, has_attributes: bool) -> int:
    """Add the next element to `value`, and return its id."""
    name = fields.string()
    attributes = fields.string() if has_attributes else b""
    data = fields.string()
    numbers = [fields.number() for _ in range(fields.number())]
    fields.check(len(data) == value.quantization.size_bytes, "vector length")
    fields.check(len(numbers) >= _LEAST_NUMBERS and numbers[1] >> 24 <= _NEWEST_FORMAT, "element format")
    fields.check(name not in value.vectors, "repetition of an element")
    norm, peak = float32.unpack(numbers[-1].to_bytes(8, "little"))
    value.put(name, value.quantization.vector(data, norm, peak))
    value.set_attributes(name, attributes)
    return numbers[0]
