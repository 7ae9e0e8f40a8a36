"""The cluster check reports the lines of the transcripts that a real cluster node refuses, and no others.

Each line runs on a real node that owns all slots, and on a server of ours that is no cluster node.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict, deque
from dataclasses import replace

import pytest

from pyredis_cluster import Server
from pyredis_cluster.finders.cluster_check import rules
from pyredis_cluster.finders.cluster_check.allow_list import AllowList
from pyredis_cluster.finders.cluster_check.checker import Checker
from pyredis_cluster.testing.servers.interception import EVERYWHERE
from tests.conformance import runner
from tests.conformance.transcript import all_groups, load_group
from tests.support.servers import our_program, real_program
from tests.support.wire import RawClient

pytestmark = [pytest.mark.level(3), pytest.mark.real_server]

CONFIG = {"hz": 100, "enable-debug-command": "yes", "enable-protected-configs": "yes"}
REFUSED = re.compile(
    rb"-[^\r]*(CROSSSLOT|in [cC]luster mode|do not hash to the same slot|non local key|'no-cluster' flag)"
)
CASES = [
    *(("7.2", group) for group in all_groups() if group != "script_debugger"),  # whose lines are no requests
    *((version, "generic") for version in ("8.6", "valkey-9.0")),  # with SORT, MOVE and COPY
]


class OurTarget(runner.Target):
    def __init__(self, server):
        super().__init__(our_program())
        self._port = server.port

    def connect(self, timeout_s):
        return RawClient(self._port, timeout_s=timeout_s)


class RecordingChecker(Checker):
    """Lists the broken rules for each request. Those of queued requests count for EXEC, too."""

    def __init__(self):
        super().__init__(AllowList())
        self.broken = defaultdict(deque)
        self._latest = {}
        self._queued = defaultdict(set)

    def intercept(self, session, argv, proceed):
        is_exec = argv[0].upper() == b"EXEC"
        self._latest[session] = self._queued.pop(session, set()) if is_exec else set()
        self.broken[tuple(argv)].append(self._latest[session])
        super().intercept(session, argv, proceed)
        if session.transaction is not None:
            self._queued[session] |= self._latest[session]
        else:
            self._queued.pop(session, None)

    def _add_to_finding(self, session, violation, caller):
        self._latest[session].add(violation.rule)


def verdicts(section, real, ours):
    """Each request of a section with the reply of the real cluster node, and the rules that it breaks."""
    resp = 3 if "resp3" in section.options else 2
    replies = runner.run_section(real, section, resp)
    checker = RecordingChecker()
    with EVERYWHERE.intercept_with(checker):
        runner.run_section(ours, section, resp)
        for step, reply in zip(section.steps, replies, strict=True):
            if REFUSED.search(reply) and step.words and not checker.broken[step.words]:
                # Outside a cluster, an earlier request of the section has blocked the client.
                runner.run_section(ours, replace(section, steps=(step,)), resp)
            if step.words:
                yield (
                    step,
                    reply,
                    checker.broken[step.words].popleft() if checker.broken[step.words] else set(),
                )


@pytest.mark.real_timing  # The real node has half a second for each reply.
@pytest.mark.parametrize(("version", "group"), CASES)
def test_group(version, group, laboratory, monkeypatch, record_property):
    # A section that is meant for the other mode waits in vain for some replies.
    monkeypatch.setattr(runner, "REPLY_LIMIT_S", 0.5)
    monkeypatch.setattr(runner, "POLL_LIMIT_S", 0.1)
    real = laboratory(real_program(version), True)
    directive = "valkey-version" if version.startswith("valkey") else "redis-version"
    wrong, counts = [], Counter()
    with Server(config={**CONFIG, directive: version.removeprefix("valkey-")}) as server:
        ours = OurTarget(server)
        for section in load_group(group):
            for step, reply, broken in verdicts(section, real, ours):
                errors = {rule.name for rule in broken if rule.is_error}
                if REFUSED.search(reply):
                    counts["refused"] += 1
                    if not errors and rules.SPLIT not in broken:
                        wrong.append(f"line {step.line} is not reported: {step.text}: {reply[:90]}")
                # An error, a push or a missing reply is no acceptance. A queued request is judged at EXEC.
                elif not reply.startswith((b"-", b">", b"<", b"+QUEUED")):
                    counts["accepted"] += 1
                    if errors - {rules.UNDECLARED_KEY.name}:
                        wrong.append(f"line {step.line} is accepted, but breaks {errors}: {step.text}")
        ours.stop()
    for name, count in counts.items():
        record_property(name, count)
    assert not wrong, "\n".join(wrong)
