"""Reads the fields of found documents for a reply or for the steps of an aggregation."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple, cast

from pyredis_cluster.execution.documents import Node
from pyredis_cluster.modules.search.index.contents import Content, HashContent
from pyredis_cluster.modules.search.index.index import Document
from pyredis_cluster.modules.search.pipeline.values import (
    Row,
    Several,
    Value,
    number_of,
    plain,
    value_of_node,
)
from pyredis_cluster.modules.search.requests.options import Found, Query
from pyredis_cluster.modules.search.schema.definition import Kind
from pyredis_cluster.protocol.errors import CommandError

KEY: Final = b"__key"
_WHOLE_DOCUMENT: Final = b"$"
FIRST_WITH_ARRAYS: Final = 3
"""From this dialect on, a JSON path yields all that it selects, not only the first."""


class Wanted(NamedTuple):
    """A field of the schema, a hash field or a JSON path, and its name in the result."""

    source: bytes
    name: bytes


def wanted_in(words: Sequence[bytes], option: str) -> list[Wanted]:
    """The fields after RETURN or LOAD, each with or without AS and a name. Raises CommandError."""
    wanted, rest = [], list(reversed(words))
    while rest:
        source = name = rest.pop().removeprefix(b"@") if option == "LOAD" else rest.pop()
        if rest and rest[-1].upper() == b"AS":
            if len(rest) < 2:
                raise CommandError(f"{option} path AS name - must be accompanied with NAME")
            _, name = rest.pop(), rest.pop()
        wanted.append(Wanted(source, name))
    return wanted


class Loader:
    """Makes rows of the documents that a query has found."""

    def __init__(self, found: Found, query: Query) -> None:
        self._index = found.index
        self._fields = found.index.definition.fields
        self._distances = found.distances
        self.has_arrays = found.index.definition.is_json and query.dialect >= FIRST_WITH_ARRAYS
        self._expands = query.expands

    def distances(self, number: int) -> Row:
        """The distances that the query yields for a document."""
        return {name: each[number] for name, each in self._distances.items() if number in each}

    def whole(self, number: int) -> Row:
        """All fields of a hash except its payload, or the whole JSON document as `$`."""
        content = self._index.content(self._index.documents[number].key)
        if not isinstance(content, HashContent):
            return self.chosen(number, [Wanted(_WHOLE_DOCUMENT, _WHOLE_DOCUMENT)])
        row: Row = dict(content.fields)
        if (payload := self._index.definition.texts.get(b"PAYLOAD_FIELD")) is not None:
            row.pop(payload, None)
        return row

    def chosen(self, number: int, wanted: Iterable[Wanted]) -> Row:
        """Those of the wanted fields that a document has."""
        document = self._index.documents[number]
        content = self._index.content(document.key)
        row: Row = {}
        for source, name in wanted:
            if source == KEY:
                row[name] = document.key
            elif source in self._distances:
                row |= {name: self._distances[source][number]} if number in self._distances[source] else {}
            elif self._is_kept_as_it_is(source, document):
                row[name] = document.sortables[source]
            elif content is not None and self._is_shown(source, found := self._select(content, source)):
                row[name] = self._value(source, found)
        return row

    def sort_key(self, number: int, name: bytes) -> Row:
        """The value by which a document is sorted, as `name`; empty if it has none."""
        if name not in self._distances and b"SORTABLE" in self._fields[name].flags:
            sortables = self._index.documents[number].sortables
            return {name: sortables[name]} if name in sortables else {}
        return self.chosen(number, [Wanted(name, name)])

    def sort_field(self, number: int, name: bytes | None) -> Row:
        """The field by which the documents are sorted, which a reply without RETURN has first."""
        if name is None or self.has_arrays:
            return self.chosen(number, [Wanted(name, name)] if name else ())
        return {key: plain(value) for key, value in self.sort_key(number, name).items()}

    def _is_shown(self, name: bytes, found: Sequence[bytes | Node]) -> bool:
        """From dialect 3 on, an empty array counts as missing, and so does null in a SORTABLE field."""
        if not found or not self.has_arrays:
            return bool(found)
        is_sortable = name in self._fields and b"SORTABLE" in self._fields[name].flags
        return found[0] != [] and not (is_sortable and found == [None])

    def _is_kept_as_it_is(self, name: bytes, document: Document) -> bool:
        """Whether the index has the value of a field unchanged, so that the key is not read."""
        if name not in document.sortables or b"UNF" not in self._fields[name].flags:
            return False
        return not isinstance(document.sortables[name], Several)

    def _select(self, content: Content, source: bytes) -> Sequence[bytes | Node]:
        field = self._fields.get(source)
        if field is None and self._index.definition.is_json and not source.startswith(b"$"):
            return ()
        return content.select(field.path if field else source)

    def _value(self, source: bytes, found: Sequence[bytes | Node]) -> Value:
        reader = self._index.reader
        first = value_of_node(found[0], reader)
        if self.has_arrays and reader is not None:
            nodes = cast("list[Node]", list(found))
            inner = value_of_node(found[0][0], reader) if found[0] and isinstance(found[0], list) else first
            return Several(inner, nodes if self._expands else reader.text_of(nodes))
        field = self._fields.get(source)
        is_number = field is not None and field.kind is Kind.NUMERIC and isinstance(found[0], bytes)
        return number if is_number and (number := number_of(first)) is not None else first
