"""Makes a server refuse the requests that the managed service of a profile refuses."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.events.request_texts import pick_one_key_per_slot
from pyredis_cluster.deployment.local_client import InternalClient, LocalClient
from pyredis_cluster.deployment.profiles import rule_checks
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
_DEFAULT_ERRORS: Final = {
    "refused_command": UNKNOWN_IN_SCRIPT,
    "newer_command": UNKNOWN_IN_SCRIPT,
    "refused_in_script": NOT_FROM_SCRIPT,
    "too_many_arguments": "ERR too many arguments for this service",
    "fixed_setting": "ERR this service does not let you change that setting",
    "keyless_script": "ERR this service wants a key for each script",
    "cross_slot": CROSS_SLOT,
    "transaction": CROSS_SLOT,
    "undeclared_key": CROSS_SLOT_IN_SCRIPT,
}
"""The default error for each kind of violation, for rules without `error`."""
_FIELD: Final = re.compile(rb"\{\w+\}")


class ProfiledService:
    """Makes the node on `own_port` refuse the requests that violate `profile`.

    Requests from other nodes and from this project's own tools are exempt.
    """

    def __init__(self, profile: Profile, own_port: int) -> None:
        self._profile = profile
        self._own_port_suffix = f":{own_port}"

    def refusal(self, session: Session, entry: Entry, argv: Request) -> CommandError | None:
        """Return the error for a client's request, or None if it may run."""
        name = rule_checks.full_name(entry, argv)
        is_from_node = name in _NODE_COMMANDS and session.local_address.endswith(self._own_port_suffix)
        identifies_as_tool = name == "client|setname" and argv[2:] == [TOOL_NAME]
        if is_from_node or identifies_as_tool or _is_internal_client(session):
            return None
        violation = rule_checks.find_in_request(self._profile, session, entry, argv)
        if (
            violation is not None
            and violation.kind in ("refused_command", "newer_command")
            and not violation.rule.error
        ):
            return self._make_unknown_command_error(session, name, argv)
        # Before a client has logged in, only commands that the service disables are refused here.
        if session.gate & GATE_UNAUTHENTICATED and not (violation and violation.kind == "refused_command"):
            return None
        if violation is not None:
            return _make_error(violation, argv)
        return self._disconnect_if_writing_to_replica(session, entry)

    def _make_unknown_command_error(self, session: Session, name: str, argv: Request) -> CommandError:
        """Return the error that a server gives if it does not have the command or subcommand `name`."""
        parent_name = name.partition("|")[0]
        if parent_name == name or self._profile.find_refusing_rule(parent_name):
            return session.server.refusals.unknown_command(argv)
        if not has(session.server.version, "7.0"):
            return former_subcommand_syntax(argv)
        return unknown_subcommand(parent_name, argv[1])

    def refusal_in_script(
        self, caller: Session, script: Request, entry: Entry, argv: Request
    ) -> CommandError | None:
        """Return the error for a command of a script, or None if it may run."""
        if _is_internal_client(caller):
            return None
        violation = rule_checks.find_in_script_call(self._profile, caller, script, entry, argv)
        if violation is not None:
            return _make_error(violation, script)
        return self._disconnect_if_writing_to_replica(caller, entry)

    def _disconnect_if_writing_to_replica(self, session: Session, entry: Entry) -> CommandError | None:
        """Disconnect a client that writes to a replica, if the service does so (`close_on_write`).

        Returns the READONLY error that the client gets before it is disconnected, or else None.
        """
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
    is_local = type(session.connection) in (LocalClient, InternalClient)
    return session.obeys or is_local or session.name == TOOL_NAME


def _make_error(violation: rule_checks.RuleViolation, argv: Request) -> CommandError:
    """Return the error for a violation: the rule's own text with its fields filled in, or the default."""
    if not violation.rule.error:
        return violation.error or CommandError(_DEFAULT_ERRORS[violation.kind])
    fields = {b"{command}": argv[0].lower()}
    for prefix, key in zip((b"", b"other_"), pick_one_key_per_slot(violation.keys), strict=False):
        fields |= {b"{%bkey}" % prefix: key, b"{%bslot}" % prefix: b"%d" % key_slot(key)}
    return CommandError(
        _FIELD.sub(lambda field: fields.get(field[0], field[0]), violation.rule.error.encode())
    )
