"""The Markdown that the generated pages share."""

from __future__ import annotations

from collections.abc import Iterable

MADE = "<!-- Made by `python -m docs.tables`; change the declarations instead. -->"


def table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    """A Markdown table with the header `head`."""
    lines = [head, ("---",) * len(head), *rows]
    return "\n".join(f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in line)} |" for line in lines)
