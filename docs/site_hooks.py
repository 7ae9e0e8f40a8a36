"""Hooks of MkDocs, which makes a site of the same Markdown that GitHub shows."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

DOCS = Path(__file__).resolve().parent
_LINK = re.compile(r"\[([^\]]+)\]\((\.\./[^)#]*)[^)]*\)")


def on_config(config: Any) -> None:
    """Make the navigation from the index: a tab for each of its sections, with the pages that it links."""
    lists, _, _ = (DOCS / "index.md").read_text("utf-8").partition("\n## What is public")
    tabs = {}
    for section in lists.split("\n## ")[1:]:
        title, _, text = section.partition("\n")
        tabs[title] = [entry for line in text.splitlines() for entry in _entries_of(line)]
    tabs["Start"].insert(0, "index.md")
    config.nav = [{title: pages} for title, pages in tabs.items()]


def _entries_of(line: str) -> list[Any]:
    """Return the pages that a line links. After a label such as `* Tests:`, they form a group."""
    pages = re.findall(r"\]\(([^)#]+)\)", line)
    label = re.match(r"\* ([\w ]+): ", line)
    return [{label[1]: pages}] if label else pages


def on_page_markdown(markdown: str, page: Any, **_: object) -> str:
    """Adapt links that leave the manual, and `|` in the code of tables, which only GitHub wants escaped."""

    def name_the_file(link: re.Match[str]) -> str:
        target = (DOCS / page.file.src_uri).parent.joinpath(link[2]).resolve()
        if DOCS in target.parents:
            return link[0]
        return f"{link[1]} (`{target.relative_to(DOCS.parent).as_posix()}` in the repository)"

    def unescape(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]*`", lambda code: code[0].replace("\\|", "|"), row[0])

    return re.sub(r"^\|.*", unescape, _LINK.sub(name_the_file, markdown), flags=re.MULTILINE)
