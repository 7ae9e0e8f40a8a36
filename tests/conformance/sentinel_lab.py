"""Runs the same sentinel scenario with several programs, and replaces ports and ids by names."""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar, cast

from tests.support.sentinels import Watched
from tests.support.wire import Node, parse

_T = TypeVar("_T")

DIFFERENCES = Path(__file__).with_name("sentinel_differences.txt")

_MOVING = re.compile(
    r"last-(ok-)?ping-(sent|reply)|last-hello-message|.*-time|info-refresh|slave-repl-offset|.*-commands"
)
_ID = re.compile(r"\b[0-9a-f]{40}\b")


def differences(kind: str) -> Callable[[str], bool]:
    """Read the known differences of a kind: `reply`, `event` or `file`.

    Returns a function that tells whether a text matches one of these differences.
    """
    lines = DIFFERENCES.read_text(encoding="utf-8").splitlines()
    patterns = [line.split(" ", 1) for line in lines if line and not line.startswith("#")]
    chosen = [pattern for name, pattern in patterns if name == kind]
    return lambda text: any(fnmatch.fnmatchcase(text, pattern) for pattern in chosen)


def with_each(names: Sequence[str], do: Callable[[str], _T]) -> dict[str, _T]:
    """Call `do` once for each name, all at the same time. Returns the results by name."""
    with ThreadPoolExecutor(len(names)) as pool:
        return dict(zip(names, pool.map(do, names), strict=True))


class Names:
    """Replaces ports and ids, which differ between runs, by names such as P0, S0 and ID0.

    Any number that equals a port is replaced, so other numbers in requests should be outside the port range.
    """

    def __init__(self, watched: Watched) -> None:
        self._names = {str(server.port): f"P{n}" for n, server in enumerate(watched.servers)}
        for n, sentinel in enumerate(watched.sentinels):
            self._names[str(sentinel.port)] = f"S{n}"
            self._names[sentinel.ask("SENTINEL", "MYID")] = f"ID{n}"

    def fill(self, text: str) -> str:
        """Replace names in a request, such as `$P0`, by the ports and ids of this run."""
        for actual, name in sorted(self._names.items(), key=lambda item: item[1], reverse=True):
            text = text.replace(f"${name}", actual)
        return text

    def of(self, text: str) -> str:
        """Replace the ports and ids in a text by names such as P0."""
        text = re.sub(r"\b(\d{4,5}|[0-9a-f]{40})\b", lambda found: self._names.get(found[0], found[0]), text)
        return _ID.sub("ID", text)

    def comparable(self, raw: bytes) -> object:
        """Convert a reply so that it can be compared with other runs.

        Ports and ids are replaced by names, and times by N. Lists of instances are sorted.
        """
        return self._tree(parse(raw))

    def _tree(self, node: Node) -> object:
        if isinstance(node.value, tuple):
            return self._aggregate(node.kind, [self._tree(item) for item in node.items])
        if node.value is None:
            return (node.kind, None)
        return (node.kind, self.of(node.value.decode(errors="replace")))

    def _aggregate(self, kind: str, items: list[object]) -> object:
        if items[:1] in ([("$", "name")], [("$", "server")]):
            pairs = zip(items[::2], items[1::2], strict=True)
            items = [each for name, value in pairs for each in (name, _steady(name[1], value))]  # type: ignore[index]
        if items and all(isinstance(item, tuple) and item[0] in "*%" for item in items):
            items = sorted(items, key=repr)
        return (kind, items)


def _steady(name: str, value: object) -> object:
    """A field's value, with N in place of versions, ids and numbers that differ between runs."""
    kind, text = cast("tuple[str, str]", value)
    if name in ("server", "version", "id") or (_MOVING.fullmatch(name) and text.isdigit()):
        return (kind, "N")
    # The flag `disconnected` appears for a moment when a sentinel reconnects, so it is ignored.
    return (kind, text.replace(",disconnected", "")) if name == "flags" else value
