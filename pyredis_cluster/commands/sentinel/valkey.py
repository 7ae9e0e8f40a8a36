"""Valkey's changes to SENTINEL."""

from __future__ import annotations

from dataclasses import replace

from pyredis_cluster.commands.sentinel.container import sentinel
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.clients.announced_addresses import UNCHANGED
from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.execution.declarations.group import Additions
from pyredis_cluster.execution.declarations.help import with_help_changed
from pyredis_cluster.execution.declarations.versions import with_additions
from pyredis_cluster.execution.declarations.wrappers import reworded
from pyredis_cluster.execution.interfaces.sentinel import sentinel_of
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.version import Version

_RENAMED = {
    "MASTERS": "PRIMARIES",
    "MASTER": "PRIMARY",
    "GET-MASTER-ADDR-BY-NAME": "GET-PRIMARY-ADDR-BY-NAME",
    "IS-MASTER-DOWN-BY-ADDR": "IS-PRIMARY-DOWN-BY-ADDR",
}
_HELP_WORDS = {
    "replicas for this master and their state": "replicas for this primary and their states",
    "masters": "primaries",
    "master": "primary",
    **_RENAMED,
}


def valkey_sentinel(of: Version) -> dict[bytes, Command]:
    """A table with the command SENTINEL of Valkey version `of`."""
    changes = Additions("sentinel")
    for old, new in _RENAMED.items():
        command = sentinel.commands[b"sentinel"].subcommands[old.lower().encode()]
        changes.added.append(replace(command, name=f"sentinel|{new.lower()}", since="valkey-8.0.0"))
        changes.since(
            "valkey-8.0.0",
            f"SENTINEL {old}",
            deprecated_since="valkey-8.0.0",
            replaced_by=f"`SENTINEL {new}`",
        )
    changes.since("valkey-8.0.0", "SENTINEL HELP", wrap=with_help_changed(_HELP_WORDS))
    changes.since("valkey-8.0.0", "SENTINEL CONFIG", wrap=reworded(r"\]/ SET", "] / SET"))
    changes.since(
        "valkey-9.0.0",
        "SENTINEL HELP",
        wrap=with_help_changed({"FAILOVER <primary-name>": "FAILOVER <primary-name> [COORDINATED]"}),
    )
    changes.since(
        "valkey-9.0.0",
        "SENTINEL FAILOVER",
        arity=-3,
        syntax="primary-name [COORDINATED@valkey-9.0.0]",
        history="With `COORDINATED`, the primary hands over its role.",
    )(failover)
    return with_additions(sentinel.commands, [changes], of)


def failover(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL FAILOVER primary-name [COORDINATED]

    `OK` as soon as the failover has started. A coordinated one needs the votes of the other sentinels, and
    loses no write. With COORDINATED, raises NOGOODPRIMARY if the primary does not have the command FAILOVER.
    """
    if len(argv) > 4:
        raise wrong_arity("sentinel|failover")
    watcher = sentinel_of(call.server)
    if len(argv) == 4 and argv[3].upper() != b"COORDINATED":
        watcher.master(argv[2], UNCHANGED)  # the error for an unknown primary comes first
        raise CommandError("ERR Unknown failover option specified")
    return watcher.fail_over(argv[2], is_coordinated=len(argv) == 4)
