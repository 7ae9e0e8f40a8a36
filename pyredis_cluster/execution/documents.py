"""How one module reads the documents of another, such as JSON values, without importing it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeAlias

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.types.value import Value

Node: TypeAlias = "dict[str, Node] | list[Node] | str | int | float | bool | None"
"""A part of a document. Readers must not change it."""


class DocumentPath(Protocol):
    """A parsed path."""

    @property
    def is_single(self) -> bool:
        """Whether the path selects at most one node in any document."""

    def select(self, root: Node) -> list[Node]:
        """The nodes that the path selects."""


class Documents(Protocol):
    """What a module with documents offers to other modules."""

    def holds(self, value: Value) -> bool:
        """Whether the value of a key is a document."""

    def root_of(self, value: Value) -> Node:
        """The content of a document."""

    def path(self, text: bytes) -> DocumentPath:
        """Parse a path. Raises ValueError."""

    def text_of(self, node: Node) -> bytes:
        """A node as compact text."""
