"""COMMAND DOCS describes the arguments of all commands exactly as a real server does."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.conformance.command_table import Value, plain, text
from tests.conformance.conftest import Laboratory
from tests.conformance.runner import Target
from tests.support.servers import Program
from tests.support.wire import Node

pytestmark = pytest.mark.real_server


def _documented(names_and_docs: Node) -> Iterator[tuple[str, Value]]:
    """All commands and subcommands in a reply of COMMAND DOCS (RESP2), with their arguments."""
    items = names_and_docs.items
    for name, docs in zip(items[::2], items[1::2], strict=True):
        fields = {text(key): value for key, value in zip(docs.items[::2], docs.items[1::2], strict=True)}
        yield text(name), plain(fields["arguments"]) if "arguments" in fields else []
        if "subcommands" in fields:
            yield from _documented(fields["subcommands"])


def _arguments(target: Target) -> dict[str, Value]:
    return dict(_documented(target.control("COMMAND", "DOCS")))


def test_arguments(laboratory: Laboratory, oracle: Program, ours: Program) -> None:
    """Compares the name, type, token, flags, versions, key specification, nesting and order of arguments."""
    real = _arguments(laboratory(oracle, False))
    table = _arguments(laboratory(ours, False))
    assert len(table) > 200
    differences = {name: (shown, real[name]) for name, shown in table.items() if shown != real[name]}
    assert differences == {}
