"""Decides which rule of a profile a request breaks, for the servers and for the check alike."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from pyredis_cluster.deployment.profiles.forms import refusal_of_form
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.protocol.slots import slots_of
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile, Rule
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.protocol.errors import CommandError

_SCRIPTS: Final = frozenset({"eval", "evalsha", "eval_ro", "evalsha_ro"})
_CONTAINERS: Final = frozenset(
    {"acl", "client", "cluster", "command", "config", "latency", "memory", "module", "object"}
    | {"pubsub", "script", "slowlog", "xgroup", "xinfo"}
)


class Breach(NamedTuple):
    """A broken rule. `kind` is its name in a report, and `keys` are those of several slots."""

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
    """A name such as `client|kill`, even before Redis 7.0, where a subcommand has the name of its command."""
    name = entry.command.name.lower()
    if name in _CONTAINERS and len(argv) > 1 and not entry.subcommands:
        return f"{name}|{argv[1].decode('latin-1').lower()}"
    return name


def _of_version(profile: Profile, session: Session, entry: Entry, argv: Request) -> Breach | None:
    of, name = profile.version, full_name(entry, argv)
    # A server of the service's version needs no help, and modules have versions of their own.
    if of is None or of >= session.server.version or "." in name or not (rule := profile.rule("version")):
        return None
    if not has(of, entry.command.since) and not name.endswith("|help"):
        return Breach("newer_command", rule)
    error = refusal_of_form(of, name, argv) if entry.takes(len(argv)) else None
    return Breach("newer_argument", rule, error=error) if error else None


def of_request(profile: Profile, session: Session, entry: Entry, argv: Request) -> Breach | None:
    """The first rule that a client's request breaks. Call this before the request runs."""
    name = full_name(entry, argv)
    if rule := profile.refusing(name):
        return Breach("refused_command", rule)
    if breach := _of_version(profile, session, entry, argv):
        return breach
    if not entry.takes(len(argv)):
        return None
    if (rule := profile.rule("most_arguments")) and len(argv) - 1 > rule.value:
        return Breach("too_many_arguments", rule)
    for directive in argv[2::2] if name == "config|set" else ():
        if rule := profile.fixing(directive.decode("latin-1").lower()):
            return Breach("fixed_setting", rule)
    if name in _SCRIPTS and argv[2] == b"0" and (rule := profile.rule("script_needs_key")):
        return Breach("keyless_script", rule)
    if (rule := profile.rule("one_slot")) and name not in rule.but:
        keys = routed_keys(session, entry, argv)
        if name == "exec" and session.transaction is not None:
            keys = [key for _, key in session.watched] + keys
        if len(keys) > 1 and len(slots_of(keys)) > 1:
            return Breach("transaction" if name == "exec" else "cross_slot", rule, keys)
    return None


def of_script_call(
    profile: Profile, caller: Session, script: Request, entry: Entry, argv: Request
) -> Breach | None:
    """The first rule that the command `argv` breaks in the script that the request `script` has started."""
    name = full_name(entry, argv)
    if rule := profile.refusing(name):
        return Breach("refused_command", rule)
    if breach := _of_version(profile, caller, entry, argv):
        return breach
    if (rule := profile.rule("refuse_in_scripts")) and (
        name in rule.value or name.partition("|")[0] in rule.value
    ):
        return Breach("refused_in_script", rule)
    if rule := profile.rule("script_stays_in_slot"):
        declared, keys = script[3 : 3 + int(script[2])], routed_keys(caller, entry, argv)
        if keys and not slots_of(keys) <= slots_of(declared):
            return Breach("undeclared_key", rule, [*declared[:1], *keys])
    return None
