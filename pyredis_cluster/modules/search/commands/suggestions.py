"""Commands for keys with suggestions for completion."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.config.events import NOTIFY_MODULE
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import READONLY, WRITE
from pyredis_cluster.execution.declarations.keyspec import ACCESS, RO, RW, UPDATE, KeyRange
from pyredis_cluster.modules.search.arguments import Arguments
from pyredis_cluster.modules.search.commands.declaring import CHANGES, commands
from pyredis_cluster.modules.search.suggestions import Suggestion, Suggestions
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import floating
from pyredis_cluster.protocol.reply import Reply

_READ: Final = KeyRange(1, flags=RO | ACCESS)
_WRITTEN: Final = KeyRange(1, flags=RW | ACCESS | UPDATE)
_USUAL_COUNT: Final = 5


@commands.command(
    "FT.SUGADD",
    arity=-4,
    flags=CHANGES,
    keys=_WRITTEN,
    syntax="key string score [INCR] [PAYLOAD payload]",
    summary="Adds a suggestion.",
)
def add(call: Call, argv: list[bytes]) -> Reply:
    """FT.SUGADD key string score [INCR] [PAYLOAD payload]

    The number of suggestions.
    """
    _, key, text, *_ = argv
    rest, increments, payload = Arguments(argv[4:]), False, b""
    while rest:
        if rest.accept(b"INCR"):
            increments = True
        elif rest.accept(b"PAYLOAD"):
            payload = rest.take(b"PAYLOAD")
        else:
            raise CommandError(b"Unknown argument `%b`" % rest.peek())
    score = floating(argv[3], "ERR invalid score")
    suggestions = call.db.write(key, Suggestions)
    if not text:
        return len(suggestions or ())
    if suggestions is None:
        call.db.add(key, suggestions := Suggestions())
    before = suggestions.get(text) or Suggestion(text, 0, b"")
    suggestions.put(text, score + before.score if increments else score, payload or before.payload)
    call.db.changed(key, NOTIFY_MODULE, b"ft.sugadd")
    return len(suggestions)


@commands.command(
    "FT.SUGDEL", arity=3, flags=WRITE, keys=_WRITTEN, syntax="key string", summary="Removes a suggestion."
)
def delete(call: Call, argv: list[bytes]) -> Reply:
    """FT.SUGDEL key string

    1 if it existed, otherwise 0.
    """
    suggestions = call.db.write(argv[1], Suggestions)
    if suggestions is None or not suggestions.delete(argv[2]):
        return 0
    call.db.changed(argv[1], NOTIFY_MODULE, b"ft.sugdel")
    call.db.delete_if_empty(argv[1], suggestions)
    return 1


@commands.command(
    "FT.SUGLEN", arity=2, flags=READONLY, keys=_READ, syntax="key", summary="Counts the suggestions."
)
def length(call: Call, argv: list[bytes]) -> Reply:
    """FT.SUGLEN key"""
    return len(call.db.read(argv[1], Suggestions) or ())


@commands.command(
    "FT.SUGGET",
    arity=-3,
    flags=READONLY,
    keys=_READ,
    syntax="key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max]",
    summary="Returns the best completions of a prefix.",
)
def get(call: Call, argv: list[bytes]) -> Reply:
    """FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max]

    An array of the suggestions, each followed by its score and payload if these are asked for.
    """
    rest, flags, count = Arguments(argv[3:]), set(), _USUAL_COUNT
    while rest:
        if rest.accept(b"MAX"):
            count = rest.integer(b"MAX", 1)
        elif flag := rest.keyword((b"FUZZY", b"WITHSCORES", b"WITHPAYLOADS")):
            flags.add(flag)
        else:
            raise CommandError(b"Unrecognized argument: " + rest.peek())
    suggestions = call.db.read(argv[1], Suggestions)
    if suggestions is None:
        return [] if call.server.version >= (8, 0) else None
    reply: list[Reply] = []
    for text, score, payload in suggestions.best(argv[2], count, is_fuzzy=b"FUZZY" in flags):
        reply += [text, *[score] * (b"WITHSCORES" in flags), *[payload or None] * (b"WITHPAYLOADS" in flags)]
    return reply
