"""Finds the requests that a managed service would refuse, and describes them for the report."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.profiles import rule_checks
from pyredis_cluster.finders.callers import is_internal_client_name
from pyredis_cluster.finders.cluster_check import rules
from pyredis_cluster.finders.cluster_check.violations import Violation, transaction_requests
from pyredis_cluster.finders.command_sets import SCRIPT_CALLS
from pyredis_cluster.protocol.numbers import integer_or_none

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile, Rule
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_OPTIONAL_HANDSHAKE: Final = frozenset({"client|setinfo", "client|maint_notifications"})
"""Client libraries send these when they connect, and go on after an error."""
_SENT_BY_NODES: Final = frozenset({"psync", "replconf", "restore-asking"})
_SERVICE_PROBLEMS: Final = {
    rules.CROSS_SLOT.name: "has keys of several slots, which {service} refuses",
    rules.TRANSACTION.name: "begins a transaction with keys of several slots, which {service} refuses",
    rules.UNDECLARED_KEY.name: "runs a script that uses a key outside the slot of its declared keys, which "
    "does not work on {service}",
    rules.DATABASE.name: "needs a database that {service} does not have",
}
"""The problem texts that name the service, for those rules whose own text is about a cluster."""
_ADVICE_BY_COMMAND: Final = {
    "keys": "Use SCAN with MATCH.",
    "config": "Change settings in the service's console or API. Make the application work without CONFIG,"
    " or look for a library option that disables it.",
    "client|setname": "Do not set a client name, or use a library version that ignores this error.",
    "client|list": "Look for an option or a newer version of the library that avoids this command.",
    "client|tracking": "Turn client-side caching off.",
    "psubscribe": "Subscribe to each channel by its name, with SUBSCRIBE or SSUBSCRIBE.",
    "wait": "Remove WAIT, and do not assume that a write has reached a replica.",
    "function": "Use EVAL or EVALSHA.",
    "fcall": "Use EVAL or EVALSHA.",
}


def check_request(profile: Profile, session: Session, entry: Entry, argv: Request) -> list[Violation]:
    """Return a violation for each rule of the service that a request breaks. Call this before it runs."""
    name = rule_checks.full_name(entry, argv)
    if name in _OPTIONAL_HANDSHAKE or name in _SENT_BY_NODES:
        return []
    if name == "client|setname" and is_internal_client_name(argv[-1]):
        return []
    if entry.subcommands and len(argv) > 1:
        return []  # This server does not know the subcommand either.
    rule_violation = rule_checks.find_in_request(profile, session, entry, argv)
    if rule_violation is None:
        return _check_fixed_settings(profile, name, argv)
    requests = [argv]
    if rule_violation.kind == "transaction":
        name = "multi"
        requests = transaction_requests(session)
    violation = Violation(rules.RULES[rule_violation.kind], name, rule_violation.keys, requests)
    return [_reword_for_service(violation, profile, rule_violation.rule)]


def _check_fixed_settings(profile: Profile, name: str, argv: Request) -> list[Violation]:
    """Return a violation if a request needs a database or keyspace events that the service lacks.

    `rule_checks` does not check these, because they follow from the service's configuration.
    """
    setting = profile.find_fixing_rule("databases")
    if setting is not None and _highest_database(name, argv) >= int(setting.value["databases"]):
        violation = Violation(rules.DATABASE, name, keys=(), requests=[argv])
        return [_reword_for_service(violation, profile, setting)]
    is_subscribe = name in ("subscribe", "psubscribe")
    # The channels of keyspace events begin with __keyspace or __keyevent.
    if is_subscribe and any(channel.startswith(b"__key") for channel in argv[1:]):
        setting = profile.find_fixing_rule("notify-keyspace-events")
        if setting is not None and not setting.value["notify-keyspace-events"]:
            violation = Violation(rules.NO_KEYSPACE_EVENTS, name, keys=(), requests=[argv])
            return [_reword_for_service(violation, profile, setting)]
    return []


def check_script_call(
    profile: Profile, caller: Session, script: Request, entry: Entry, argv: Request
) -> list[Violation]:
    """Return a violation for each rule of the service that a script breaks by calling the command `argv`.

    `script` is the request that runs the script, such as EVAL, and `caller` is the client that has sent it.
    """
    rule_violation = rule_checks.find_in_script_call(profile, caller, script, entry, argv)
    if rule_violation is None:
        return []
    name = rule_checks.full_name(entry, argv)
    if rule_violation.rule.kind == "version":
        rule = rules.RULES[rule_violation.kind]
    elif rule_violation.kind == "undeclared_key":
        script_command, _, key_count, *_ = script
        if key_count == b"0" and profile.rule("script_needs_key"):
            return []  # The request that runs the script has already been reported as `keyless_script`.
        rule = rules.UNDECLARED_KEY
        name = script_command.decode("latin-1").lower()
    else:
        rule = rules.REFUSED_IN_SCRIPT
    violation = Violation(rule, name, rule_violation.keys, [argv])
    return [_reword_for_service(violation, profile, rule_violation.rule)]


def _highest_database(name: str, argv: Request) -> int:
    """Return the highest index of a database that a request names, or 0 if it names none."""
    if name in ("select", "move"):
        indexes = argv[-1:]
    elif name == "swapdb":
        indexes = argv[1:]
    elif name == "copy":
        indexes = [index for word, index in pairwise(argv[3:]) if word.lower() == b"db"]
    else:
        return 0
    return max((integer_or_none(index) or 0 for index in indexes), default=0)


def _reword_for_service(violation: Violation, profile: Profile, service_rule: Rule) -> Violation:
    """Return the violation with texts that name the service, and the advice and source of its rule."""
    rule = violation.rule
    problem = _SERVICE_PROBLEMS.get(rule.name, rule.problem)
    reworded_rule = replace(
        rule,
        problem=problem.format(service=profile.title, value=service_rule.value),
        advice=service_rule.fix or _default_advice(rule, violation.command),
        source=f"{service_rule.source} ({service_rule.date})",
    )
    return violation._replace(rule=reworded_rule)


def _default_advice(rule: rules.Rule, command: str) -> str:
    """Return the advice for a command that breaks a rule, if the profile has none."""
    if rule is rules.REFUSED_COMMAND:
        if command in _ADVICE_BY_COMMAND:
            return _ADVICE_BY_COMMAND[command]
        parent_command, _, _ = command.partition("|")
        return _ADVICE_BY_COMMAND.get(parent_command, rule.advice)
    if rule is rules.CROSS_SLOT and command in SCRIPT_CALLS:
        return "Give the keys one hash tag. A library may have a prefix for that, such as {jobs}."
    if rule is rules.DATABASE:
        return "Use database 0, and separate the data by prefixes of the keys."
    return rule.advice
