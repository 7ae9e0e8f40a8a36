"""Parses a query. The two dialects bind their operators differently:

    dialect 1                                   dialect 2 and later
    query  = union+                             query  = row ("|" row)*
    union  = unary ("|" unary)*                 row    = unary+
    unary  = ("-" | "~") query                  unary  = ("-" | "~") unary
           | @fields ":" union | word+ | …             | @fields ":" unary | word | …

So in dialect 1, `-a b` negates both words and `@f:a b` searches both in `f`. A stop word is parsed as None.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from pyredis_cluster.modules.search.query import nodes
from pyredis_cluster.modules.search.query.conditions import COMPARISONS, Conditions, Context
from pyredis_cluster.modules.search.query.nodes import Node
from pyredis_cluster.modules.search.query.tokens import Token, Tokens
from pyredis_cluster.modules.search.schema.definition import Kind
from pyredis_cluster.modules.search.text.words import located_words, lower, unescaped
from pyredis_cluster.protocol.errors import CommandError

MAX_DEPTH: Final = 80
_MOST_EDITS: Final = 3
_ENDS: Final = ("end", ")", "|", "=>", "]", "}")
_CLINGING: Final = ("pattern", "wildcard", "%", "number", "parameter")
_KINDS: Final[dict[type[Node], Kind]] = {
    nodes.Tag: Kind.TAG,
    nodes.Range: Kind.NUMERIC,
    nodes.Circle: Kind.GEO,
    nodes.Relation: Kind.GEOSHAPE,
    nodes.Similar: Kind.VECTOR,
}


def parse_query(query: bytes, context: Context) -> Node:
    """The tree of a query. Raises CommandError."""
    return _Parser(query, context).whole() or nodes.Nothing()


def narrow(node: Node, names: Iterable[bytes]) -> None:
    """Let `node` search no other text fields than these."""
    scope = frozenset(names)
    for each in node.walk():
        each.scope = scope if each.scope is None else each.scope & scope


def _joined(kind: type[Node], parts: list[Node | None]) -> Node | None:
    """An intersection or union. A first part of the same kind gets the others, and keeps its attributes."""
    children = list(filter(None, parts))
    if len(children) < 2:
        return children[0] if children else None
    first = children[0]
    if type(first) is not kind or first.scope is not None or getattr(first, "is_exact", False):
        return kind(children=children)
    first.children += children[1:]
    return first


class _Parser:
    def __init__(self, query: bytes, context: Context) -> None:
        self._tokens = Tokens(query, context.dialect)
        self._context = context
        self._conditions = Conditions(self._tokens, context)
        self._is_first_dialect = context.dialect == 1
        self._words = ("word", "number") if self._is_first_dialect else ("word", "number", "parameter")
        self._depth = 0
        self._is_in_field = False

    def whole(self) -> Node | None:
        tokens = self._tokens
        if tokens.peek().kind == "end":
            return None
        node = nodes.Everything() if self._accept_star() else self._first_or_all()
        if not self._is_first_dialect and tokens.accept("=>"):
            tokens.expect("[")
            start = tokens.peek(2)
            node = self._conditions.nearest(None if isinstance(node, nodes.Everything) else node)
            node = self._with_attributes(self._checked(node, start))
        tokens.expect("end")
        return node

    def _accept_star(self) -> bool:
        """Take `*`, which later dialects allow in brackets."""
        tokens, depth = self._tokens, 0
        while not self._is_first_dialect and depth < MAX_DEPTH and tokens.peek(depth).kind == "(":
            depth += 1
        if tokens.peek(depth).kind != "*":
            return False
        for kind in ("(" * depth) + "*" + (")" * depth):
            tokens.expect(kind)
        return True

    def _first_or_all(self) -> Node | None:
        """The whole query, or its first operand if KNN follows that. KNN may follow nothing else."""
        if self._is_first_dialect:
            return self._query()
        first = [self._unary()]
        if self._tokens.peek().kind == "=>":
            return first[0]
        node = self._list(lambda: self._row(lambda: first.pop() if first else self._unary()))
        if self._tokens.peek().kind == "=>":
            raise self._tokens.syntax_error()
        return node

    def _query(self) -> Node | None:
        if self._is_first_dialect:
            return self._row(lambda: self._list(self._unary))
        return self._list(lambda: self._row(self._unary))

    def _row(self, part: Callable[[], Node | None]) -> Node | None:
        parts = [part()]
        while self._tokens.peek().kind not in _ENDS:
            parts.append(part())
        return _joined(nodes.Intersection, parts)

    def _list(self, part: Callable[[], Node | None]) -> Node | None:
        parts = [part()]
        while self._tokens.accept("|"):
            parts.append(part())
        return _joined(nodes.Union, parts)

    def _unary(self) -> Node | None:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise CommandError(
                f"Parser stack overflow: the query is nested more than {MAX_DEPTH} levels deep"
            )
        node: Node | None
        if sign := self._tokens.accept("-", "~"):
            operand = self._query() if self._is_first_dialect else self._operand()
            node = operand and (nodes.Negation if sign.kind == "-" else nodes.Bonus)(children=[operand])
        else:
            node = self._with_attributes(self._primary())
        self._depth -= 1
        return node

    def _operand(self) -> Node | None:
        """What `-`, `~` and `@field:` apply to from dialect 2 on: `-a b*` negates both, `-a b` only `a`."""
        parts = [self._unary()]
        while self._tokens.peek().kind in _CLINGING:
            parts.append(self._unary())
        return _joined(nodes.Intersection, parts)

    def _with_attributes(self, node: Node | None) -> Node | None:
        tokens = self._tokens
        while tokens.peek().kind == "=>" and tokens.peek(1).kind == "{":
            tokens.expect("=>")
            tokens.expect("{")
            self._conditions.attributes(node or nodes.Nothing())
        return node

    def _primary(self) -> Node | None:
        tokens = self._tokens
        if tokens.accept("("):
            node = self._query()
            tokens.expect(")")
            return node
        if not self._is_in_field and (token := tokens.accept("field")):
            return self._of_fields(token)
        if token := tokens.accept("pattern", "wildcard"):
            node = self._conditions.pattern(token)
            node.text = lower(
                node.text if node.kind == "WILDCARD" else unescaped(node.text), all_letters=True
            )
            return node
        if tokens.peek().kind == "%":
            return self._fuzzy()
        if tokens.peek().text.startswith(b'"') or tokens.peek().text == b"''":
            return self._phrase()
        if not self._is_first_dialect and tokens.peek(1).kind == "(" and tokens.accept_word(b"ISMISSING"):
            return self._missing()
        words = [self._term(tokens.expect(*self._words))]
        while self._is_first_dialect and (token := tokens.accept(*self._words)):
            words.append(self._term(token))
        return _joined(nodes.Intersection, words)

    def _lower(self, text: bytes) -> bytes:
        return lower(text, all_letters=self._context.is_redis_8)

    def _term(self, token: Token) -> Node | None:
        text = self._lower(unescaped(self._conditions.value_of(token.text)))
        if token.kind == "word" and text in self._context.stop_words:
            return None
        return nodes.Term(text, is_number=token.kind == "number")

    def _fuzzy(self) -> Node:
        tokens, distance = self._tokens, 0
        while distance < _MOST_EDITS and tokens.accept("%"):
            distance += 1
        text = self._lower(unescaped(self._conditions.value_of(tokens.expect(*self._words).text)))
        for _ in range(distance):
            tokens.expect("%")
        return nodes.Pattern("FUZZY", text, distance)

    def _phrase(self) -> Node:
        tokens = self._tokens
        if token := tokens.accept("string"):
            text = token.text[1:-1]
            words = [word for word, _, _ in located_words(text, all_letters=self._context.is_redis_8)]
            if text.startswith(b"$") and text[1:] in self._context.parameters:
                words = [self._lower(self._conditions.value_of(text))]
            return (
                nodes.Intersection(True, children=list(map(nodes.Term, words))) if words else nodes.Term(b"")
            )
        tokens.expect('"')
        terms: list[Node] = []
        while not terms or not tokens.accept('"'):
            if not self._is_first_dialect or tokens.peek().text.lower() in self._context.stop_words:
                raise tokens.syntax_error()
            terms.append(nodes.Term(self._lower(unescaped(tokens.expect(*self._words).text))))
        return terms[0] if len(terms) == 1 else nodes.Intersection(True, children=terms)

    def _missing(self) -> Node:
        self._tokens.expect("(")
        token = self._tokens.expect("field")
        self._tokens.expect(")")
        name = unescaped(token.text[1:])
        field = self._context.definition.fields.get(name)
        if field is None:
            raise CommandError(b"Field not found at offset %d near %b" % (token.offset, name))
        if b"INDEXMISSING" not in field.flags:
            raise CommandError(b"'ismissing' requires field '%b' to be defined with 'INDEXMISSING'" % name)
        return nodes.Missing(name)

    def _of_fields(self, first: Token) -> Node | None:
        tokens, names = self._tokens, [unescaped(first.text[1:])]
        if sign := tokens.accept(*COMPARISONS):
            self._check_field(names[0], Kind.NUMERIC, first)
            return self._conditions.comparison(names[0], sign.kind)
        while tokens.accept("|"):
            names.append(unescaped(tokens.expect("word", "number").text))
        tokens.expect(":")
        if len(names) == 1 and tokens.accept("{"):
            return self._checked(self._conditions.tags(names[0]), first)
        if len(names) == 1 and tokens.accept("["):
            return self._checked(self._conditions.bracketed(names[0]), first)
        self._is_in_field = not self._is_first_dialect
        node = self._list(self._unary) if self._is_first_dialect else self._operand()
        self._is_in_field = False
        for name in names:
            self._check_field(name, Kind.TEXT, first)
        if node is not None:
            narrow(node, names)
        return node

    def _checked(self, node: Node, token: Token) -> Node:
        assert isinstance(node, nodes.OfField)
        self._check_field(node.name, _KINDS[type(node)], token)
        return node

    def _check_field(self, name: bytes, kind: Kind, token: Token) -> None:
        """Redis 8 refuses an unknown field or one of another type. Before that, it finds nothing."""
        if self._is_first_dialect or not self._context.is_redis_8:
            return
        field = self._context.definition.fields.get(name)
        if field is None or field.kind is not kind:
            reason = b"Expected a %b field" % kind.name.encode() if field else b"Unknown field"
            raise CommandError(b"%b at offset %d near %b" % (reason, token.offset, name))
