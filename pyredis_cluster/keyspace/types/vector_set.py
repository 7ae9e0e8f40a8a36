"""The vector set: named vectors with optional JSON attributes, searched by similarity."""

from __future__ import annotations

import copy
import heapq
import math
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final, Self

from sortedcontainers import SortedList

from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.keyspace.vectors import float32
from pyredis_cluster.keyspace.vectors.graph import Layer, build_layers
from pyredis_cluster.keyspace.vectors.projection import Projection
from pyredis_cluster.keyspace.vectors.quantization import Quantization, Vector

MAX_LINKS_RANGE: Final = range(4, 4097)
"""The allowed values for the option M of VADD, the maximum number of links per element."""

# These sizes are chosen so that memory estimates come close to MEMORY USAGE of Redis 8.6.
_SET_BYTES: Final = 1800
_ELEMENT_BYTES: Final = 390
_BYTES_PER_MAX_LINK: Final = 19


class VectorSet(Value):
    """A vector set. `uid` is its unique id within the server, and `max_links` is the option M of VADD."""

    __slots__ = (
        "_layers",
        "attributes",
        "insertions",
        "max_links",
        "names",
        "projection",
        "quantization",
        "uid",
        "vectors",
    )

    type_name = b"vectorset"
    is_vector_set = True

    def __init__(
        self, uid: int, quantization: Quantization, max_links: int, projection: Projection | None
    ) -> None:
        self.uid = uid
        self.quantization = quantization
        self.max_links = max_links
        self.projection = projection
        self.vectors: dict[bytes, Vector] = {}
        self.attributes: dict[bytes, bytes] = {}
        self.names = SortedList()
        self.insertions = 0
        """How often a vector was added or replaced."""
        self._layers: list[Layer] = []
        """The layers of the HNSW graph, with elements as indices into `names`.

        Built on demand, and cleared by each change.
        """

    def __len__(self) -> int:
        return len(self.vectors)

    def put(self, name: bytes, vector: Vector) -> bool:
        """Add an element or replace its vector. Returns whether it is new. O(log n)."""
        is_new = self.vectors.pop(name, None) is None
        if is_new:
            self.names.add(name)
        self.vectors[name] = vector
        self.insertions += 1
        self._layers = []
        return is_new

    def remove(self, name: bytes) -> None:
        """Remove an existing element. O(log n)."""
        del self.vectors[name]
        self.attributes.pop(name, None)
        self.names.remove(name)
        self._layers = []

    def set_attributes(self, name: bytes, attributes: bytes) -> None:
        """Set the attributes of an existing element, or remove them if the text is empty."""
        if attributes:
            self.attributes[name] = attributes
        else:
            self.attributes.pop(name, None)

    def nearest(
        self, query: Sequence[float], count: int, accepts: Callable[[bytes], bool] | None
    ) -> list[tuple[bytes, float]]:
        """The names and distances of the `count` elements nearest to `query`. O(n * dimension).

        In a tie, the older element comes first. If `accepts` is given, it filters the elements by their JSON
        attributes, and elements without attributes are skipped.
        """
        distance, attributes = (
            self.quantization.distance_from(self.quantization.encode(query)),
            self.attributes,
        )
        found = [
            (name, distance(vector))
            for name, vector in self.vectors.items()
            if accepts is None or (name in attributes and accepts(attributes[name]))
        ]
        return heapq.nsmallest(count, found, key=lambda each: math.inf if math.isnan(each[1]) else each[1])

    def build_graph(self) -> Iterator[None]:
        """Build the HNSW graph that links similar vectors, unless it is up to date.

        Yields after each small step. The set must not change until the last one.
        """
        if not self._layers:
            vectors = (self.quantization.decode(self.vectors[name]) for name in self.names)
            self._layers = yield from build_layers(vectors, self.max_links)

    def links(self, position: int) -> list[list[int]]:
        """The neighbours of an element in each of its layers, from the lowest, as positions in `names`."""
        for _ in self.build_graph():
            pass
        return [layer[position] for layer in self._layers if position in layer]

    def digest_parts(self) -> Iterator[list[bytes]]:
        """Yield the data that DEBUG DIGEST hashes: the set's size and dimension, then a list per element.

        The order of the lists does not affect the digest.
        """
        yield [b"%d" % len(self), b"%d" % self.quantization.dimension]
        for name, vector in self.vectors.items():
            attributes = self.attributes.get(name)
            yield [vector.data, name] if attributes is None else [vector.data, name, attributes]

    def encoding(self) -> bytes:
        return b"raw"

    def copy(self) -> Self:
        made = copy.copy(self)
        made.vectors = self.vectors.copy()
        made.attributes = self.attributes.copy()
        made.names = self.names.copy()
        return made

    def memory_bytes(self, samples: int = 5) -> int:
        sampled = list(islice(self.vectors, samples or None))
        texts = sum(len(name) + len(self.attributes.get(name, b"")) for name in sampled) // max(
            len(sampled), 1
        )
        element = _ELEMENT_BYTES + _BYTES_PER_MAX_LINK * self.max_links + self.quantization.size_bytes + texts
        matrix = float32.SIZE * len(self.projection.matrix) if self.projection is not None else 0
        return _SET_BYTES + matrix + len(self) * element
