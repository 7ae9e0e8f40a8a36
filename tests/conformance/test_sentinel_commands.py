"""A sentinel has the same commands as a real one, with the same COMMAND INFO and DOCS."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conformance.command_table import INFO_FIELDS, Value, command_docs, command_infos
from tests.conformance.test_command_info import DOCS_FIELDS
from tests.support.ports import free_ports, release_port
from tests.support.sentinels import SentinelProcess
from tests.support.servers import Program
from tests.support.wire import Arg, Node, parse

pytestmark = pytest.mark.real_server

Table = dict[str, dict[str, Value]]

# The arguments of these commands are not compared, since Redis reports tokens without their text.
WITHOUT_WORDS = {"sentinel|simulate-failure"}


class Asked:
    """Gives a running sentinel the method `control`, which the functions of `command_table.py` call."""

    def __init__(self, process: SentinelProcess) -> None:
        self._process = process

    def control(self, *argv: Arg) -> Node:
        """Send a command and return the parsed reply."""
        return parse(self._process.call(*argv))


@pytest.fixture(scope="module")
def tables(
    oracle: Program, ours: Program, tmp_path_factory: pytest.TempPathFactory
) -> list[tuple[Table, Table]]:
    """COMMAND INFO and COMMAND DOCS of our sentinel and of the real one."""
    return [_tables(program, tmp_path_factory.mktemp(program.name)) for program in (ours, oracle)]


def _tables(program: Program, directory: Path) -> tuple[Table, Table]:
    [port] = free_ports(1)
    process = SentinelProcess(program, port, directory / "home", f"port {port}\n")
    try:
        process.start(watch=False)
        asked = Asked(process)
        return {name: info.fields for name, info in command_infos(asked).items()}, command_docs(asked)
    finally:
        process.stop()
        release_port(port)


def _differences(field: str, ours: Table, real: Table) -> list[str]:
    excused = WITHOUT_WORDS if field == "arguments" else set()
    return [
        f"{name}: real {real[name][field]}, ours {entry[field]}"
        for name, entry in sorted(ours.items())
        if name in real and name not in excused and entry[field] != real[name][field]
    ]


def test_it_has_the_same_commands(tables: list[tuple[Table, Table]]) -> None:
    (ours, _), (real, _) = tables
    assert set(ours) == set(real)


@pytest.mark.parametrize("field", INFO_FIELDS)
def test_command_info(field: str, tables: list[tuple[Table, Table]]) -> None:
    (ours, _), (real, _) = tables
    assert _differences(field, ours, real) == []


@pytest.mark.parametrize("field", DOCS_FIELDS)
def test_command_docs(field: str, tables: list[tuple[Table, Table]]) -> None:
    (_, ours), (_, real) = tables
    assert _differences(field, ours, real) == []
