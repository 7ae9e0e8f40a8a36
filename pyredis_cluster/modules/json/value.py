"""The value of a key that holds a JSON document."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, Self, cast

from pyredis_cluster.execution.documents import Node
from pyredis_cluster.keyspace.types.module_value import Field, Fields, ModuleValue
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.modules.json.nodes import copied
from pyredis_cluster.modules.json.path_parser import parse_path
from pyredis_cluster.modules.json.paths import Location
from pyredis_cluster.modules.json.text import compact, parse

_TEXT_VERSIONS: Final = (2, 3)
"""The versions of the RDB layout that hold the document as text. JSON 1 stored a tree."""
_STATIC_INTEGERS: Final = range(-128, 384)
_SHORT_INTEGERS: Final = range(-(1 << 23), 1 << 23)


class Document(ModuleValue):
    """A tree of nodes. No node is in it twice, or in another document."""

    __slots__ = ("root",)

    type_name = b"ReJSON-RL"
    rdb_name = "ReJSON-RL"
    rdb_version = 3

    def __init__(self, root: Node) -> None:
        self.root = root

    @classmethod
    def load(cls, fields: Fields) -> Self:
        """Make a document of RDB data. Raises ValueError."""
        if fields.version not in _TEXT_VERSIONS:
            raise ValueError(f"version {fields.version} of JSON values is not supported")
        document = cls(parse(fields.string(), allows_rest=True))
        if fields.version == 2 and fields.number():  # The name and the key of a long-gone kind of index.
            fields.string()
            fields.string()
        return document

    def at(self, location: Location) -> Any:
        """The node at `location`. Raises LookupError if it no longer exists."""
        node: Any = self.root
        for key in location:
            if not isinstance(node, dict if isinstance(key, str) else list):
                raise LookupError(key)
            node = cast("Any", node)[key]
        return node

    def put(self, location: Location, node: Node) -> None:
        """Replace the node at `location`, or add it to an object. Otherwise raises LookupError."""
        if not location:
            self.root = node
        elif isinstance(parent := self.at(location[:-1]), dict if isinstance(location[-1], str) else list):
            cast("Any", parent)[location[-1]] = node
        else:
            raise LookupError(location)

    def has(self, location: Location) -> bool:
        """Whether a node is at `location`."""
        try:
            self.at(location)
        except LookupError:
            return False
        return True

    def copy(self) -> Self:
        return type(self)(copied(self.root))

    def __len__(self) -> int:
        return 1

    def memory_bytes(self, samples: int = 5) -> int:
        return size_of(self.root)

    def rdb_fields(self) -> Iterator[Sequence[Field]]:
        yield [compact(self.root)]

    def aof_commands(self, key: bytes) -> list[list[bytes]]:
        return [[b"JSON.SET", key, b"$", compact(self.root)]]


def size_of(node: Node) -> int:
    """The bytes that the real module needs for a node that it has just parsed. O(n)."""
    if isinstance(node, str):
        return 8 + len(node.encode())
    if isinstance(node, float):
        return 24
    if isinstance(node, int):
        return 8 if node in _STATIC_INTEGERS else 12 if node in _SHORT_INTEGERS else 24
    if not node:
        return 8
    capacity = max(4, 1 << (len(node) - 1).bit_length())
    if isinstance(node, list):
        return 24 + 8 * capacity + sum(map(size_of, node))
    return 24 + 24 * capacity + sum(len(name.encode()) + size_of(each) for name, each in node.items())


class Reader:
    """Gives other modules access to documents: see `Documents`."""

    path = staticmethod(parse_path)
    text_of = staticmethod(compact)

    def holds(self, value: Value) -> bool:
        return type(value) is Document

    def root_of(self, value: Value) -> Node:
        return cast("Document", value).root
