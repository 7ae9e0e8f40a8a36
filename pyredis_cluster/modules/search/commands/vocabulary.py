"""Commands for synonyms, dictionaries and the spell check."""

from __future__ import annotations

import heapq
from collections import Counter
from typing import Any, Final

from sortedcontainers import SortedSet

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import WRITE
from pyredis_cluster.modules.search.arguments import Arguments
from pyredis_cluster.modules.search.commands.declaring import (
    CHANGES,
    catalog_of,
    changed,
    index_of,
    on_shards,
)
from pyredis_cluster.modules.search.query import nodes
from pyredis_cluster.modules.search.query.matching import Matching
from pyredis_cluster.modules.search.requests.options import Query
from pyredis_cluster.modules.search.requests.replies import named, status
from pyredis_cluster.modules.search.text.similarity import similar_words
from pyredis_cluster.modules.search.text.words import lower
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply, SetReply

_DISTANCES: Final = (b"1", b"2", b"3", b"4")


@on_shards(
    "FT.SYNUPDATE",
    -4,
    flags=CHANGES,
    syntax="index group [SKIPINITIALSCAN] term [term ...]",
    summary="Adds synonyms to a group.",
)
def update_synonyms(call: Call, argv: list[bytes]) -> None:
    """FT.SYNUPDATE index group [SKIPINITIALSCAN] term [term ...]"""
    index, scans = index_of(call, argv[1]), argv[3].upper() != b"SKIPINITIALSCAN"
    for term in argv[3 if scans else 4 :]:
        groups = index.definition.synonyms.setdefault(lower(term, all_letters=index.settings.is_redis_8), [])
        groups += [] if argv[2] in groups else [argv[2]]
    if scans:
        index.scan()
    changed(call, *argv)


@on_shards("FT.SYNDUMP", 2, syntax="index", summary="Lists the synonyms of an index.")
def dump_synonyms(call: Call, argv: list[bytes]) -> dict[bytes, list[bytes]]:
    """FT.SYNDUMP index

    A map from each term to its groups.
    """
    return index_of(call, argv[1]).definition.synonyms


@on_shards(
    "FT.DICTADD",
    -3,
    flags=CHANGES,
    syntax="dictionary term [term ...]",
    summary="Adds terms to a dictionary.",
)
@on_shards(
    "FT.DICTDEL",
    -3,
    flags=WRITE,
    syntax="dictionary term [term ...]",
    summary="Removes terms from a dictionary.",
)
def change_dictionary(call: Call, argv: list[bytes]) -> int:
    """FT.DICTADD dictionary term [term ...], FT.DICTDEL dictionary term [term ...]

    The number of terms that were added or removed.
    """
    dictionaries = catalog_of(call).dictionaries
    words = dictionaries.pop(argv[1], SortedSet())
    before = len(words)
    (words.update if argv[0] == b"FT.DICTADD" else words.difference_update)(argv[2:])
    if words:
        dictionaries[argv[1]] = words
    changed(call, *argv)
    return abs(len(words) - before)


@on_shards(
    "FT.DICTDUMP",
    2,
    lambda call, argv, parts: SetReply(parts[0]),
    syntax="dictionary",
    summary="Lists the terms of a dictionary.",
)
def dump_dictionary(call: Call, argv: list[bytes]) -> list[bytes]:
    """FT.DICTDUMP dictionary

    A set of the terms.
    """
    catalog = catalog_of(call)
    if argv[1] not in catalog.dictionaries and not catalog.settings.is_redis_8:
        raise CommandError("could not open dict key")
    return list(catalog.dictionaries.get(argv[1], ()))


def _merge_spelling(call: Call, argv: list[bytes], parts: list[Any]) -> Reply:
    documents = sum(count for count, _ in parts) or 1
    results = {}
    for term in parts[0][1]:
        if all(term in misspelled for _, misspelled in parts):
            counts: Counter[bytes] = Counter()
            for _, misspelled in parts:
                counts.update(misspelled[term])
            results[term] = [(count / documents, word) for word, count in counts.most_common()]
    if call.resp == 2:
        return [[status("TERM"), term, found] for term, found in results.items()]
    return named(
        {"results": {term: [{word: score} for score, word in found] for term, found in results.items()}}
    )


@on_shards(
    "FT.SPELLCHECK",
    -3,
    _merge_spelling,
    syntax="index query [DISTANCE distance] [TERMS <INCLUDE | EXCLUDE> dictionary] [DIALECT dialect]",
    summary="Suggests other spellings for the words of a query that no document has.",
)
def check_spelling(call: Call, argv: list[bytes]) -> tuple[int, dict[bytes, dict[bytes, int]]]:
    """FT.SPELLCHECK index query [DISTANCE distance] [TERMS INCLUDE | EXCLUDE dictionary ...] [option ...]

    For each unknown word, the similar ones with the share of the documents that have them.
    """
    index, rest = index_of(call, argv[1], b"Unknown Index name"), Arguments(argv[3:])
    query, distance = Query(argv[2], index.settings[b"DEFAULT_DIALECT"], {b"VERBATIM"}), 1
    terms: dict[bytes, dict[bytes, SortedSet]] = {b"INCLUDE": {}, b"EXCLUDE": {}}
    while rest:
        if rest.accept(b"DISTANCE"):
            if not (distance := int(rest.keyword(_DISTANCES) or 0)):
                raise CommandError("bad distance given, distance must be a natural number between 1 to 4")
        elif rest.accept(b"TERMS"):
            if not (use := rest.keyword(terms)):
                raise CommandError("bad format, exlude/include operation was not given")
            name = rest.take(b"TERMS")
            terms[use][name] = _dictionary(call, name)
        else:
            query.take_option(rest)
    misspelled = {}
    for node in query.tree(index).walk():
        if (
            isinstance(node, nodes.Term)
            and node.text not in index.terms.documents
            and not any(node.text in words for words in terms[b"EXCLUDE"].values())
        ):
            similar = similar_words(node.text, index.terms.documents, distance)
            found = {word: Matching(index).match(nodes.Term(word, scope=node.scope)) for word in similar}
            others = [similar_words(node.text, words, distance) for words in terms[b"INCLUDE"].values()]
            included = dict.fromkeys(heapq.merge(*others), 0)
            misspelled[node.text] = included | {
                word: each.size for word, each in found.items() if each.documents()
            }
    return len(index.documents), misspelled


def _dictionary(call: Call, name: bytes) -> SortedSet:
    if name not in catalog_of(call).dictionaries:
        raise CommandError(b"Dict does not exist: " + name)
    return catalog_of(call).dictionaries[name]
