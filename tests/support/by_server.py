"""A pytest plugin for `--server`, which selects the tests that concern one version of Redis or Valkey."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from tests.support.installed import OTHER_SERVERS, REQUIRED_SERVERS
from tests.support.servers import OURS, REDIS_7_2

_SERVERS = sorted((*REQUIRED_SERVERS, *OTHER_SERVERS))
_VERSION = re.compile(r"(valkey[-_ ](?:version\W+)?)?(?<![\d.])(\d+)[._](\d+)", re.IGNORECASE)


def _find_words(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | tuple):
        for each in value:
            yield from _find_words(each)


def list_parameter_words(item: pytest.Item) -> list[str]:
    """All strings in a test's parameters, such as the names of servers, also within tuples and lists."""
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return list(_find_words(list(parameters.values())))


def find_servers(text: str) -> set[str]:
    """The servers that a text names, in forms such as `8.8`, `ours-8.8`, `REDIS_8_8` and `valkey-9.1`."""
    names = {
        f"{'valkey' if valkey else 'redis'}-{major}.{minor}"
        for valkey, major, minor in _VERSION.findall(text)
    }
    return names.intersection(_SERVERS)


@cache
def _find_servers_in_file(file: Path) -> set[str]:
    return find_servers(file.read_text("utf-8"))


def find_servers_of_test(item: pytest.Item) -> set[str]:
    """The servers that a test's id and parameters name, or else the default one and all in its file."""
    words = list_parameter_words(item)
    named = find_servers("\n".join([item.nodeid, *words]))
    if not named:
        return {REDIS_7_2, *_find_servers_in_file(item.path)}
    if OURS in words:
        named.add(REDIS_7_2)
    return named


def add_options(parser: pytest.Parser) -> None:
    """Add `--server`."""
    parser.addoption(
        "--server",
        action="append",
        choices=_SERVERS,
        dest="chosen_servers",
        help="run only the tests that concern this server, real or emulated; can be repeated",
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests of other servers."""
    servers = config.option.chosen_servers
    if not servers:
        return
    chosen: list[pytest.Item] = []
    others: list[pytest.Item] = []
    for item in items:
        (others if find_servers_of_test(item).isdisjoint(servers) else chosen).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = chosen
