"""The generated pages of the documentation, such as the table of supported commands, are up to date."""

from __future__ import annotations

import importlib
import re
from types import SimpleNamespace

import pytest

from docs.options import VARIABLES
from docs.tables import DOCS, PAGES, SENTINEL_LINES, SENTINEL_STATE, facts, supported
from pyredis_cluster.sentinel.directives import OPTIONS
from tests.conformance.command_table import command_docs
from tests.support.nodes import started
from tests.support.servers import REDIS_7_2, VALKEY_8_0


@pytest.mark.parametrize("page", PAGES)
def test_page_is_up_to_date(page: str) -> None:
    assert (DOCS / page).read_text("utf-8") == PAGES[page](), "python -m docs.tables"


def test_the_commands_are_exactly_those_of_redis() -> None:
    assert supported().keys() == {fact.name for fact in facts()}


def test_all_lines_of_sentinel_conf_are_told() -> None:
    lines = {option.removeprefix(b"sentinel ").decode() for option in OPTIONS}
    assert lines == set(SENTINEL_LINES) | set(SENTINEL_STATE)


@pytest.mark.level(2)
def test_all_environment_variables_are_told() -> None:
    name = r'("\w+"|\w+)'
    reads = re.compile(
        rf"(?:\benviron(?:\.\w+\(|\[)|getenv\(|envvar=)\s*{name}|{name} (?:not )?in os\.environ"
    )
    found = set()
    for file in (DOCS.parent / "pyredis_cluster").rglob("*.py"):
        module = ".".join(file.relative_to(DOCS.parent).with_suffix("").parts)
        text = file.read_text("utf-8")
        for word in map("".join, reads.findall(text) if "env" in text else ()):
            found.add(word.strip('"') if '"' in word else getattr(importlib.import_module(module), word))
    assert found == set(VARIABLES)


@pytest.mark.level(2)
@pytest.mark.real_server
@pytest.mark.parametrize("name", [REDIS_7_2, VALKEY_8_0])
def test_facts_are_those_of_a_real_server(name: str) -> None:
    with started(name) as (real,):
        docs = command_docs(SimpleNamespace(control=real.client.ask))
    told = {(name, fields["since"], fields["group"]) for name, fields in docs.items()}
    ours = {tuple(fact) for fact in facts() if fact.group != "sentinel"}
    assert ours < told if name == VALKEY_8_0 else ours == told
