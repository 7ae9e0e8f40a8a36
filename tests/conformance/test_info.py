"""INFO has the same sections and fields as a real server, in the same order."""

from __future__ import annotations

import pytest

from tests.conformance.conftest import Laboratory
from tests.conformance.runner import Target
from tests.support.servers import Program

pytestmark = pytest.mark.real_server

# The fields of these sections are sorted before they are compared, as Redis lists them in any order.
UNORDERED_SECTIONS = {"Commandstats", "Latencystats", "Errorstats"}
SELECTIONS = [
    "",
    "all",
    "everything",
    "default",
    "commandstats",
    "errorstats",
    "latencystats",
    "keyspace",
    "modules",
]
SELECTIONS += [
    "server",
    "clients",
    "memory",
    "persistence",
    "stats",
    "replication",
    "cpu",
    "cluster",
    "server cpu",
]


def _sections(target: Target, selection: str) -> dict[str, list[str]]:
    """Run commands that affect all statistics. Returns the field names by section of INFO `selection`."""
    target.clear()
    target.control("CONFIG", "RESETSTAT")
    for line in ("SET a 1", "SET b 1 EX 1000", "GET a", "NOSUCHCOMMAND", "LPUSH a x"):
        target.control(*line.split())
    reply = target.control("INFO", *selection.split())
    assert isinstance(reply.value, bytes)
    sections: dict[str, list[str]] = {}
    fields: list[str] = []
    for line in reply.value.decode().split("\r\n"):
        if line.startswith("# "):
            fields = sections[line[2:]] = []
        elif line:
            fields.append(line.partition(":")[0])
    return {name: sorted(found) if name in UNORDERED_SECTIONS else found for name, found in sections.items()}


@pytest.mark.parametrize("cluster", [False, True], ids=["standalone", "cluster"])
@pytest.mark.parametrize("selection", SELECTIONS)
def test_sections_and_fields(
    selection: str, cluster: bool, laboratory: Laboratory, oracle: Program, ours: Program
) -> None:
    """INFO has the sections and fields of Redis 7.2."""
    assert _sections(laboratory(ours, cluster), selection) == _sections(
        laboratory(oracle, cluster), selection
    )
