"""Runs all transcript sections on Redis 7.2 and on ours: RESP2 and RESP3, standalone and cluster."""

from __future__ import annotations

import pytest

from tests.conformance.conftest import Laboratory
from tests.conformance.transcript import Section, all_groups, load_group
from tests.conformance.verdicts import find_differences
from tests.support.servers import Program

pytestmark = pytest.mark.real_server

MODES = [("resp2", 2, False), ("resp3", 3, False), ("cluster-resp2", 2, True), ("cluster-resp3", 3, True)]


def _level(section: Section, resp: int, cluster: bool) -> pytest.MarkDecorator:
    """Level 2 runs a section once for each protocol: if possible, RESP2 standalone and RESP3 in a cluster."""
    is_preferred = (resp, cluster) in ((2, False), (3, True))
    if is_preferred or not section.runs_in(resp=resp, cluster=not cluster):
        return pytest.mark.level(2)
    return pytest.mark.level(3)


def _cases() -> list[object]:
    return [
        pytest.param(
            section,
            resp,
            cluster,
            id=f"{section.group}: {section.name} [{mode}]",
            marks=_level(section, resp, cluster),
        )
        for mode, resp, cluster in MODES
        for group in all_groups()
        for section in load_group(group)
        if section.runs_in(resp=resp, cluster=cluster)
    ]


@pytest.mark.parametrize(("section", "resp", "cluster"), _cases())
def test_section(
    section: Section, resp: int, cluster: bool, laboratory: Laboratory, oracle: Program, ours: Program
) -> None:
    """Our raw reply to each line of a section equals that of Redis 7.2."""
    differences = find_differences(section, laboratory(oracle, cluster), laboratory(ours, cluster), resp)
    if differences:
        listed = "\n  ".join(str(difference) for difference in differences)
        pytest.fail(
            f"{section.group}.txt, {section.name}: {len(differences)} differ\n  {listed}", pytrace=False
        )


def test_enough_commands_are_compared() -> None:
    """The transcripts compare at least 3,000 commands. This detects if some are no longer found."""
    steps = [step for group in all_groups() for section in load_group(group) for step in section.steps]
    assert sum(1 for step in steps if not step.is_setup and step.comparison != "!") >= 3000
