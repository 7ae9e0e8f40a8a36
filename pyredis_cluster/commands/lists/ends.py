"""Commands that push elements to lists or pop them."""

from __future__ import annotations

from pyredis_cluster.config.events import NOTIFY_LIST
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, WRITE, Category
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.keyspec import ACCESS, DELETE, INSERT, RW, KeyRange
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.protocol.errors import MUST_BE_POSITIVE, wrong_arity
from pyredis_cluster.protocol.numbers import INT64_MAX, integer_between
from pyredis_cluster.protocol.reply import NULL_ARRAY, Reply

lists = Group("list", Category.LIST)

_PUSH_COMPLEXITY = (
    "O(1) for each element added, so O(N) to add N elements when the command is called with multiple "
    "arguments."
)


def elements_removed(call: Call, key: bytes, value: List, event: bytes, count: int) -> None:
    """Publish the keyspace event `event` for `count` removed elements. Then delete the list if it is empty.

    If the list is small enough now, change its encoding from quicklist to listpack.
    """
    db = call.db
    db.changed(key, NOTIFY_LIST, event, count)
    if value.is_long:
        return
    if not value:
        db.delete_if_empty(key, value)
    elif value.quicklist is not None:
        value.shrink(db.keyspace.limits.list_max_listpack_size)
        db.resized(key)


@lists.command(
    "LPUSH",
    arity=-3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | INSERT),
    syntax="key element [element ...]",
    summary="Adds elements at the head of a list, which is created if it does not exist.",
    complexity=_PUSH_COMPLEXITY,
    history=(("2.4.0", "Accepts multiple `element` arguments."),),
)
def lpush(call: Call, argv: list[bytes]) -> Reply:
    """LPUSH key element [element ...]

    The new length of the list. The last element given becomes its head.
    """
    return _push(call, argv, b"lpush")


@lists.command(
    "RPUSH",
    arity=-3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | INSERT),
    syntax="key element [element ...]",
    summary="Adds elements at the tail of a list, which is created if it does not exist.",
    complexity=_PUSH_COMPLEXITY,
    history=(("2.4.0", "Accepts multiple `element` arguments."),),
)
def rpush(call: Call, argv: list[bytes]) -> Reply:
    """RPUSH key element [element ...]

    The new length of the list. The last element given becomes its tail.
    """
    return _push(call, argv, b"rpush")


def _push(call: Call, argv: list[bytes], event: bytes) -> int:
    db = call.db
    key = argv[1]
    value = db.write(key, List)
    if value is None:
        value = List()
        db.add(key, value)
    fill = db.keyspace.limits.list_max_listpack_size
    if event == b"lpush":
        length = value.push_one_head(argv[2], fill) if len(argv) == 3 else value.push_head(argv[2:], fill)
    else:
        length = value.push_one_tail(argv[2], fill) if len(argv) == 3 else value.push_tail(argv[2:], fill)
    db.changed(key, NOTIFY_LIST, event, len(argv) - 2)
    return length


@lists.command(
    "LPUSHX",
    arity=-3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | INSERT),
    since="2.2.0",
    syntax="key element [element ...]",
    summary="Adds elements at the head of a list if it exists.",
    complexity=_PUSH_COMPLEXITY,
    history=(("4.0.0", "Accepts multiple `element` arguments."),),
)
def lpushx(call: Call, argv: list[bytes]) -> Reply:
    """LPUSHX key element [element ...]

    The new length of the list. A list that does not exist is not created, and the reply is 0.
    """
    return 0 if call.db.write(argv[1], List) is None else lpush(call, argv)


@lists.command(
    "RPUSHX",
    arity=-3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | INSERT),
    since="2.2.0",
    syntax="key element [element ...]",
    summary="Adds elements at the tail of a list if it exists.",
    complexity=_PUSH_COMPLEXITY,
    history=(("4.0.0", "Accepts multiple `element` arguments."),),
)
def rpushx(call: Call, argv: list[bytes]) -> Reply:
    """RPUSHX key element [element ...]

    The new length of the list. A list that does not exist is not created, and the reply is 0.
    """
    return 0 if call.db.write(argv[1], List) is None else rpush(call, argv)


@lists.command(
    "LPOP",
    arity=-2,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | DELETE),
    syntax="key [count@6.2.0]",
    summary="Removes and returns the first elements of a list.",
    complexity="O(N) where N is the number of elements returned",
    history=(("6.2.0", "Added the `count` argument."),),
)
def lpop(call: Call, argv: list[bytes]) -> Reply:
    """LPOP key [count]

    The first element, nil if the list does not exist. With `count`, an array of at most that many elements, a
    null array if the list does not exist.
    """
    if len(argv) > 2:
        return _pop_count(call, argv, from_head=True)
    key = argv[1]
    value = call.db.write(key, List)
    if value is None:
        return None
    element = value.pop_head()
    elements_removed(call, key, value, b"lpop", 1)
    return element


@lists.command(
    "RPOP",
    arity=-2,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | ACCESS | DELETE),
    syntax="key [count@6.2.0]",
    summary="Removes and returns the last elements of a list.",
    complexity="O(N) where N is the number of elements returned",
    history=(("6.2.0", "Added the `count` argument."),),
)
def rpop(call: Call, argv: list[bytes]) -> Reply:
    """RPOP key [count]

    The last element, nil if the list does not exist. With `count`, an array of at most that many elements,
    the last one first; a null array if the list does not exist.
    """
    if len(argv) > 2:
        return _pop_count(call, argv, from_head=False)
    key = argv[1]
    value = call.db.write(key, List)
    if value is None:
        return None
    element = value.pop_tail()
    elements_removed(call, key, value, b"rpop", 1)
    return element


def _pop_count(call: Call, argv: list[bytes], *, from_head: bool) -> Reply:
    if len(argv) > 3:
        raise wrong_arity("lpop" if from_head else "rpop")
    count = integer_between(argv[2], 0, INT64_MAX, MUST_BE_POSITIVE)
    value = call.db.write(argv[1], List)
    if value is None:
        return NULL_ARRAY
    if count == 0:
        return []
    return pop_range(call, argv[1], value, count, from_head=from_head)


def pop_range(call: Call, key: bytes, value: List, count: int, *, from_head: bool) -> list[bytes]:
    """Remove up to `count` elements from one end of a list. Returns them in the order they were popped."""
    length = len(value)
    count = min(count, length)
    if from_head:
        popped = value.range(0, count)
        value.remove_range(0, count)
    else:
        popped = value.range(length - count, length)[::-1]
        value.remove_range(length - count, length)
    elements_removed(call, key, value, b"lpop" if from_head else b"rpop", count)
    return popped
