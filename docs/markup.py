"""The Markdown that the generated pages share."""

from __future__ import annotations

from collections.abc import Iterable

MADE = "<!-- Made by `python -m docs.tables`; change the declarations instead. -->"


def definitions(rows: Iterable[tuple[str, str]]) -> str:
    """A Markdown list with one line for each term and its meaning."""
    return "\n".join(f"* {term}: {' '.join(meaning.split())}" for term, meaning in rows)


def code_list(names: Iterable[str]) -> str:
    """The names as code, separated by commas."""
    return ", ".join(f"`{name}`" for name in names)
