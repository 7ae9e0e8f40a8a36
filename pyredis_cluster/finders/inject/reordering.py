"""Gives replies another order where Redis promises none, and scans the pages that Redis allows itself."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.execution.table import key_positions
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call
    from pyredis_cluster.execution.declarations.command import Handler
    from pyredis_cluster.execution.session import Request
    from pyredis_cluster.execution.table import CommandTable, Entry

_UNORDERED: Final = ("hgetall", "hkeys", "hvals", "keys", "sdiff", "sinter", "smembers", "sunion")
_SCANS: Final = {"scan": 1, "hscan": 2, "sscan": 2, "zscan": 2}
"""The position of the cursor in each scan."""
_FIRST: Final = b"%d" % (2**31 - 2)
_AGAIN: Final = b"%d" % (2**31 - 1)
"""The cursors of the true first page, and of the page that repeats it. The server's own are far lower."""


def can_reorder(entry: Entry, argv: Request) -> bool:
    """Whether the reply to a request has no order, or the request begins a scan."""
    name = entry.command.name
    return name in _UNORDERED or (name in _SCANS and argv[_SCANS[name]] == b"0")


@contextlib.contextmanager
def reordering(table: CommandTable, keys: Sequence[bytes], *, repeats: bool) -> Iterator[None]:
    """A context in which a server reverses all unordered replies about exactly these keys.

    So HKEYS and HVALS still agree, as they do in Redis. The handlers are replaced, which also reaches the
    commands of transactions and scripts. With `repeats`, a scan returns one element twice.
    """

    def handle(entry: Entry, handler: Handler, call: Call, argv: Request) -> Reply:
        if [argv[at] for at in key_positions(entry, argv)] != list(keys):
            return handler(call, argv)
        if (name := entry.command.name) in _SCANS:
            return _scan(
                partial(handler, call), argv, _SCANS[name], _width(name, argv), _AGAIN if repeats else b"0"
            )
        reply: Any = handler(call, argv)
        return dict(reversed(list(reply.items()))) if name == "hgetall" else type(reply)(reversed(reply))

    entries = [table.named(name.encode()) for name in (*_UNORDERED, *_SCANS)]
    handlers = {entry: entry.handler for entry in entries if entry is not None}
    for entry, handler in handlers.items():
        entry.handler = partial(handle, entry, handler)
    try:
        yield
    finally:
        for entry, handler in handlers.items():
            entry.handler = handler


def _width(name: str, argv: Request) -> int:
    """How many words of a scan's reply make one element."""
    is_bare = any(word.lower() in (b"novalues", b"noscores") for word in argv[3:])
    return 2 if name in ("hscan", "zscan") and not is_bare else 1


def _scan(scan: Any, argv: Request, at: int, width: int, last: bytes) -> Reply:
    """An empty page, then the true pages, each reversed, and with the cursor `_AGAIN` a duplicate."""

    def page(cursor: bytes) -> tuple[bytes, list[Reply]]:
        following, words = scan([*argv[:at], cursor, *argv[at + 1 :]])
        return following, list(words)

    following, words = page(b"0" if argv[at] in (_FIRST, _AGAIN) else argv[at])
    if argv[at] == b"0":
        return [following if following == b"0" and not words else _FIRST, []]
    if argv[at] == _AGAIN:
        while not words and following != b"0":
            following, words = page(following)
        return [b"0", words[:width]]
    elements = [words[first : first + width] for first in range(0, len(words), width)]
    return [last if following == b"0" else following, [word for each in elements[::-1] for word in each]]
