"""The text of FT.EXPLAIN: the tree of a query, with a line for each node."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.modules.search.query import nodes
from pyredis_cluster.modules.search.query.nodes import Node
from pyredis_cluster.modules.search.schema.definition import Definition, Kind

_PATTERNS: Final = {"PREFIX": b"%b*", "SUFFIX": b"*%b", "INFIX": b"*%b*"}


def explained(node: Node, definition: Definition) -> list[bytes]:
    """The lines for a node and those below it."""
    inner = [b"  " + line for child in node.children for line in explained(child, definition)]
    match node:
        case nodes.Similar() if inner:
            lines = [b"VECTOR {", *inner, b"} => {%b}" % _similarity(node)]
        case _ if inner:
            lines = [_opening(node), *inner, b"}"]
        case _:
            lines = [_leaf(node)]
    if node.scope is not None and (isinstance(node, nodes.Tag) or not isinstance(node, nodes.OfField)):
        names = [each.name for each in definition.fields_of(Kind.TEXT) if each.name in node.scope]
        lines[0] = b"@%b:%b" % (b"|".join(names) or b"NULL", lines[0])
    lines[-1] += _attributes(node)
    return lines


def _opening(node: Node) -> bytes:
    match node:
        case nodes.Intersection(is_exact):
            return b"EXACT {" if is_exact else b"INTERSECT {"
        case nodes.Tag(name):
            return b"TAG:@%b {" % name
        case nodes.Union():
            return b"UNION {"
    return b"NOT{" if isinstance(node, nodes.Negation) else b"OPTIONAL{"


def _leaf(node: Node) -> bytes:
    match node:
        case nodes.Term(text, is_derived):
            return (text or b'""') + b"(expanded)" * is_derived
        case nodes.Pattern(kind, text):
            return b"%b{%b}" % (kind.encode(), _PATTERNS.get(kind, b"%b") % text)
        case nodes.Range(name, low, high, excludes_low, excludes_high):
            signs = [b"<" if excludes else b"<=" for excludes in (excludes_low, excludes_high)]
            return b"NUMERIC {%f %b @%b %b %f}" % (low, signs[0], name, signs[1], high)
        case nodes.Circle(name, longitude, latitude, radius, unit):
            return b"GEO %b:{%f,%f --> %f %b}" % (name, longitude, latitude, radius, unit)
        case nodes.Relation(_, relation, shape):
            return b"GEOSHAPE{%b %b}" % (relation, shape)
        case nodes.Missing(name):
            return b"ISMISSING{%b}" % name
        case nodes.Similar():
            return b"VECTOR {%b}" % _similarity(node)
    return b"<WILDCARD>" if isinstance(node, nodes.Everything) else b"<empty>"


def _similarity(node: nodes.Similar) -> bytes:
    if node.count is None:
        text = b"Vectors that are within %g distance radius from" % node.radius
    else:
        text = b"K=%d nearest vectors to" % node.count
    parts = [b"%b `$%b` in vector index associated with field @%b" % (text, node.parameter, node.name)]
    parts += [b"%b = %b" % pair for pair in node.options.items()]
    return b", ".join(parts + [b"yields distance as `%b`" % node.yielded_name] * bool(node.yielded_name))


def _attributes(node: Node) -> bytes:
    if isinstance(node, nodes.Term):
        return b" => {$weight: %g;}" % node.weight if node.weight != 1 else b""
    parts = [b" $weight: %g;" % node.weight] if node.weight != 1 else []
    parts += [b" $slop: %d;" % node.slop] if node.slop is not None else []
    if node.in_order or node.slop is not None:
        parts.append(b" $inorder: true;" if node.in_order else b" $inorder: false;")
    return b" => {%b }" % b"".join(parts) if parts else b""
