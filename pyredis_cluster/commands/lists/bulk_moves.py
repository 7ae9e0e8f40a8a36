"""LMOVEM and BLMOVEM, which move several elements between lists."""

from __future__ import annotations

from typing import NamedTuple

from pyredis_cluster.commands.arguments.timeouts import parse_seconds
from pyredis_cluster.commands.lists.ends import elements_removed, lists
from pyredis_cluster.commands.lists.moves import DESTINATION, SOURCE, is_left
from pyredis_cluster.config.events import NOTIFY_LIST
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import BLOCKING, DENYOOM, WRITE
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import INT64_MAX, integer_between
from pyredis_cluster.protocol.reply import NULL_ARRAY, Reply

_BAD_COUNT = "ERR count should be greater than 0"
_ENDS = "source destination wherefrom=<LEFT | RIGHT> whereto=<LEFT | RIGHT>"
_HOW_MANY = "how-many=[selector=<COUNT count | EXACTLY exactly:integer> ordering=<OBO | BULK>]"
_COMPLEXITY = "O(N) where N is the number of elements moved."


class _Move(NamedTuple):
    from_head: bool
    to_head: bool
    most: int = 1
    least: int = 1
    keeps_order: bool = False


def _parse(ends: list[bytes], how_many: list[bytes]) -> _Move:
    from_head, to_head = map(is_left, ends)
    if not how_many:
        return _Move(from_head, to_head)
    if len(how_many) != 3:
        raise CommandError(SYNTAX_ERROR)
    selector, number, ordering = (word.lower() for word in how_many)
    if selector not in (b"count", b"exactly") or ordering not in (b"obo", b"bulk"):
        raise CommandError(SYNTAX_ERROR)
    count = integer_between(number, 1, INT64_MAX, _BAD_COUNT)
    least = count if selector == b"exactly" else 1
    return _Move(from_head, to_head, count, least, keeps_order=ordering == b"bulk")


@lists.command(
    "LMOVEM",
    arity=-5,
    flags=WRITE | DENYOOM,
    keys=(SOURCE, DESTINATION),
    since="8.10.0",
    syntax=f"{_ENDS} {_HOW_MANY}",
    summary="Moves several elements from one end of a list to another list.",
    complexity=_COMPLEXITY,
)
def lmovem(call: Call, argv: list[bytes]) -> Reply:
    """LMOVEM source destination <LEFT | RIGHT> <LEFT | RIGHT> [<COUNT count | EXACTLY count> <OBO | BULK>]

    The moved elements in their new order; a null array if the source has too few. OBO pushes them one by one,
    and BULK keeps their order. Raises WRONG_TYPE.
    """
    moved = _move(call, argv[1], argv[2], _parse(argv[3:5], argv[5:]))
    return moved or NULL_ARRAY


@lists.command(
    "BLMOVEM",
    arity=-6,
    flags=WRITE | DENYOOM | BLOCKING,
    keys=(SOURCE, DESTINATION),
    since="8.10.0",
    syntax=f"{_ENDS} timeout {_HOW_MANY}",
    summary="Moves several elements from one end of a list to another list, waiting for them.",
    complexity=_COMPLEXITY,
)
def blmovem(call: Call, argv: list[bytes]) -> Reply:
    """BLMOVEM source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout
    [<COUNT count | EXACTLY count> <OBO | BULK>]

    Like LMOVEM, but the client waits until the source has enough elements.
    """
    move = _parse(argv[3:5], argv[6:])
    timeout_ms = parse_seconds(argv[5], call.now_ms)
    moved = _move(call, argv[1], argv[2], move)
    if moved:
        call.propagate(b"LMOVEM", *argv[1:5], *argv[6:])
        return moved
    reply = call.block([argv[1]], timeout_ms, NULL_ARRAY, List)
    if call.session.blocked is not None:
        call.server.blocking.wait_for_growth(call.session.blocked)
    return reply


def _move(call: Call, source: bytes, destination: bytes, move: _Move) -> list[bytes]:
    db = call.db
    taken_from = db.write(source, List)
    if taken_from is None or len(taken_from) < move.least:
        return []
    put_to = db.write(destination, List)
    pop = taken_from.pop_head if move.from_head else taken_from.pop_tail
    elements = [pop() for _ in range(min(move.most, len(taken_from)))]
    if move.keeps_order and move.from_head == move.to_head:
        elements.reverse()
    if put_to is None:
        put_to = List()
        db.add(destination, put_to)
    push = put_to.push_head if move.to_head else put_to.push_tail
    push(elements, db.keyspace.limits.list_max_listpack_size)
    db.notify(destination, NOTIFY_LIST, b"lpush" if move.to_head else b"rpush")
    elements_removed(call, source, taken_from, b"lpop" if move.from_head else b"rpop", len(elements))
    return elements[::-1] if move.to_head else elements
