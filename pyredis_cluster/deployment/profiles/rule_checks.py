"""Finds the rule of a profile that a request violates, for servers with a profile and the provider check."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from pyredis_cluster.deployment.profiles.variants import find_form_error
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.protocol.slots import slots_of
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile, Rule
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.protocol.errors import CommandError

_SCRIPTS: Final = frozenset({"eval", "evalsha", "eval_ro", "evalsha_ro"})
_COMMANDS_WITH_SUBCOMMANDS: Final = frozenset(
    {"acl", "client", "cluster", "command", "config", "latency", "memory", "module", "object"}
    | {"pubsub", "script", "slowlog", "xgroup", "xinfo"}
)


class RuleViolation(NamedTuple):
    """A request's violation of a profile rule.

    `kind` names the violation in reports. `keys` are the offending keys if the rule is about slots, and
    `error` is the reply of an older version, if known.
    """

    kind: Literal[
        "refused_command",
        "refused_in_script",
        "newer_command",
        "newer_argument",
        "too_many_arguments",
        "fixed_setting",
        "keyless_script",
        "cross_slot",
        "transaction",
        "undeclared_key",
    ]
    rule: Rule
    keys: Sequence[bytes] = ()
    error: CommandError | None = None


def full_name(entry: Entry, argv: Request) -> str:
    """Return the command's name with its subcommand, such as `client|kill`, also for versions before 7.0."""
    name = entry.command.name.lower()
    if name in _COMMANDS_WITH_SUBCOMMANDS and len(argv) > 1 and not entry.subcommands:
        return f"{name}|{argv[1].decode('latin-1').lower()}"
    return name


def _find_version_violation(
    profile: Profile, session: Session, entry: Entry, argv: Request
) -> RuleViolation | None:
    """Return a violation if the request uses a command or argument that the service's version lacks."""
    version, name = profile.version, full_name(entry, argv)
    # A server that is not newer than the service refuses such requests by itself. Module commands, whose
    # names have a dot, have versions of their own.
    if version is None or version >= session.server.version or "." in name:
        return None
    rule = profile.rule("version")
    if rule is None:
        return None
    if not has(version, entry.command.since) and not name.endswith("|help"):
        return RuleViolation("newer_command", rule)
    error = find_form_error(version, name, argv) if entry.takes(len(argv)) else None
    return RuleViolation("newer_argument", rule, error=error) if error else None


def find_in_request(profile: Profile, session: Session, entry: Entry, argv: Request) -> RuleViolation | None:
    """Return the first rule that a client's request breaks, or None. Call this before the request runs."""
    name = full_name(entry, argv)
    if rule := profile.find_refusing_rule(name):
        return RuleViolation("refused_command", rule)
    if violation := _find_version_violation(profile, session, entry, argv):
        return violation
    if not entry.takes(len(argv)):  # The server will refuse the wrong number of arguments itself.
        return None
    if (rule := profile.rule("most_arguments")) and len(argv) - 1 > rule.value:
        return RuleViolation("too_many_arguments", rule)
    if name == "config|set":
        for directive in argv[2::2]:
            if rule := profile.find_fixing_rule(directive.decode("latin-1").lower()):
                return RuleViolation("fixed_setting", rule)
    if name in _SCRIPTS and argv[2] == b"0" and (rule := profile.rule("script_needs_key")):
        return RuleViolation("keyless_script", rule)
    if (rule := profile.rule("one_slot")) and name not in rule.but:
        keys = routed_keys(session, entry, argv)
        if name == "exec" and session.transaction is not None:
            keys = [key for _, key in session.watched] + keys
        if len(keys) > 1 and len(slots_of(keys)) > 1:
            return RuleViolation("transaction" if name == "exec" else "cross_slot", rule, keys)
    return None


def find_in_script_call(
    profile: Profile, caller: Session, script: Request, entry: Entry, argv: Request
) -> RuleViolation | None:
    """Return the first profile rule that a script breaks by calling the command `argv`, or None.

    `script` is the EVAL or FCALL request that started the script.
    """
    name = full_name(entry, argv)
    if rule := profile.find_refusing_rule(name):
        return RuleViolation("refused_command", rule)
    if violation := _find_version_violation(profile, caller, entry, argv):
        return violation
    parent_name = name.partition("|")[0]
    if (rule := profile.rule("refuse_in_scripts")) and (name in rule.value or parent_name in rule.value):
        return RuleViolation("refused_in_script", rule)
    if rule := profile.rule("script_stays_in_slot"):
        key_count = int(script[2])
        declared = script[3 : 3 + key_count]
        keys = routed_keys(caller, entry, argv)
        if keys and not slots_of(keys) <= slots_of(declared):
            return RuleViolation("undeclared_key", rule, [*declared[:1], *keys])
    return None
