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
_SCAN_CURSOR_POSITIONS: Final = {"scan": 1, "hscan": 2, "sscan": 2, "zscan": 2}
"""For each scan command, the index of the cursor in its request."""
_FIRST_PAGE_CURSOR: Final = b"%d" % (2**31 - 2)
_DUPLICATE_PAGE_CURSOR: Final = b"%d" % (2**31 - 1)
"""Our made-up cursors for the real first page, and for a last page that repeats the first element.

The server's own cursors are far lower.
"""


def can_reorder(entry: Entry, argv: Request) -> bool:
    """Return whether Redis guarantees no order for this request's reply, as for SMEMBERS.

    Of a scan, only the first request counts.
    """
    name = entry.command.name
    if name in _SCAN_CURSOR_POSITIONS:
        cursor = argv[_SCAN_CURSOR_POSITIONS[name]]
        return cursor == b"0"
    return name in _UNORDERED


@contextlib.contextmanager
def reorder_replies(table: CommandTable, keys: Sequence[bytes], *, repeats: bool) -> Iterator[None]:
    """Reverse the replies of commands such as SMEMBERS and SCAN during the block.

    This affects all requests for exactly these `keys`, so HKEYS and HVALS still agree, as they do in Redis.
    It replaces the command handlers, and so also applies inside transactions and scripts. With `repeats`, a
    scan returns one element twice.
    """

    def handle(entry: Entry, handler: Handler, call: Call, argv: Request) -> Reply:
        request_keys = [argv[position] for position in key_positions(entry, argv)]
        if request_keys != list(keys):
            return handler(call, argv)
        name = entry.command.name
        if name in _SCAN_CURSOR_POSITIONS:
            return _reordered_page(name, argv, partial(handler, call), repeats=repeats)
        reply: Any = handler(call, argv)
        if name == "hgetall":
            return dict(reversed(list(reply.items())))
        reversed_reply: Reply = type(reply)(reversed(reply))  # The type tells a set from an array in RESP3.
        return reversed_reply

    entries = [table.named(name.encode()) for name in (*_UNORDERED, *_SCAN_CURSOR_POSITIONS)]
    handlers = {entry: entry.handler for entry in entries if entry is not None}
    for entry, handler in handlers.items():
        entry.handler = partial(handle, entry, handler)
    try:
        yield
    finally:
        for entry, handler in handlers.items():
            entry.handler = handler


def _words_per_element(name: str, argv: Request) -> int:
    """Return how many items of a scan's reply make one element: 2 for a field and its value, or else 1."""
    has_only_names = any(word.lower() in (b"novalues", b"noscores") for word in argv[3:])
    return 2 if name in ("hscan", "zscan") and not has_only_names else 1


def _reordered_page(name: str, argv: Request, scan: Callable[[Request], Any], *, repeats: bool) -> Reply:
    """Answer one request of a scan in a legal but unusual way.

    `scan` is the real command handler. The client first gets an empty page, and then each real page reversed.
    With `repeats`, a last page has the first element again.
    """
    cursor_position = _SCAN_CURSOR_POSITIONS[name]
    words_per_element = _words_per_element(name, argv)

    def real_page(cursor: bytes) -> tuple[bytes, list[Reply]]:
        request = list(argv)
        request[cursor_position] = cursor
        next_cursor, words = scan(request)
        return next_cursor, list(words)

    cursor = argv[cursor_position]
    next_cursor, words = real_page(b"0" if cursor in (_FIRST_PAGE_CURSOR, _DUPLICATE_PAGE_CURSOR) else cursor)
    if cursor == b"0":
        if next_cursor == b"0" and not words:  # There is nothing to scan.
            return [b"0", []]
        return [_FIRST_PAGE_CURSOR, []]
    if cursor == _DUPLICATE_PAGE_CURSOR:
        while not words and next_cursor != b"0":
            next_cursor, words = real_page(next_cursor)
        return [b"0", words[:words_per_element]]
    if next_cursor == b"0" and repeats:
        next_cursor = _DUPLICATE_PAGE_CURSOR
    reversed_words: list[Reply] = []
    for start in reversed(range(0, len(words), words_per_element)):
        reversed_words += words[start : start + words_per_element]
    return [next_cursor, reversed_words]
