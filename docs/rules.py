"""Generates the reference of rules from their declarations and the examples in `rule_examples/`."""

from __future__ import annotations

import textwrap
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from docs.markup import MADE
from pyredis_cluster.finders.cluster_check.advice import choose_advice
from pyredis_cluster.finders.cluster_check.rules import RULES as CHECK_RULES
from pyredis_cluster.finders.judge.rules import RULES as SEARCH_RULES

_ABOUT = """\
Every finding of the [bug search and the checks](../tasks/finding-bugs.md) names one of these rules.
An error fails the run, and a warning points out a risk. A dismissed failure is the expected result of its
fault, so the search only counts it. The provider check also uses `cross_slot`, `transaction`,
`undeclared_key` and `database`.

Each example shows code that is reported, and then a better version. Its first comment has a command, or
options for pytest; for the bug search, also pass `--redis-find-bugs`. `client` is a redis-py
client without retries, or the result of the example's `connect` function. Imports are left out. To try an
example, put its test and its other code in separate files."""


class Example(NamedTuple):
    """Code that is reported with these command-line `options`, and `good` code that is not.

    With a `test`, both define functions, and `good` only those that change. Otherwise they are statements,
    or a whole test. `fixture` provides the servers.
    """

    options: str
    bad: str
    good: str
    test: str = ""
    fixture: str = "redis_server"

    @property
    def is_for_run(self) -> bool:
        """Whether the options are those of `pyredis-cluster run` instead of pytest."""
        return not self.options.startswith("--redis-")

    @property
    def test_function(self) -> str:
        """The definition whose body is `test`."""
        return "def test(client):\n" + textwrap.indent(self.test, "    ")


class Entry(NamedTuple):
    """What the page says about one rule."""

    name: str
    tool: str
    level: str
    description: str
    fix: str
    example: Example


def entries() -> Iterator[Entry]:
    """All rules. Raises KeyError if one has no example."""
    examples = {
        name: Example(**fields)
        for file in Path(__file__).with_name("rule_examples").glob("*.toml")
        for name, fields in tomllib.loads(file.read_text("utf-8")).items()
    }
    for name, rule in SEARCH_RULES.items():
        yield Entry(name, "Bug search", rule.level.value, rule.description, rule.advice, examples[name])
    for name, check in CHECK_RULES.items():
        tool = "Provider check" if "--redis-check-for" in examples[name].options else "Cluster check"
        problem = check.problem.replace("{service}", "the service").replace("{value}", "N")
        description = f"The request {problem}. {check.details}" if problem else check.details
        level = "error" if check.is_error else "warning"
        advice = choose_advice(check, "", b"redis-py", [])  # The examples use redis-py.
        yield Entry(name, tool, level, description.strip(), advice, examples[name])


def rules_page() -> str:
    """The text of docs/reference/rules.md."""
    sections: dict[str, list[Entry]] = {}
    for entry in sorted(entries(), key=lambda entry: entry.tool):
        kind = "dismissed failures" if entry.level == "dismissed" else f"{entry.level}s"
        sections.setdefault(f"{entry.tool}: {kind}", []).append(entry)
    blocks = [MADE, "# Rules", _ABOUT]
    for title, section in sections.items():
        blocks += [f"## {title}", *(block for entry in section for block in _blocks(entry))]
    return "\n\n".join(blocks) + "\n"


def _blocks(entry: Entry) -> Iterator[str]:
    yield f"### `{entry.name}`"
    yield entry.description
    if entry.level == "dismissed":  # There is nothing to fix. The example only tests the description.
        return
    if entry.fix:
        yield entry.fix
    yield _code(entry.example)


def _code(example: Example) -> str:
    options = example.options
    if example.is_for_run:
        options = f"pyredis-cluster run --standalone --find-bugs {options}"
    if example.fixture != "redis_server":
        options += f", on {example.fixture}"
    parts = [f"# {options}\n{example.bad}"]
    if example.test:
        parts.append(example.test_function)
    parts.append(f"# Better:\n{example.good}")
    separator = "\n\n\n" if "def " in example.bad else "\n\n"
    return f"```python\n{separator.join(map(str.strip, parts))}\n```"
