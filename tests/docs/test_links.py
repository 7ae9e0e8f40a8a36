"""Links and names of code in the Markdown files lead somewhere, and every page can be reached."""

from __future__ import annotations

import os
import re
from functools import cache
from itertools import combinations
from pathlib import Path

import pytest

from pyredis_cluster.finders.options import OPTIONS, FrontEnd

ROOT = Path(__file__).resolve().parents[2]
MANUAL = sorted(ROOT.glob("docs/**/*.md"))
PAGES = [
    *sorted(ROOT.glob("*.md")),
    *MANUAL,
    ROOT / "benchmarks/README.md",
    ROOT / "tests/README.md",
    *sorted(ROOT.glob("tests/*/README.md")),
]
INTERNALS = [ROOT / "docs/architecture.md", *sorted(ROOT.glob("docs/internals/*.md"))]
PACKAGE = ROOT / "pyredis_cluster"
FOREIGN_NAMES = re.compile(
    r"test_greeting\.py|demo/.*|.*/NAME/|uuid4|compatibilityMode|micromamba|\w+_cpulist|\w+_SERVER"
    r"|AWS_\w+|REDIS_USERNAME|REDISMS_SYSTEM_BINARY"
    r"|.*(RedisContainer|Fake[A-Z]|fakeredis|redis_proc|redisdb|get_client|get_container|get_exposed).*"
)
"""Names that the source does not spell out: of examples, of other projects, or put together from parts."""


def prose(page: Path) -> str:
    """The text of a page without its code blocks."""
    return re.sub(r"^```.*?^```", "", page.read_text("utf-8"), flags=re.DOTALL | re.MULTILINE)


def links(page: Path) -> list[tuple[Path, str]]:
    """The file and the anchor of each relative link. The anchor is "" if the link has none."""
    found = re.findall(r"\]\((?!\w+:)([^)#]*)#?([^)]*)\)", re.sub(r"`[^`\n]*`", "", prose(page)))
    return [((page.parent / path).resolve() if path else page, anchor) for path, anchor in found]


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub makes of the headings of a page."""
    headings = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def name_of(page: Path) -> str:
    return page.relative_to(ROOT).as_posix()


@cache
def files() -> list[Path]:
    """The project's files."""
    found = list(ROOT.glob("*"))
    for top in (PACKAGE, ROOT / "tests", ROOT / "benchmarks", ROOT / "docs", ROOT / ".ci", ROOT / ".github"):
        for folder, folders, names in os.walk(top):
            folders[:] = set(folders) - {"__pycache__", "node_modules", "target"}
            found += [Path(folder, name) for name in names]
    return found


@cache
def known_paths() -> set[str]:
    """Each run of parts in the path of a file: `server/net`, `net/network` and `net/network.py`."""
    return {
        "/".join(parts[start:end])
        for file in files()
        for parts in (name_of(file).split("/"), name_of(file).removesuffix(".py").split("/"))
        for start, end in combinations(range(len(parts) + 1), 2)
    }


@cache
def sources() -> list[str]:
    """The source code, without this file."""
    code = [file for file in files() if file.suffix in (".py", ".lua") and file != Path(__file__).resolve()]
    return [file.read_text("utf-8") for file in code]


@cache
def known_words() -> set[str]:
    ini_names = {option.key_in(FrontEnd.PYTEST) for option in OPTIONS if option.ini_help}
    return known_paths().union(ini_names, *(re.findall(r"\w+", source) for source in sources()))


@cache
def classes() -> dict[str, list[tuple[str, str]]]:
    """The bases and the source file's text of each class, by its name, which several classes may have."""
    found: dict[str, list[tuple[str, str]]] = {}
    for source in sources():
        for name, bases in re.findall(r"\nclass (\w+)(.*)", source):
            found.setdefault(name, []).append((bases, source))
    return found


def has_member(name: str, member: str) -> bool:
    """Whether the file of a class with this name, or of one of its bases, defines `member`."""
    definition = rf"def {member}\b|self\.{member}\b|\n    {member}\b *[:=]"
    return any(
        re.search(definition, source)
        or any(has_member(base, member) for base in re.findall(r"\w+", bases) if base != name)
        for bases, source in classes().get(name, ())
    )


def is_stale(text: str) -> bool:
    """Whether `text` looks like a path or a Python name of this project, and the project lacks it."""
    if re.fullmatch(r"[\w./-]+\.(py|lua)|[a-z_.]+/[\w./-]*", text):
        return text.rstrip("/") not in known_paths()
    name = re.fullmatch(r"([A-Za-z_]\w*(?:\.\w+)*)(\(.*\))?", text)
    if name is None or name[1] in known_paths() or re.fullmatch(r"[A-Z0-9]+", text):
        return False
    words = name[1].split(".")
    if len(words) > 1 and words[0] in classes():
        return not has_member(words[0], words[1])
    return not known_words().issuperset(words)


def without_first_column(table: re.Match[str]) -> str:
    return re.sub(r"^\|.*?\|", "|", table[0], flags=re.MULTILINE)


def module_tables(page: Path) -> dict[str, set[str]]:
    """For each folder with tables headed "module of `folder/`", the modules that these tables name."""
    named: dict[str, set[str]] = {}
    for folder, rows in re.findall(r"^\| (?:module|package) of `(.*?)`.*\n((?:\|.*\n)+)", prose(page), re.M):
        first_column = "".join(re.findall(r"^\|(.*?)\|", rows, re.MULTILINE))
        named.setdefault(folder, set()).update(re.findall(r"`(\w+)[^`]*`", first_column))
    return named


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_names_of_code_exist(page: Path) -> None:
    # The first column of a table "in the Compose file" has the names of other projects.
    text = re.sub(r"^\| in the Compose file.*\n(\|.*\n)+", without_first_column, prose(page), flags=re.M)
    names = set(re.findall(r"`([^`]+)`", text))
    assert sorted(name for name in names if is_stale(name) and not FOREIGN_NAMES.fullmatch(name)) == []


@pytest.mark.parametrize("page", sorted(filter(module_tables, PAGES)), ids=name_of)
def test_tables_of_modules_are_complete(page: Path) -> None:
    for folder, named in module_tables(page).items():
        top = PACKAGE / folder if (PACKAGE / folder).is_dir() else ROOT / folder
        inside = [file.relative_to(top) for file in files() if top in file.parents]
        assert named == {Path(path.parts[0]).stem for path in inside} - {"__init__"}, folder


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_links_lead_somewhere(page: Path) -> None:
    broken = [
        f"{target}#{anchor}"
        for target, anchor in links(page)
        if not target.exists() or (anchor and anchor not in anchors(target))
    ]
    assert broken == []


def test_index_links_every_page_for_users() -> None:
    linked = {target for target, _ in links(ROOT / "docs/index.md") if target in MANUAL}
    assert linked == set(MANUAL) - set(INTERNALS) - {ROOT / "docs/index.md"}


def test_contributing_leads_to_every_page_of_the_internals() -> None:
    reached = [ROOT / "CONTRIBUTING.md"]
    for page in reached:
        reached += {target for target, _ in links(page) if target in INTERNALS and target not in reached}
    assert sorted(reached[1:]) == INTERNALS
