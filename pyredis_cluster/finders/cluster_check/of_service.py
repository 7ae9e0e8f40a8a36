"""Decides what the service of a profile would refuse, and words that for the report."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.profiles import breaches
from pyredis_cluster.finders.callers import is_our_name
from pyredis_cluster.finders.cluster_check import rules
from pyredis_cluster.finders.cluster_check.violations import Violation, transaction_of
from pyredis_cluster.protocol.numbers import integer_or_none

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile, Rule
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_FORGIVEN: Final = frozenset({"client|setinfo", "client|maint_notifications"})
"""Client libraries send these when they connect, and go on after an error."""
_OF_NODES: Final = frozenset({"psync", "replconf", "restore-asking"})
_PROBLEMS: Final = {
    rules.CROSS_SLOT.name: "has keys of several slots, which {service} refuses",
    rules.TRANSACTION.name: "begins a transaction with keys of several slots, which {service} refuses",
    rules.UNDECLARED_KEY.name: "runs a script that uses a key outside the slot of its declared keys, which "
    "does not work on {service}",
    rules.DATABASE.name: "needs a database that {service} does not have",
}
"""In place of the texts about a cluster."""
_REMEDIES: Final = {
    "keys": "Use SCAN with MATCH: in redis-py, scan_iter().",
    "config": "Change settings in the service's console or API. Let the application go on without CONFIG, or "
    "look for an option of the library that leaves it out.",
    "client|setname": "Give connections no name, or take a version of the library that goes on without one.",
    "client|list": "Look for an option or a newer version of the library that does without it.",
    "client|tracking": "Turn client-side caching off.",
    "psubscribe": "Subscribe to each channel by its name, with SUBSCRIBE or SSUBSCRIBE.",
    "wait": "Leave WAIT out, and do not count on a write having reached a replica.",
    "function": "Use EVAL or EVALSHA.",
    "fcall": "Use EVAL or EVALSHA.",
}


def of_request(profile: Profile, session: Session, entry: Entry, argv: Request) -> list[Violation]:
    """What the service would refuse of a client's request. Call this before the request runs."""
    name = breaches.full_name(entry, argv)
    if name in _FORGIVEN or name in _OF_NODES or (name == "client|setname" and is_our_name(argv[-1])):
        return []
    if entry.subcommands and len(argv) > 1:
        return []  # This server does not know the subcommand either.
    if breach := breaches.of_request(profile, session, entry, argv):
        is_exec = breach.kind == "transaction"
        name, requests = ("multi", transaction_of(session)) if is_exec else (name, [argv])
        return [_violation(profile, breach.kind, breach.rule, name, breach.keys, requests)]
    # On a server with the service's settings, these two need no rule of their own.
    rule = profile.fixing("databases")
    if rule is not None and _highest_database(name, argv) >= int(rule.value["databases"]):
        return [_violation(profile, rules.DATABASE.name, rule, name, (), [argv])]
    if name in ("subscribe", "psubscribe") and any(channel.startswith(b"__key") for channel in argv[1:]):
        rule = profile.fixing("notify-keyspace-events")
        if rule is not None and not rule.value["notify-keyspace-events"]:
            return [_violation(profile, rules.NO_KEYSPACE_EVENTS.name, rule, name, (), [argv])]
    return []


def of_script_call(
    profile: Profile, caller: Session, script: Request, entry: Entry, argv: Request
) -> list[Violation]:
    """What the service would refuse of the command `argv` in the script that `script` has started."""
    breach = breaches.of_script_call(profile, caller, script, entry, argv)
    if breach is None:
        return []
    if breach.rule.kind == "version":
        kind, name = str(breach.kind), breaches.full_name(entry, argv)
    elif breach.kind != "undeclared_key":
        kind, name = rules.REFUSED_IN_SCRIPT.name, breaches.full_name(entry, argv)
    elif script[2] == b"0" and profile.rule("script_needs_key"):
        return []  # That has been reported.
    else:
        kind, name = breach.kind, script[0].decode("latin-1").lower()
    return [_violation(profile, kind, breach.rule, name, breach.keys, [argv])]


def _highest_database(name: str, argv: Request) -> int:
    words = argv[-1:] if name in ("select", "move") else argv[1:] if name == "swapdb" else []
    if name == "copy":
        words = [index for word, index in pairwise(argv[3:]) if word.lower() == b"db"]
    return max((integer_or_none(word) or 0 for word in words), default=0)


def _violation(
    profile: Profile, kind: str, broken: Rule, command: str, keys: Sequence[bytes], requests: list[Request]
) -> Violation:
    rule = rules.RULES[kind]
    worded = replace(
        rule,
        problem=_PROBLEMS.get(kind, rule.problem).format(service=profile.title, value=broken.value),
        advice=broken.fix or _remedy(rule, command),
        source=f"{broken.source} ({broken.date})",
    )
    return Violation(worded, command, keys, requests)


def _remedy(rule: rules.Rule, command: str) -> str:
    if rule is rules.REFUSED_COMMAND:
        return _REMEDIES.get(command) or _REMEDIES.get(command.partition("|")[0], rule.advice)
    if rule is rules.CROSS_SLOT and command.startswith(("eval", "fcall")):
        return "Give the keys one hash tag. A library may have a prefix for that, such as {jobs}."
    if rule is rules.DATABASE:
        return "Use database 0, and separate the data by prefixes of the keys."
    return rule.advice
