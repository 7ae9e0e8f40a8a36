"""Applies the rules of the cluster check to the requests of servers, and collects the findings."""

from __future__ import annotations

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
from pyredis_cluster.finders.cluster_check.advice import choose_advice
from pyredis_cluster.finders.cluster_check.allow_list import AllowList
from pyredis_cluster.finders.cluster_check.findings import Finding, Findings, add_caller, slots_by_key
from pyredis_cluster.finders.cluster_check.pipelined_commands import PipelinedCommands, digest_of
from pyredis_cluster.finders.cluster_check.report import Report
from pyredis_cluster.finders.cluster_check.slot_distribution import SlotDistribution
from pyredis_cluster.finders.command_sets import EVALSHAS, FLUSHES

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.server.cluster.driver import ClusterDriver

_RULES_THAT_NEED_ALL_NODES: Final = (rules.ONE_NODE, rules.KEYSPACE_EVENTS)
_MAX_CALLER_LOOKUPS: Final = 32
"""Finding the caller of a request is slow, so it is done less often after this many similar requests."""
_COUNTED_WITHOUT_KEYS: Final = frozenset({"publish", "subscribe", "psubscribe", "eval", "evalsha"})


@dataclass(slots=True)
class _ShardCoverage:
    """The nodes that a command such as KEYS has reached in one test.

    Its `findings` are reported only if it has reached fewer nodes than the cluster has shards.
    """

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
        self._checks_cluster_rules = for_cluster or profile is None
        self._recent_callers: dict[tuple[str, ...], tuple[int, Caller]] = {}
        """By client address and command: how often it broke a service's rule in this test, and its caller."""
        self._recent_violations: dict[tuple[str, ...], tuple[int, Caller]] = {}
        """By rule, command and key patterns: the number of violations in this test, and the last caller."""
        self._locate = locate
        self._requested_scripts: set[bytes] = set()
        """The SHA-1 digests that clients have passed to EVALSHA or SCRIPT EXISTS."""
        self._pipelined_commands = PipelinedCommands(self._find_caller)
        self._always_allowed = allowed
        self._allowed = allowed
        self._test = ""
        self.is_paused = False
        """True while a test is repeated. Nothing is checked then, but INFO keeps the service's version."""
        self.clear()

    def clear(self) -> None:
        """Forget the findings and counts."""
        self._findings = Findings()
        self._slot_distribution = SlotDistribution()
        self._shard_coverage: dict[str, _ShardCoverage] = {}
        self._request_count = 0
        self._allowed_count = 0

    def begin_test(self, test: str, allowed: AllowList) -> None:
        """Attribute the following requests to `test`. `allowed` adds to the allow list during that test."""
        self._findings.merge(self._findings_for_missed_shards())
        self._shard_coverage = {}
        self._recent_callers = {}
        self._recent_violations = {}
        self._pipelined_commands.begin_test()
        self._test = test
        self._allowed = AllowList(self._always_allowed.entries + allowed.entries)

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Check a request, and then run it with `proceed`.

        While it runs, the server reports the Redis version of the profile's service, if that is older.
        """
        entry = session.server.table.find(argv)
        if entry is not None and entry.takes(len(argv)) and self._should_check(session):
            self._check_request(session, entry, argv)
        server = session.server
        previous_release = server.service_release
        if self.profile is not None and (release := self.profile.choose_reported_release(server.version)):
            server.service_release = release
        try:
            proceed(session, argv)
        finally:
            server.service_release = previous_release

    def _check_request(self, session: Session, entry: Entry, argv: Request) -> None:
        """Apply the rules of a cluster and of the profile to a request, and count it."""
        command = entry.command.name
        keys = _routing_keys(session, entry, argv)
        found_violations = []
        if self._checks_cluster_rules:
            found_violations = violations.check_request(session, entry, argv, keys)
            if rule := self._pipelined_commands.find_broken_rule(session, entry, argv):
                found_violations.append(violations.Violation(rule, command, keys[:1], [argv]))
        # The check fails if it has counted no request. A client's handshake alone must not make it pass.
        is_counted = bool(keys or found_violations)
        if self._checks_cluster_rules:
            self._remember_requested_scripts(command, argv)
            if self._is_one_node_enough(session, command, argv):
                found_violations = [
                    violation for violation in found_violations if violation.rule is not rules.ONE_NODE
                ]
        if self.profile is not None:
            profile = self.profile.for_server(session.server.version)
            service_violations = of_service.check_request(profile, session, entry, argv)
            found_violations = _merge_violations(service_violations, found_violations)
            if found_violations or command in _COUNTED_WITHOUT_KEYS:
                is_counted = True
        if is_counted:
            self._request_count += 1
        # EXEC is routed by the keys of its queued commands, which have already been counted as requests.
        self._count_keys(keys, requests=0 if entry.key_mode == KEYLESS else 1)
        for violation in found_violations:
            self._record_violation(session, violation)

    def _should_check(self, session: Session) -> bool:
        """Return whether to check this session: it is the application's, and the check is not paused."""
        return not self.is_paused and is_application(session)

    def _remember_requested_scripts(self, command: str, argv: Request) -> None:
        """Remember the SHA-1 digests of the scripts that EVALSHA or SCRIPT EXISTS asks for."""
        if command in EVALSHAS:
            self._requested_scripts.add(argv[1].lower())
        elif command == "script|exists":
            self._requested_scripts.update(digest.lower() for digest in argv[2:])

    def _is_one_node_enough(self, session: Session, command: str, argv: Request) -> bool:
        """Return whether it is harmless that this request reaches only one node of a cluster.

        A flush is harmless if a test or unknown code sends it, and not the application. SCRIPT LOAD is
        harmless after EVALSHA or SCRIPT EXISTS with the same script, because such a client loads the script
        on each node that lacks it.
        """
        if command == "script|load":
            return digest_of(argv[2]) in self._requested_scripts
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
        """Check the command `argv`, which a script is calling. `caller` has sent the request `script`."""
        if not self._should_check(caller):
            return
        keys = _routing_keys(caller, entry, argv)
        found_violations = []
        if self._checks_cluster_rules:
            found_violations = violations.check_script_call(caller, script, entry, argv, keys)
        if self.profile is not None:
            profile = self.profile.for_server(caller.server.version)
            service_violations = of_service.check_script_call(profile, caller, script, entry, argv)
            found_violations = _merge_violations(service_violations, found_violations)
        # A script without keys may not have been counted, and the report would say that nothing was checked.
        if found_violations and not self._request_count:
            self._request_count = 1
        self._count_keys(keys, requests=0)
        for violation in found_violations:
            self._record_violation(
                caller, violation._replace(declared_keys=violations.keys_of_script(script))
            )

    def _count_keys(self, keys: list[bytes], *, requests: int) -> None:
        """Count keys and requests by slot, in order to detect a hot slot."""
        if not keys or not self._checks_cluster_rules:
            return
        allowed = self._allowed
        is_allowed = bool(allowed.entries) and allowed.allows(rules.HOT_SLOT, "", keys)
        self._slot_distribution.count(keys, requests, is_allowed=is_allowed)

    def _record_violation(self, session: Session, violation: violations.Violation) -> None:
        """Add a violation to its finding. One that the allow list covers is only counted."""
        caller = None
        # Only the rule of a service has a source. If test code breaks it, that is only a warning.
        if violation.rule.source:
            caller = self._find_caller_cached(session, violation)
            if caller.is_in_test_file:
                violation = violation._replace(rule=_downgrade_to_set_up_warning(violation.rule))
        allowed = self._allowed
        if allowed.entries and allowed.allows(violation.rule, violation.command, violation.keys):
            self._allowed_count += 1
        else:
            self._add_to_finding(session, violation, caller)

    def _find_caller_cached(self, session: Session, violation: violations.Violation) -> Caller:
        """Return the code that has sent a request which breaks a service's rule.

        The lookup is slow. After many requests with this command from this client, the last result is reused,
        provided that it is not in a test file and the client runs in this process.
        """
        cache_key = (session.address, violation.command)
        count, caller = self._recent_callers.get(cache_key, (0, UNKNOWN))
        if count < _MAX_CALLER_LOOKUPS or caller.is_in_test_file or self._locate:
            caller = self._find_caller(session)
        self._recent_callers[cache_key] = count + 1, caller
        return caller

    def _add_to_finding(
        self, session: Session, violation: violations.Violation, caller: Caller | None
    ) -> None:
        """Count a violation in its finding. `caller` is None if it has not been looked up yet."""
        keys = pick_one_key_per_slot(violation.keys)
        rule, command = violation.rule.name, command_text(violation.command)
        findings = self._select_findings(session, violation)
        shapes = findings.limit_shapes(rule, command, sorted(set(map(shape_of, keys))))
        if caller is None:
            caller = self._find_caller_sometimes(session, (rule, command, *shapes))
        finding = findings.group(rule, command, shapes, caller.function)
        if not finding.count:
            finding.example = request_text(*violation.requests)
            finding.slots = slots_by_key(keys)
            finding.problem = violation.rule.problem
            all_keys = [*violation.keys, *violation.declared_keys]
            finding.advice = choose_advice(violation.rule, violation.command, session.library_name, all_keys)
            finding.source = violation.rule.source
        finding.count += 1
        add_caller(finding, caller, caller.test if self._locate else self._test)

    def _find_caller_sometimes(self, session: Session, subject: tuple[str, ...]) -> Caller:
        """Return the caller of a request. `subject` is the broken rule, the command and the key patterns.

        The lookup is slow. After the first few such requests of a test, it is therefore done only whenever
        their number doubles. In between, the last result is reused.
        """
        count, caller = self._recent_violations.get(subject, (0, UNKNOWN))
        count += 1
        is_power_of_two = count.bit_count() == 1
        # If the tests run in another process, only that process knows when the next one begins.
        if count < _MAX_CALLER_LOOKUPS or is_power_of_two or self._locate is not None:
            caller = self._find_caller(session)
        self._recent_violations[subject] = count, caller
        return caller

    def _select_findings(self, session: Session, violation: violations.Violation) -> Findings:
        """Return the collection of findings in which to count a violation.

        On a cluster, a command such as KEYS is correct if the client sends it to every shard. Its findings
        are therefore kept apart, together with the nodes that it has reached, until the test ends.
        """
        server = session.server
        if server.cluster is None or violation.rule not in _RULES_THAT_NEED_ALL_NODES:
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
        """Return the report on all requests that have been checked so far."""
        findings = Findings()
        findings.merge(
            [*self._findings, *self._findings_for_missed_shards(), *self._slot_distribution.hot_slots()]
        )
        return Report.from_parts(list(findings), self._request_count, self._allowed_count)

    def export(self) -> dict[str, Any]:
        """Return the findings and counts as built-in types, for `merge` in another process."""
        return {
            "findings": list(map(asdict, [*self._findings, *self._findings_for_missed_shards()])),
            "spread": self._slot_distribution.counts,
            "requests": self._request_count,
            "allowed": self._allowed_count,
        }

    def merge(self, exported: dict[str, Any]) -> None:
        """Add the findings and counts that another checker has returned from `export`."""
        self._findings.merge(Finding(**fields) for fields in exported["findings"])
        self._slot_distribution.merge(exported["spread"])
        self._request_count += exported["requests"]
        self._allowed_count += exported["allowed"]


def _routing_keys(session: Session, entry: Entry, argv: Request) -> list[bytes]:
    """Return the keys by which a cluster would route a request."""
    if entry.key_mode == ONE_KEY:
        return argv[1:2]
    return routed_keys(session, entry, argv)


def _merge_violations(
    service_violations: list[violations.Violation], cluster_violations: list[violations.Violation]
) -> list[violations.Violation]:
    """Combine both lists. If both have a violation of the same rule, keep only that of the service."""
    names = {violation.rule.name for violation in service_violations}
    return service_violations + [
        violation for violation in cluster_violations if violation.rule.name not in names
    ]


def _downgrade_to_set_up_warning(rule: rules.Rule) -> rules.Rule:
    """Turn a service's rule into the warning `set_up`, for a request that test code sends itself."""
    problem = (
        f"{rule.problem}. The test code sends it, so this matters only if you run the tests against the"
        " service"
    )
    return replace(rule, name=rules.SET_UP.name, is_error=False, problem=problem)
