"""Reorders the replies whose order Redis does not guarantee, and splits scans into unusual pages."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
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
    """Return whether the reply to a request has no order, or the request begins a scan."""
    name = entry.command.name
    if name in _SCANS:
        cursor = argv[_SCANS[name]]
        return cursor == b"0"
    return name in _UNORDERED


@contextlib.contextmanager
def reorder_replies(table: CommandTable, keys: Sequence[bytes], *, repeats: bool) -> Iterator[None]:
    """Reverse all unordered replies about exactly these keys during the block.

    So HKEYS and HVALS still agree, as they do in Redis. The handlers are replaced, which also reaches the
    commands of transactions and scripts. With `repeats`, a scan returns one element twice.
    """

    def handle(entry: Entry, handler: Handler, call: Call, argv: Request) -> Reply:
        request_keys = [argv[position] for position in key_positions(entry, argv)]
        if request_keys != list(keys):
            return handler(call, argv)
        name = entry.command.name
        if name in _SCANS:
            return _reordered_page(name, argv, partial(handler, call), repeats=repeats)
        reply: Any = handler(call, argv)
        if name == "hgetall":
            return dict(reversed(list(reply.items())))
        reversed_reply: Reply = type(reply)(reversed(reply))  # The type tells a set from an array in RESP3.
        return reversed_reply

    entries = [table.named(name.encode()) for name in (*_UNORDERED, *_SCANS)]
    handlers = {entry: entry.handler for entry in entries if entry is not None}
    for entry, handler in handlers.items():
        entry.handler = partial(handle, entry, handler)
    try:
        yield
    finally:
        for entry, handler in handlers.items():
            entry.handler = handler


def _words_per_element(name: str, argv: Request) -> int:
    """Return how many words of a scan's reply make one element."""
    is_bare = any(word.lower() in (b"novalues", b"noscores") for word in argv[3:])
    return 2 if name in ("hscan", "zscan") and not is_bare else 1


def _reordered_page(name: str, argv: Request, scan: Callable[[Request], Any], *, repeats: bool) -> Reply:
    """Answer one request of a scan in a legal but unusual way.

    `scan` is the real command handler. The client first gets an empty page, and then each real page reversed.
    With `repeats`, a last page has the first element again.
    """
    cursor_position = _SCANS[name]
    width = _words_per_element(name, argv)

    def real_page(cursor: bytes) -> tuple[bytes, list[Reply]]:
        request = list(argv)
        request[cursor_position] = cursor
        next_cursor, words = scan(request)
        return next_cursor, list(words)

    cursor = argv[cursor_position]
    next_cursor, words = real_page(b"0" if cursor in (_FIRST, _AGAIN) else cursor)
    if cursor == b"0":
        if next_cursor == b"0" and not words:  # There is nothing to scan.
            return [b"0", []]
        return [_FIRST, []]
    if cursor == _AGAIN:
        while not words and next_cursor != b"0":
            next_cursor, words = real_page(next_cursor)
        return [b"0", words[:width]]
    if next_cursor == b"0" and repeats:
        next_cursor = _AGAIN
    reversed_words: list[Reply] = []
    for start in reversed(range(0, len(words), width)):
        reversed_words += words[start : start + width]
    return [next_cursor, reversed_words]
