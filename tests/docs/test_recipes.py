"""Runs the Python code blocks of the documentation.

A code block with tests is a separate module, whose tests run here under their own names. Tracebacks show
lines of the document. If a section has a code block that begins with `# conftest.py`, all its code blocks are
files of one project, which runs with pytest. Such a section includes its subsections.
"""

from __future__ import annotations

import re
import types
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
import time_machine  # noqa: F401  # Version 2 crashes if `pytester` drops it and a later project imports it.

from pyredis_cluster.testing.servers.interception import EVERYWHERE

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

ROOT = Path(__file__).parents[2]
DOCUMENTS = (
    "README.md",
    "docs/index.md",
    "docs/getting-started.md",
    "docs/tasks/a-working-day.md",
    "docs/tasks/versions.md",
    "docs/tasks/connecting.md",
    "docs/tasks/failovers.md",
    "docs/tasks/faults.md",
    "docs/tasks/fixtures.md",
    "docs/tasks/incidents.md",
    "docs/tasks/maintenance-notifications.md",
    "docs/tasks/runbooks.md",
    "docs/tasks/security.md",
    "docs/tasks/slots.md",
    "docs/tasks/starting-with-data.md",
    "docs/tasks/time.md",
    "docs/tasks/tokens.md",
    "docs/reference/modules.md",
)
# A code block can begin with a comment that names its file. Code blocks with tests do not need one.
_FILE = re.compile(r"# (\S+\.py)\n")
_TESTS = re.compile(r"^ *(async )?def test_", re.MULTILINE)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Unlike `params` of the fixture, this leaves out the recipes of unittest, which take no parameters."""
    kinds = ["direct", pytest.param("tcp", marks=pytest.mark.level(3))]
    metafunc.parametrize("_kind_of_connection", kinds, indirect=True)


@pytest.fixture(autouse=True)
def _all_faults_fire(request: pytest.FixtureRequest) -> Iterator[None]:
    """Fail a recipe whose fault has never fired."""
    yield
    EVERYWHERE.finish_unfired_faults()
    assert not [line for line in EVERYWHERE.unfired_faults if f" in {request.node.nodeid}: " in line]


@pytest.fixture(autouse=True)
def _kind_of_connection(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run each recipe a second time with clients that get no direct connections."""
    if getattr(request, "param", "") == "tcp":
        monkeypatch.setattr("pyredis_cluster.testing.clients.direct.connect_directly", lambda *_: None)


@dataclass
class Section:
    """A section of a document: its title, the level of its heading, and its Python code blocks.

    Each code block is stored with empty lines before it, so that its line numbers are those of the document.
    """

    document: Path
    title: str
    level: int = 1
    blocks: list[str] = field(default_factory=list)

    @property
    def has_tests(self) -> bool:
        """Whether any code block in this section of the document has tests."""
        return any(_TESTS.search(block) for block in self.blocks)

    @property
    def is_project(self) -> bool:
        """Whether one of the section's code blocks is a `conftest.py`.

        If so, its code blocks are the files of one project, which runs with pytest.
        """
        return any(block.lstrip("\n").startswith("# conftest.py\n") for block in self.blocks)

    @property
    def id(self) -> str:
        """The title of the section as a single word."""
        return re.sub(r"\W+", "_", self.title).strip("_").lower()


def sections(document: Path) -> Iterator[Section]:
    """The sections of a document that have tests."""
    section = Section(document, "")
    block: list[str] | None = None
    for number, line in enumerate(document.read_text("utf-8").splitlines(keepends=True)):
        if block is not None:
            if line == "```\n":
                section.blocks.append("".join(block))
                block = None
            else:
                block.append(line)
        elif line == "```python\n":
            block = ["\n"] * (number + 1)
        elif line.startswith("#"):
            level = len(line) - len(line.lstrip("#"))
            if section.is_project and level > section.level:
                continue
            if section.has_tests:
                yield section
            section = Section(document, line.strip("# \n"), level)
    if section.has_tests:
        yield section


def definitions(section: Section, block: str) -> dict[str, object]:
    """The tests that a code block of the section defines, by name.

    If it needs a module that only newer versions of redis-py have, its tests are one that is skipped.
    """
    module = types.ModuleType(f"{section.document.stem}.{section.id}")
    del module.__spec__  # In tracebacks, Python 3.15 warns about a module whose `__spec__` is None.
    try:
        exec(compile(block, section.document, "exec"), vars(module))
    except ModuleNotFoundError as error:
        if not (error.name or "").startswith("redis."):
            raise

        @pytest.mark.skip(reason=f"needs a redis-py with {error.name}")
        def skipped() -> None:
            """Stand for the tests of this code block."""

        return {f"test_{section.id}": skipped}
    tests = {name: value for name, value in vars(module).items() if name.lower().startswith("test")}
    mark = vars(module).get("pytestmark", lambda test: test)
    return {name: mark(test) for name, test in tests.items()}


SECTIONS = [section for name in DOCUMENTS for section in sections(ROOT / name)]
PROJECTS = [section for section in SECTIONS if section.is_project]


def all_definitions() -> dict[str, object]:
    """The tests of all code blocks that belong to no project. Raises ValueError if two have the same name."""
    found: dict[str, object] = {}
    for section in SECTIONS:
        for block in () if section.is_project else section.blocks:
            for name, test in definitions(section, block).items():
                if name in found:
                    raise ValueError(f"{section.title}: there is another {name}")
                found[name] = test
    return found


globals().update(all_definitions())


@pytest.mark.parametrize("section", PROJECTS, ids=lambda section: section.id)
def test_project(pytester: pytest.Pytester, section: Section) -> None:
    for number, block in enumerate(section.blocks):
        name = _FILE.match(block.lstrip("\n"))
        (pytester.path / (name[1] if name else f"test_{number}.py")).write_text(block, "utf-8")
    options = ("-q", "-W", "error", "-o", "asyncio_default_fixture_loop_scope=function")
    result = pytester.runpytest_inprocess(*options)
    result.stdout.no_fnmatch_line("*never fired*")
    outcomes = result.parseoutcomes()
    assert outcomes.pop("passed") > 0
    assert not outcomes
