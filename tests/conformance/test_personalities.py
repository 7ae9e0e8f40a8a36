"""With `--redis-version` or `--valkey-version`, our server replies to the transcripts like that server.

The files in `differences/` list the permanent differences. A line there that is no longer needed fails the
test, and so does a pattern that also matches equal replies. By default, only the groups run in which versions
differ most. PYREDIS_TEST_PERSONALITIES=all runs all groups, over RESP2 and RESP3, standalone and as a cluster
node.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from pyredis_cluster.version import DEFAULT, RELEASES, has, name_of
from pyredis_cluster.version import version as redis_version
from tests.conformance.command_table import command_docs, command_infos, text
from tests.conformance.comparison import same_reply
from tests.conformance.runner import Target, run_section
from tests.conformance.transcript import Section, Step, all_groups, load_group, newer_groups
from tests.conformance.verdicts import shorten, show
from tests.support.servers import our_program, real_program
from tests.support.wire import Node

pytestmark = [pytest.mark.slow, pytest.mark.real_server]

EVERYTHING = os.environ.get("PYREDIS_TEST_PERSONALITIES") == "all"
MODES = [(2, False), (3, False), (2, True), (3, True)]
VERSIONS = [name for name in map(name_of, RELEASES) if name not in ("7.2", "8.4")]
"""The versions to compare. `test_transcripts.py` has 7.2, and no package has a binary of 8.4."""
DIFFER_MOST = ["cluster", "connection", "errors_arity", "expiry", "server", "strings"]
BY_DEFAULT = ["6.2", "7.0", "8.2", "8.6", "valkey-9.1"]
DIFFERENCES = Path(__file__).parent / "differences"
MARKS = {"resp3", "standalone", "cluster", "perhaps"}
"""Words in the list of differences: the difference exists only with RESP3, in one mode, or by chance."""


class Pair(NamedTuple):
    """A real server, and our server that emulates its version."""

    real: Target
    ours: Target

    def run(self, section: Section, resp: int) -> Iterator[tuple[Step, bytes, bytes]]:
        """Run a section on both servers. Yields each step with the real reply and ours."""
        with ThreadPoolExecutor(2) as pool:
            replies = list(pool.map(lambda target: run_section(target, section, resp), self))
        yield from zip(section.steps, *replies, strict=True)


class Difference(NamedTuple):
    """A known difference from real Redis, as a line of `differences/*.txt` describes it."""

    versions: frozenset[str]
    marks: frozenset[str]
    group: str
    section: str
    pattern: str

    def covers(self, version: str, section: Section, *, resp: int, cluster: bool) -> bool:
        """Whether this difference can occur in a section, with this version, protocol and mode."""
        return (
            version in self.versions
            and ("resp3" not in self.marks or resp == 3)
            and ("standalone" if cluster else "cluster") not in self.marks
            and fnmatchcase(section.group, self.group)
            and fnmatchcase(section.name, self.section)
        )

    def matches(self, step: Step) -> bool:
        """Whether the list allows our reply to this step to differ from that of real Redis.

        Call this only for sections that `covers` accepts.
        """
        return self.is_whole_section or fnmatchcase(step.text, self.pattern)

    @property
    def is_whole_section(self) -> bool:
        """Whether all lines of the section may differ."""
        return self.pattern == "**"

    def subject(self, section: Section, step: Step) -> str:
        """The name of this difference in test results: the section, and the line or `**` for all lines.

        The test fails if no reply with this name differs, since the list of known differences is then
        outdated.
        """
        text = "**" if self.is_whole_section else step.text
        return f"{section.name} / {shorten(text, 200)}"


@cache
def differences() -> list[Difference]:
    """Read the list of known differences from `differences/*.txt`.

    Its lines are `VERSIONS [MARKS] GROUP / SECTION / LINE`, where the last two are patterns.
    """
    found = []
    texts = [path.read_text(encoding="utf-8") for path in sorted(DIFFERENCES.glob("*.txt"))]
    for line in "\n".join(texts).splitlines():
        if line and not line.startswith("#"):
            place, section, pattern = line.split(" / ", 2)
            versions, *marks, group = place.split()
            known = Difference(frozenset(versions.split(",")), frozenset(marks), group, section, pattern)
            assert known.marks <= MARKS, line
            found.append(known)
    return found


@pytest.fixture(scope="module")
def pair() -> Iterator[Callable[[str, bool], Pair]]:
    """A function that starts a real server and ours, which emulates it, and returns both.

    Its arguments are the Redis version and whether to use cluster mode.
    """
    pairs: dict[tuple[str, bool], Pair] = {}

    def find(version: str, cluster: bool) -> Pair:
        program = real_program(version)
        release = RELEASES[redis_version(version)]
        if program.version != release:
            # Skip the test if another release of this version is installed: its bugs differ from those that
            # our server imitates.
            pytest.skip(f"no Redis {release} on this machine")
        if (version, cluster) not in pairs:
            one = Pair(Target(program, cluster=cluster), Target(our_program(version), cluster=cluster))
            pairs[version, cluster] = one
            with ThreadPoolExecutor(2) as pool:
                list(pool.map(lambda target: target.control("PING"), one))
        return pairs[version, cluster]

    yield find
    for one in pairs.values():
        for target in one:
            target.stop()


def _cases() -> Iterator[object]:
    for version in VERSIONS if EVERYTHING else BY_DEFAULT:
        newer = newer_groups() if redis_version(version) > DEFAULT else []
        for group in [*(all_groups() if EVERYTHING else DIFFER_MOST), *newer]:
            for resp, cluster in (
                MODES if EVERYTHING else [(3, True), (2, False)] if group in newer else MODES[:1]
            ):
                name = f"{version}-{group}-{'c' if cluster else 'r'}{resp}"
                yield pytest.param(version, group, resp, cluster, id=name)


@pytest.mark.parametrize(("version", "group", "resp", "cluster"), list(_cases()))
def test_transcripts(
    version: str, group: str, resp: int, cluster: bool, pair: Callable[[str, bool], Pair]
) -> None:
    """Our raw replies equal those of the emulated Redis version, except for known differences."""
    servers = pair(version, cluster)
    unknown: list[str] = []
    expected: set[str] = set()
    found: set[str] = set()
    for section in load_group(group):
        if not section.runs_in(resp=resp, cluster=cluster) or not has(redis_version(version), section.since):
            continue
        known = [each for each in differences() if each.covers(version, section, resp=resp, cluster=cluster)]
        for step, real, ours in servers.run(section, resp):
            covering = [each for each in known if each.matches(step)]
            expected |= {each.subject(section, step) for each in covering if "perhaps" not in each.marks}
            if same_reply(real, ours, step.comparison):
                continue
            found |= {each.subject(section, step) for each in covering}
            if not covering:
                unknown.append(
                    f"{section.name}, line {step.line}: {shorten(step.text, 200)}\n"
                    f"    real: {show(real)}\n    ours: {show(ours)}"
                )
    unneeded = [f"{each}: equal, but listed in {DIFFERENCES.name}" for each in sorted(expected - found)]
    if unknown or unneeded:
        listed = "\n  ".join(unknown + unneeded)
        pytest.fail(f"{group}.txt, Redis {version}: {len(unknown)} differ\n  {listed}", pytrace=False)


def test_every_difference_is_in_a_transcript() -> None:
    sections = [section for group in all_groups() + newer_groups() for section in load_group(group)]
    unused = [
        " / ".join(each[2:])
        for each in differences()
        for version in each.versions
        if not any(
            each.covers(version, section, resp=3, cluster="cluster" in each.marks)
            and any(map(each.matches, section.steps))
            for section in sections
        )
    ]
    assert unused == []


@pytest.mark.parametrize("version", ["7.0", "7.4"])
def test_commands(version: str, pair: Callable[[str, bool], Pair]) -> None:
    """COMMAND describes all commands like this version of Redis, and lists no commands of later ones.

    History and arguments in COMMAND DOCS are equal, too, except for a few commands.
    """
    real, ours = pair(version, False)
    theirs = command_infos(real)
    for name, info in command_infos(ours).items():
        assert info.fields == theirs[name].fields, name
    documented = command_docs(real)
    differ = {
        name
        for name, docs in command_docs(ours).items()
        for field in ("history", "arguments")
        if docs[field] != documented[name][field]
    }
    assert differ == WORDED_OTHERWISE[version]


WORDED_OTHERWISE = {
    "7.0": {
        *("client|kill", "client|list", "command|getkeys", "command|getkeysandflags", "config|get"),
        *("migrate", "psubscribe", "xinfo|stream", "module|loadex"),
    },
    "7.4": {"georadius_ro", "georadiusbymember", "georadiusbymember_ro"},
}
"""By emulated version, the commands whose arguments or history COMMAND DOCS describes as in Redis 7.2.

They accept the same arguments as in the real version.
"""


def test_commands_of_6_2(pair: Callable[[str, bool], Pair]) -> None:
    """COMMAND describes every command as Redis 6.2 does, with only seven fields."""
    tables = []
    for target in pair("6.2", False):
        nodes = target.control("COMMAND").items
        tables.append({text(node.items[0]): _brief(node) for node in nodes})
        assert text(target.control("COMMAND", "COUNT")) == str(len(nodes))
    real, ours = tables
    assert len(ours) > 150
    # Not compared: only Redis gives MEMORY the flag `movablekeys` (keys at any position).
    del ours["memory"]
    for name, described in ours.items():
        assert described == real[name], name


def _brief(node: Node) -> list[object]:
    _, arity, flags, first, last, step, categories = node.items
    return [
        *map(text, (arity, first, last, step)),
        {text(flag) for flag in flags.items},
        {text(category) for category in categories.items},
    ]


@pytest.mark.parametrize("version", VERSIONS)
def test_fields_of_info(version: str, pair: Callable[[str, bool], Pair]) -> None:
    """INFO has the same sections and fields as that version of Redis, in the same order."""
    shown = []
    for target in pair(version, False):
        reply = text(target.control("INFO", "everything"))
        lines = [line.partition(":")[0] for line in reply.splitlines()]
        shown.append([line for line in lines if not line.startswith(VARYING_FIELDS)])
    assert shown[1] == shown[0]


VARYING_FIELDS = ("cmdstat_", "errorstat_", "latency_percentiles_", "db0", "used_cpu_")


@pytest.mark.parametrize("version", VERSIONS)
def test_directives(version: str, pair: Callable[[str, bool], Pair]) -> None:
    """CONFIG GET has the directives and values of the emulated version, except for known differences.

    These are in NOT_LISTED, GONE and OF_THE_TEST.
    """
    real, ours = (_directives(target) for target in pair(version, False))
    assert {name for name in set(ours) - set(real) if not name.startswith("tls-")} <= NOT_LISTED
    assert set(real) - set(ours) == GONE & set(real)
    for name, value in ours.items():
        if name in real and name not in OF_THE_TEST:
            assert value == real[name], name


def _directives(target: Target) -> dict[str, str]:
    items = [text(item) for item in target.control("CONFIG", "GET", "*").items]
    return dict(zip(items[::2], items[1::2], strict=True))


GONE = {"gopher-enabled", "lua-replicate-commands"}
"""Directives that only Redis 6.2 has, and which we do not emulate."""
NOT_LISTED = {"replicaof"}
"""Directives that Redis 6.2 only shows if their exact name is requested."""
OF_THE_TEST = {"port", "dir", "bind", "logfile", "pidfile", "maxclients"}
