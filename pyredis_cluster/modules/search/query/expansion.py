"""Adds the stems, sounds and synonyms of a query's words to its tree."""

from __future__ import annotations

from dataclasses import replace

from pyredis_cluster.modules.search.query import nodes
from pyredis_cluster.modules.search.query.nodes import Node
from pyredis_cluster.modules.search.schema.definition import Definition
from pyredis_cluster.modules.search.text.words import STEM, SYNONYM, sound_of, stem_of
from pyredis_cluster.protocol.errors import CommandError

DEFAULT = b"DEFAULT"


def expanded(node: Node, definition: Definition, language: str, expander: bytes) -> Node:
    """The tree in which each word is a union of its forms. Raises CommandError.

    `expander` is DEFAULT for all forms, or SYNONYM, PHONETIC or SBSTEM for one kind. Any other adds none.
    As in the real module, words stay as they are in quotes, after `-` and `~`, and in the filter of KNN.
    """
    if isinstance(node, nodes.Union) or (isinstance(node, nodes.Intersection) and not node.is_exact):
        return replace(
            node, children=[expanded(child, definition, language, expander) for child in node.children]
        )
    if not isinstance(node, nodes.Term) or node.is_number or not node.text:
        return node
    forms: list[bytes] = []
    if expander in (DEFAULT, b"SYNONYM"):
        forms += [SYNONYM + group for group in definition.synonyms.get(node.text, ())]
    if (
        expander in (DEFAULT, b"PHONETIC")
        and _is_phonetic(node, definition)
        and (sound := sound_of(node.text))
    ):
        forms.append(sound)
    if expander in (DEFAULT, b"SBSTEM"):
        stem = stem_of(node.text, language)
        forms += [STEM + stem, stem] if stem != node.text else [STEM + stem]
    derived = [nodes.Term(form, is_derived=True, scope=node.scope) for form in forms]
    return nodes.Union(children=[node, *derived], scope=node.scope) if derived else node


def _is_phonetic(term: nodes.Term, definition: Definition) -> bool:
    fields = [each for name, each in definition.fields.items() if term.scope is None or name in term.scope]
    has_sounds = any(b"PHONETIC" in each.flags for each in fields)
    if term.is_phonetic is not None and not has_sounds:
        raise CommandError("field does not support phonetics")
    return has_sounds and term.is_phonetic is not False
