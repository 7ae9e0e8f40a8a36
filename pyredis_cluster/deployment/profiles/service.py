"""Makes a server refuse the requests that the hosted service of a profile refuses."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.events.request_texts import pick_one_key_per_slot
from pyredis_cluster.deployment.local_client import LocalClient
from pyredis_cluster.deployment.profiles import breaches
from pyredis_cluster.execution.clients.gate_bits import GATE_UNAUTHENTICATED
from pyredis_cluster.protocol.errors import (
    CROSS_SLOT,
    CROSS_SLOT_IN_SCRIPT,
    NOT_FROM_SCRIPT,
    UNKNOWN_IN_SCRIPT,
    CommandError,
    former_subcommand_syntax,
    unknown_subcommand,
)
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.version import TOOL_NAME, has

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_NODE_COMMANDS: Final = frozenset({"psync", "replconf", "restore-asking"})
_ERRORS: Final = {
    "refused_command": UNKNOWN_IN_SCRIPT,
    "newer_command": UNKNOWN_IN_SCRIPT,
    "refused_in_script": NOT_FROM_SCRIPT,
    "too_many_arguments": CommandError("ERR too many arguments for this service"),
    "fixed_setting": CommandError("ERR this service does not let you change that setting"),
    "keyless_script": CommandError("ERR this service wants a key for each script"),
    "cross_slot": CROSS_SLOT,
    "transaction": CROSS_SLOT,
    "undeclared_key": CROSS_SLOT_IN_SCRIPT,
}
"""The default error for each kind of breach, for rules without `error`."""
_FIELD: Final = re.compile(rb"\{\w+\}")


class ProfiledService:
    """Enforces a profile on the node that has `own_port`. Other nodes and our own tools are exempt."""

    def __init__(self, profile: Profile, own_port: int) -> None:
        self._profile = profile
        self._own_address_end = f":{own_port}"

    def refusal(self, session: Session, entry: Entry, argv: Request) -> CommandError | None:
        """Return the error for a client's request, or None if it may run."""
        name = breaches.full_name(entry, argv)
        is_from_node = name in _NODE_COMMANDS and session.local_address.endswith(self._own_address_end)
        if (
            is_from_node
            or _is_internal_client(session)
            or (name == "client|setname" and argv[2:] == [TOOL_NAME])
        ):
            return None
        breach = breaches.find_in_request(self._profile, session, entry, argv)
        if (
            breach is not None
            and breach.kind in ("refused_command", "newer_command")
            and not breach.rule.error
        ):
            container = name.partition("|")[0]
            if container == name or self._profile.find_refusing_rule(container):
                return session.server.refusals.unknown_command(argv)
            if not has(session.server.version, "7.0"):
                return former_subcommand_syntax(argv)
            return unknown_subcommand(container, argv[1])
        if session.gate & GATE_UNAUTHENTICATED and not (breach and breach.kind == "refused_command"):
            return None
        return (
            _make_error(breach, argv)
            if breach is not None
            else self._disconnect_if_writing_to_replica(session, entry)
        )

    def refusal_in_script(
        self, caller: Session, script: Request, entry: Entry, argv: Request
    ) -> CommandError | None:
        """Return the error for a command of a script, or None if it may run."""
        if _is_internal_client(caller):
            return None
        breach = breaches.find_in_script_call(self._profile, caller, script, entry, argv)
        return (
            _make_error(breach, script)
            if breach is not None
            else self._disconnect_if_writing_to_replica(caller, entry)
        )

    def _disconnect_if_writing_to_replica(self, session: Session, entry: Entry) -> CommandError | None:
        """Disconnect a client that writes to a replica, if the service does so. Return the READONLY error."""
        server = session.server
        if not entry.is_write or self._profile.failover != "close_on_write" or server.cluster is not None:
            return None
        error = server.write_stops.refusal(is_write=True, is_ping=False)
        if error is None or error.code != b"READONLY":
            return None
        session.close(after_flush=True)
        return error


def _is_internal_client(session: Session) -> bool:
    """Return whether a session is exempt from the profile, as replication and our own tools are."""
    return session.obeys or type(session.connection) is LocalClient or session.name == TOOL_NAME


def _make_error(breach: breaches.RuleViolation, argv: Request) -> CommandError:
    """Return the error reply for a breach: the rule's own text with its fields filled in, or the default."""
    if not breach.rule.error:
        return breach.error or _ERRORS[breach.kind]
    fields = {b"{command}": argv[0].lower()}
    for prefix, key in zip((b"", b"other_"), pick_one_key_per_slot(breach.keys), strict=False):
        fields |= {b"{%bkey}" % prefix: key, b"{%bslot}" % prefix: b"%d" % key_slot(key)}
    return CommandError(_FIELD.sub(lambda field: fields.get(field[0], field[0]), breach.rule.error.encode()))
