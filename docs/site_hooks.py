"""Hooks of MkDocs, which makes a site of the same Markdown that GitHub shows."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

DOCS = Path(__file__).resolve().parent
_LISTS = ("tasks/recipes.md", "index.md", "architecture.md")
"""The pages that list the others. The navigation has the order of their tables and lists."""
_LINK = re.compile(r"\[([^\]]+)\]\((\.\./[^)#]*)[^)]*\)")


def on_config(config: Any) -> None:
    """Make the navigation, with a section for each folder, so that no page can be missing from it."""
    order = [
        (DOCS / name).parent.joinpath(link).resolve()
        for name in _LISTS
        for line in re.findall(r"^[|*] .*", (DOCS / name).read_text("utf-8"), re.MULTILINE)
        for link in re.findall(r"\]\(([^)#]+)\)", line)
    ]

    def pages(folder: str) -> list[str]:
        found = sorted((DOCS / folder).glob("*.md"))
        found.sort(key=lambda page: order.index(page) if page in order else len(order))
        return [f"{folder}/{page.name}" for page in found]

    config.nav += [{folder.title(): pages(folder)} for folder in ("tasks", "recipes", "reference")]
    config.nav += [{"Internals": ["architecture.md", *pages("internals")]}]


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
