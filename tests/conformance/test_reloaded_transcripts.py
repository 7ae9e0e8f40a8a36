"""Each command replies as on a real server if it is the first to use a value that came from an RDB file.

Redis 7.2 runs all transcripts about values. The other versions run the sample and their own transcripts, or
all with PYREDIS_TEST_PERSONALITIES=all.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from pyredis_cluster.version import DEFAULT, has
from pyredis_cluster.version import version as redis_version
from tests.conformance.comparison import same_reply
from tests.conformance.personalities import (
    COMPARED,
    EVERYTHING,
    Pair,
    differences,
    for_release,
    started_pairs,
)
from tests.conformance.reloading import (
    LEFT_OUT,
    OTHER_ENCODINGS,
    RELOAD,
    can_reload,
    is_about_values,
    run_with_own_files,
    run_with_real_files,
)
from tests.conformance.transcript import Section, all_groups, load_group, newer_groups
from tests.conformance.verdicts import Difference

pytestmark = pytest.mark.real_server

SAMPLE = ["generic", "hashes", "scan", "sets", "streams"]
"""Short transcripts that together use each type of Redis 7.2."""
RUNNERS = {"own_files": run_with_own_files, "real_files": run_with_real_files}

pair = pytest.fixture(started_pairs, scope="module", name="pair")


def _sections(version: str, group: str, resp: int, cluster: bool) -> list[Section]:
    return [
        section
        for section in load_group(group)
        if section.runs_in(resp=resp, cluster=cluster)
        and has(redis_version(version), section.since)
        and can_reload(section)
    ]


def _cases() -> Iterator[object]:
    runs = [("7.2", all_groups(), 2, False), ("7.2", all_groups(), 3, True)]
    for version in COMPARED:
        newer = newer_groups() if redis_version(version) > DEFAULT else []
        runs.append((version, [*(all_groups() if EVERYTHING else SAMPLE), *newer], 2, False))
    for version, groups, resp, cluster in runs:
        for group in filter(is_about_values, groups):
            if group in newer_groups() and not _sections(version, group, resp, cluster):
                continue
            level = 2 if version == "7.2" and group in SAMPLE and not cluster else 3
            name = f"{version}-{group}-{'c' if cluster else 'r'}{resp}"
            for files in RUNNERS:
                yield pytest.param(
                    version, group, resp, cluster, files, id=f"{name}-{files}", marks=pytest.mark.level(level)
                )


@pytest.mark.parametrize(("version", "group", "resp", "cluster", "files"), list(_cases()))
def test_replies_after_a_reload(
    version: str, group: str, resp: int, cluster: bool, files: str, *, pair: Callable[[str, bool], Pair]
) -> None:
    servers = pair(version, cluster)
    found: list[str] = []
    reloads = 0
    for section in _sections(version, group, resp, cluster):
        known = [each for each in differences() if each.covers(version, section, resp=resp, cluster=cluster)]
        if any("crashes" in each.marks for each in known):
            continue
        released = for_release(servers.real.program, section, resp)
        for step, real, ours in RUNNERS[files](servers, released, resp):
            if step.client == RELOAD.client:
                reloads += 1
                is_right = ours == b"+OK\r\n"
            else:
                is_right = same_reply(real, ours, step.comparison) or any(
                    each.matches(step) for each in known
                )
            if not is_right:
                found.append(f"{section.name}, {Difference(step, real, ours)}")
    if found:
        listed = "\n  ".join(found)
        pytest.fail(f"{group}.txt, version {version}: {len(found)} differ\n  {listed}", pytrace=False)
    assert reloads > 0


def test_every_exception_is_in_a_transcript() -> None:
    for group, name in OTHER_ENCODINGS | LEFT_OUT:
        assert name in [section.name for section in load_group(group)]
