"""Applies the rules of the cluster check to the requests of servers, and collects the findings."""

from __future__ import annotations

import hashlib
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, cast

from pyredis_cluster.deployment.events.request_texts import (
    command_text,
    pick_one_key_per_slot,
    request_text,
    shape_of,
)
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.execution.table import KEYLESS, ONE_KEY
from pyredis_cluster.finders.callers import UNKNOWN, Caller, Locate, find_caller, is_application
from pyredis_cluster.finders.cluster_check import of_service, rules, violations
from pyredis_cluster.finders.cluster_check.allow_list import AllowList
from pyredis_cluster.finders.cluster_check.findings import Finding, Findings, note_caller, slots_by_key
from pyredis_cluster.finders.cluster_check.report import Report
from pyredis_cluster.finders.cluster_check.spread import SlotDistribution
from pyredis_cluster.finders.command_sets import EVALSHAS, FLUSHES

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.server.cluster.driver import ClusterDriver

_FOR_ALL_NODES: Final = (rules.ONE_NODE, rules.KEYSPACE_EVENTS)
_MAX_CALLER_LOOKUPS: Final = 32
_COUNTED_WITHOUT_KEYS: Final = frozenset({"publish", "subscribe", "psubscribe", "eval", "evalsha"})


@dataclass(slots=True)
class _ShardCoverage:
    """The nodes that a command such as KEYS has reached. It is correct if it reaches all shards."""

    shard_count: int
    nodes: set[str] = field(default_factory=set)
    findings: Findings = field(default_factory=Findings)


class Checker:
    """Checks each request for what would fail on a cluster or a managed service, and then runs it.

    `allowed` lists the cases that the user accepts. `locate` finds the caller of a request from another
    process. With a `profile`, only the rules of that service are checked, unless `for_cluster` adds those of
    a cluster. If the service runs an older Redis, INFO and HELLO report that version, so that libraries send
    the same commands as they would there.
    """

    def __init__(
        self,
        allowed: AllowList,
        locate: Locate | None = None,
        profile: Profile | None = None,
        *,
        for_cluster: bool = False,
    ) -> None:
        self.title = "Redis cluster check" if profile is None else f"Redis check for {profile.title}"
        self.profile = profile
        self._for_cluster = for_cluster or profile is None
        self._senders: dict[tuple[str, ...], tuple[int, Caller]] = {}
        """For a client and a command in this test, how often it broke the profile, and from where."""
        self._locate = locate
        self._wanted_scripts: set[bytes] = set()
        """The digests of the scripts that clients have asked for."""
        self._always_allowed = allowed
        self._allowed = allowed
        self._test = ""
        self.is_paused = False
        """Set while a test is repeated. The servers still report the version of the profile."""
        self.clear()

    def clear(self) -> None:
        """Forget the findings and counts."""
        self._findings = Findings()
        self._spread = SlotDistribution()
        self._shard_coverage: dict[str, _ShardCoverage] = {}
        self._request_count = 0
        self._allowed_count = 0

    def begin_test(self, test: str, allowed: AllowList) -> None:
        """Attribute the following requests to `test`, whose own allow list is `allowed`."""
        self._findings.merge(self._findings_for_missed_shards())
        self._shard_coverage = {}
        self._senders = {}
        self._test = test
        self._allowed = AllowList(self._always_allowed.entries + allowed.entries)

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Check a request, and run it."""
        entry = session.server.table.find(argv)
        if entry is not None and entry.takes(len(argv)) and self._should_check(session):
            self._check_request(session, entry, argv)
        server = session.server
        usual_release = server.service_release
        if self.profile is not None and (release := self.profile.choose_reported_release(server.version)):
            server.service_release = release
        try:
            proceed(session, argv)
        finally:
            server.service_release = usual_release

    def _check_request(self, session: Session, entry: Entry, argv: Request) -> None:
        """Apply the rules of a cluster and of the profile to a request, and count it."""
        command = entry.command.name
        keys = _routing_keys(session, entry, argv)
        found = violations.check_request(session, entry, argv, keys) if self._for_cluster else []
        is_counted = bool(keys or found)  # A handshake alone must not make the check pass.
        if self._for_cluster:
            self._note_wanted_scripts(command, argv)
            if self._is_harmless(session, command, argv):
                found = [violation for violation in found if violation.rule is not rules.ONE_NODE]
        if self.profile is not None:
            found = _merge_violations(of_service.check_request(self.profile, session, entry, argv), found)
            if found or command in _COUNTED_WITHOUT_KEYS:
                is_counted = True
        if is_counted:
            self._request_count += 1
        # EXEC has the keys of its commands, whose requests have been counted.
        self._count_keys(keys, requests=0 if entry.key_mode == KEYLESS else 1)
        self._note_violations(session, found)

    def _should_check(self, session: Session) -> bool:
        """Return whether to check this session: it is the application's, and the check is not paused."""
        return not self.is_paused and is_application(session)

    def _note_wanted_scripts(self, command: str, argv: Request) -> None:
        """Remember the SHA-1 digests of the scripts that EVALSHA or SCRIPT EXISTS asks for."""
        if command in EVALSHAS:
            self._wanted_scripts.add(argv[1].lower())
        elif command == "script|exists":
            self._wanted_scripts.update(digest.lower() for digest in argv[2:])

    def _is_harmless(self, session: Session, command: str, argv: Request) -> bool:
        """Return whether it does not matter that this request reaches only one node of a cluster.

        That holds for a flush that the application has not sent, and for SCRIPT LOAD after EVALSHA or SCRIPT
        EXISTS with the same script: such a client loads the script wherever it is missing.
        """
        if command == "script|load":
            digest = hashlib.sha1(argv[2], usedforsecurity=False).hexdigest().encode()
            return digest in self._wanted_scripts
        if command in FLUSHES:
            caller = self._find_caller(session)
            return caller.is_sent_by_test or not caller.source
        return False

    def _find_caller(self, session: Session) -> Caller:
        """Return the code that has sent the current request, in this process or in another."""
        if self._locate is not None:
            return self._locate(session.address)
        return find_caller(session.address)

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Check a command of a script."""
        if not self._should_check(caller):
            return
        keys = _routing_keys(caller, entry, argv)
        found = violations.check_script_call(caller, script, entry, argv, keys) if self._for_cluster else []
        if self.profile is not None:
            found = _merge_violations(
                of_service.check_script_call(self.profile, caller, script, entry, argv), found
            )
        if found and not self._request_count:  # A script without keys has not been counted.
            self._request_count = 1
        self._count_keys(keys, requests=0)
        self._note_violations(caller, found)

    def _count_keys(self, keys: list[bytes], *, requests: int) -> None:
        """Count keys and requests by slot, in order to detect a hot slot."""
        if not keys or not self._for_cluster:
            return
        allowed = self._allowed
        is_allowed = bool(allowed.entries) and allowed.allows(rules.HOT_SLOT, "", keys)
        self._spread.count(keys, requests, is_allowed=is_allowed)

    def _note_violations(self, session: Session, found: list[violations.Violation]) -> None:
        """Count each violation as allowed, or add it to a finding."""
        allowed = self._allowed
        for violation in found:
            caller = None
            if violation.rule.source:  # A profile's rule is only a warning for the suite's own requests.
                caller = self._find_sender(session, violation)
                if caller.is_in_test_file:
                    violation = violation._replace(rule=_downgrade_to_set_up_warning(violation.rule))
            if allowed.entries and allowed.allows(violation.rule, violation.command, violation.keys):
                self._allowed_count += 1
            else:
                self._add_to_finding(session, violation, caller)

    def _find_sender(self, session: Session, violation: violations.Violation) -> Caller:
        """Find the caller of a request. After many similar requests, reuse the last result."""
        subject = (session.address, violation.command)
        count, caller = self._senders.get(subject, (0, UNKNOWN))
        if count < _MAX_CALLER_LOOKUPS or caller.is_in_test_file or self._locate:
            caller = self._find_caller(session)
        self._senders[subject] = count + 1, caller
        return caller

    def _add_to_finding(
        self, session: Session, violation: violations.Violation, caller: Caller | None
    ) -> None:
        """Count a violation in its finding. `caller` is None if it has not been looked up yet."""
        keys = pick_one_key_per_slot(violation.keys)
        shapes = sorted(set(map(shape_of, keys)))
        findings = self._select_findings(session, violation)
        finding = findings.group(violation.rule.name, command_text(violation.command), shapes)
        if not finding.count:
            finding.example = request_text(*violation.requests)
            finding.slots = slots_by_key(keys)
            finding.problem = violation.rule.problem
            finding.advice = violation.rule.advice
            finding.source = violation.rule.source
        finding.count += 1
        if caller is None and self._needs_caller(finding):
            caller = self._find_caller(session)
        if caller is not None:
            test = caller.test if self._locate else self._test
            note_caller(finding, caller, test)

    def _needs_caller(self, finding: Finding) -> bool:
        """Return whether to look up the caller of a finding's latest request.

        The lookup is slow, so a frequent finding gets it only once in each test, and whenever its count
        doubles.
        """
        if self._locate is not None:  # Only the other process knows which test is running.
            return True
        if self._test and finding.tests[-1:] != [self._test]:  # This is the first time in this test.
            return True
        is_power_of_two = finding.count.bit_count() == 1
        return finding.count < _MAX_CALLER_LOOKUPS or is_power_of_two

    def _select_findings(self, session: Session, violation: violations.Violation) -> Findings:
        """Return the collection of findings in which to count a violation.

        On a cluster, a command such as KEYS is correct if the client sends it to every shard. Its findings
        are therefore kept apart, together with the nodes that it has reached, until the test ends.
        """
        server = session.server
        if server.cluster is None or violation.rule not in _FOR_ALL_NODES:
            return self._findings
        nodes = cast("ClusterDriver", server.cluster).core.state.nodes.values()
        shard_count = sum(1 for node in nodes if node.slot_count)
        coverage = self._shard_coverage.setdefault(violation.command, _ShardCoverage(shard_count))
        coverage.nodes.add(server.run_id)
        return coverage.findings

    def _findings_for_missed_shards(self) -> list[Finding]:
        """Return the findings for commands such as KEYS that have not reached all shards."""
        findings: list[Finding] = []
        for coverage in list(self._shard_coverage.values()):
            if len(coverage.nodes) < coverage.shard_count:
                findings.extend(coverage.findings)
        return findings

    def report(self) -> Report:
        """Return the findings so far."""
        findings = Findings()
        findings.merge([*self._findings, *self._findings_for_missed_shards(), *self._spread.hot_slots()])
        return Report(findings.join_by_line(), self._request_count, self._allowed_count)

    def export(self) -> dict[str, Any]:
        """Return the findings and counts as built-in types, for `merge` in another process."""
        return {
            "findings": list(map(asdict, [*self._findings, *self._findings_for_missed_shards()])),
            "spread": self._spread.counts,
            "requests": self._request_count,
            "allowed": self._allowed_count,
        }

    def merge(self, exported: dict[str, Any]) -> None:
        """Add the result of `export` of another checker."""
        self._findings.merge(Finding(**fields) for fields in exported["findings"])
        self._spread.merge(exported["spread"])
        self._request_count += exported["requests"]
        self._allowed_count += exported["allowed"]


def _routing_keys(session: Session, entry: Entry, argv: Request) -> list[bytes]:
    """Return the keys by which a cluster would route a request."""
    if entry.key_mode == ONE_KEY:
        return argv[1:2]
    return routed_keys(session, entry, argv)


def _merge_violations(
    of_profile: list[violations.Violation], of_cluster: list[violations.Violation]
) -> list[violations.Violation]:
    """Combine both lists. If both have a violation of the same rule, keep only the profile's."""
    names = {violation.rule.name for violation in of_profile}
    return of_profile + [violation for violation in of_cluster if violation.rule.name not in names]


def _downgrade_to_set_up_warning(rule: rules.Rule) -> rules.Rule:
    """Turn a profile's rule into the warning for requests that the suite itself sends."""
    problem = f"{rule.problem}. The suite itself sends it, so this matters only if the suite is to run there"
    return replace(rule, name=rules.SET_UP.name, is_error=False, problem=problem)
