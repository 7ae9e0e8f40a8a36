"""Applies the rules of the cluster check to the requests of servers, and collects the findings."""

from __future__ import annotations

import hashlib
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, cast

from pyredis_cluster.deployment.events.request_texts import (
    command_text,
    one_of_each_slot,
    request_text,
    shape_of,
)
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.execution.table import KEYLESS, ONE_KEY
from pyredis_cluster.finders.callers import UNKNOWN, Caller, Locate, caller_of, is_application
from pyredis_cluster.finders.cluster_check import of_service, rules, violations
from pyredis_cluster.finders.cluster_check.allow_list import AllowList
from pyredis_cluster.finders.cluster_check.findings import Finding, Findings, slots_by_key
from pyredis_cluster.finders.cluster_check.report import Report
from pyredis_cluster.finders.cluster_check.spread import Spread

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.server.cluster.driver import ClusterDriver

_FOR_ALL_NODES: Final = (rules.ONE_NODE, rules.KEYSPACE_EVENTS)
_MOST_LOCATED: Final = 32
_OF_KEYLESS_APPLICATIONS: Final = frozenset({"publish", "subscribe", "psubscribe", "eval", "evalsha"})


@dataclass(slots=True)
class _Round:
    """The uses of a command such as KEYS on a cluster. They are right if they reach all shards."""

    shard_count: int
    nodes: set[str] = field(default_factory=set)
    findings: Findings = field(default_factory=Findings)


class Checker:
    """An `Interceptor` that changes no request and no reply. `allowed` accepts known cases in all tests.

    `locate` finds the callers and tests of requests that come from another process. With a `profile`, the
    check reports what that service would refuse, and with `for_cluster` also the rest. INFO and HELLO
    then report the version of an older service, so that libraries send the commands that they would there.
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
        self._always_allowed = self._allowed = allowed
        self._test = ""
        self.is_paused = False
        """Set while a test is repeated. The servers still report the version of the profile."""
        self.clear()

    def clear(self) -> None:
        """Forget the findings and counts."""
        self._findings = Findings()
        self._spread = Spread()
        self._rounds: dict[str, _Round] = {}
        self._request_count = self._allowed_count = 0

    def begin_test(self, test: str, allowed: AllowList) -> None:
        """Count the next requests as those of `test`, in which `allowed` accepts further cases."""
        self._findings.merge(self._of_incomplete_rounds())
        self._rounds, self._senders = {}, {}
        self._test = test
        self._allowed = AllowList(self._always_allowed.entries + allowed.entries)

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Check a request, and run it."""
        entry = session.server.table.find(argv)
        if entry is not None and entry.takes(len(argv)) and self._checks(session):
            keys = argv[1:2] if entry.key_mode == ONE_KEY else routed_keys(session, entry, argv)
            found = violations.of_request(session, entry, argv, keys) if self._for_cluster else []
            is_checked = bool(keys or found)
            if self._for_cluster and self._is_harmless(session, entry.command.name, argv):
                found = [each for each in found if each.rule is not rules.ONE_NODE]
            if self.profile is not None:
                found = _joined(of_service.of_request(self.profile, session, entry, argv), found)
                is_checked |= entry.command.name in _OF_KEYLESS_APPLICATIONS
            self._request_count += is_checked or bool(found)
            self._note(session, found, keys, requests=int(entry.key_mode != KEYLESS))  # EXEC adds none.
        server, own = session.server, session.server.service_release
        if self.profile is not None:
            server.service_release = self.profile.release_instead_of(server.version) or own
        try:
            proceed(session, argv)
        finally:
            server.service_release = own

    def _checks(self, session: Session) -> bool:
        return not self.is_paused and is_application(session)

    def _is_harmless(self, session: Session, command: str, argv: Request) -> bool:
        """Whether this is a suite's own FLUSHDB, or a client loads a script on the node that lacked it."""
        if command.startswith("evalsha"):
            self._wanted_scripts.add(argv[1].lower())
        elif command == "script|exists":
            self._wanted_scripts.update(map(bytes.lower, argv[2:]))
        elif command == "script|load":
            return hashlib.sha1(argv[2], usedforsecurity=False).hexdigest().encode() in self._wanted_scripts
        elif command in ("flushdb", "flushall"):
            caller = (self._locate or caller_of)(session.address)
            return caller.is_own or not caller.source
        return False

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Check a command of a script."""
        if self._checks(caller):
            keys = argv[1:2] if entry.key_mode == ONE_KEY else routed_keys(caller, entry, argv)
            found = violations.of_script_call(caller, script, entry, argv, keys) if self._for_cluster else []
            if self.profile is not None:
                found = _joined(of_service.of_script_call(self.profile, caller, script, entry, argv), found)
            self._request_count = self._request_count or int(bool(found))  # The script may have no keys.
            self._note(caller, found, keys, requests=0)

    def _note(
        self, session: Session, found: list[violations.Violation], keys: list[bytes], *, requests: int
    ) -> None:
        allowed = self._allowed
        if keys and self._for_cluster:
            is_allowed = bool(allowed.entries) and allowed.allows(rules.HOT_SLOT, "", keys)
            self._spread.count(keys, requests, is_allowed=is_allowed)
        for violation in found:
            caller = self._sender_of(session, violation) if violation.rule.source else None
            if caller is not None and caller.is_of_suite:
                violation = violation._replace(rule=_as_set_up(violation.rule))
            if allowed.entries and allowed.allows(violation.rule, violation.command, violation.keys):
                self._allowed_count += 1
            else:
                self._add(session, violation, caller)

    def _sender_of(self, session: Session, violation: violations.Violation) -> Caller:
        """The code that sends a request. After many of a kind, the latest from the application will do."""
        subject = (session.address, violation.command)
        count, caller = self._senders.get(subject, (0, UNKNOWN))
        if count < _MOST_LOCATED or caller.is_of_suite or self._locate:
            caller = (self._locate or caller_of)(session.address)
        self._senders[subject] = count + 1, caller
        return caller

    def _add(self, session: Session, violation: violations.Violation, caller: Caller | None) -> None:
        keys = one_of_each_slot(violation.keys)
        shapes = sorted(set(map(shape_of, keys)))
        findings = self._findings_for(session, violation)
        finding = findings.group(violation.rule.name, command_text(violation.command), shapes)
        if not finding.count:
            finding.example, finding.slots = request_text(*violation.requests), slots_by_key(keys)
            rule = violation.rule
            finding.problem, finding.advice, finding.source = rule.problem, rule.advice, rule.source
        finding.count += 1
        is_new_test = bool(self._test) and finding.tests[-1:] != [self._test]
        # The search for the line takes longer than a request. So do it once in each test, and after the first
        # requests of a finding only for the 64th, 128th, ...
        is_due = is_new_test or finding.count < _MOST_LOCATED or finding.count.bit_count() == 1
        if caller is not None or self._locate or is_due:
            caller = caller or (self._locate or caller_of)(session.address)
            test = caller.test if self._locate else self._test
            for known, new in (
                (finding.tests, test),
                (finding.lines, caller.line),
                (finding.functions, caller.function),
                (finding.wrappers, caller.wrapper),
            ):
                if new and new not in known:
                    known.append(new)

    def _findings_for(self, session: Session, violation: violations.Violation) -> Findings:
        server = session.server
        if server.cluster is None or violation.rule not in _FOR_ALL_NODES:
            return self._findings
        nodes = cast("ClusterDriver", server.cluster).core.state.nodes.values()
        shard_count = sum(bool(node.slot_count) for node in nodes)
        round_ = self._rounds.setdefault(violation.command, _Round(shard_count))
        round_.nodes.add(server.run_id)
        return round_.findings

    def _of_incomplete_rounds(self) -> list[Finding]:
        rounds = [each for each in list(self._rounds.values()) if len(each.nodes) < each.shard_count]
        return [finding for each in rounds for finding in each.findings]

    def report(self) -> Report:
        """The findings so far."""
        findings = Findings()
        findings.merge([*self._findings, *self._of_incomplete_rounds(), *self._spread.hot_slots()])
        return Report(findings.by_line(), self._request_count, self._allowed_count)

    def export(self) -> dict[str, Any]:
        """All that was collected, in built-in types, for `merge` in another process."""
        return {
            "findings": list(map(asdict, [*self._findings, *self._of_incomplete_rounds()])),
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


def _joined(
    of_profile: list[violations.Violation], of_cluster: list[violations.Violation]
) -> list[violations.Violation]:
    """Both lists, but a rule only once."""
    names = {each.rule.name for each in of_profile}
    return of_profile + [each for each in of_cluster if each.rule.name not in names]


def _as_set_up(rule: rules.Rule) -> rules.Rule:
    problem = f"{rule.problem}. The suite itself sends it, so this matters only if the suite is to run there"
    return replace(rule, name=rules.SET_UP.name, is_error=False, problem=problem)
