"""The command table of the control address: FAULT, and what client libraries send when they connect."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from pyredis_cluster.commands.fault.nodes import NODE_FAULTS
from pyredis_cluster.commands.fault.performing import perform
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import Command, Handler
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply

_SHARED: Final = (b"auth", b"command", b"echo", b"hello", b"info", b"ping", b"quit", b"reset", b"select")
_OF_OWN_CLIENT: Final = (
    *(b"getname", b"id", b"info", b"setinfo", b"setname"),
    *(b"no-evict", b"no-touch", b"tracking"),
)
"""The subcommands of CLIENT that libraries send for their own connection. All others are meant for a node."""
_MAX_NAME_BYTES: Final = 128
_NO_CLUSTER: Final = (
    "ERR this is the control address, which is no cluster node. Connect to it with an ordinary client, and"
    " send CLUSTER to a node"
)


def control_commands(commands: Mapping[bytes, Command]) -> dict[bytes, Command]:
    """Select the commands of the control address from those of a server that has FAULT."""
    table = {name: commands[name] for name in _SHARED}
    for_nodes = [name for name in commands[b"client"].subcommands if name not in _OF_OWN_CLIENT]
    table[b"client"] = _with_handlers(commands[b"client"], dict.fromkeys(for_nodes, _refuse_subcommand))
    handlers: dict[bytes, Handler] = dict.fromkeys(NODE_FAULTS, _ask_for_node)
    table[b"fault"] = _with_handlers(commands[b"fault"], handlers | {b"heal": _heal})
    return table


def _with_handlers(container: Command, handlers: Mapping[bytes, Handler]) -> Command:
    changed = {name: replace(container.subcommands[name], handler=each) for name, each in handlers.items()}
    return replace(container, subcommands=container.subcommands | changed)


def misdirected_command(argv: list[bytes]) -> CommandError:
    """The error for a request that is meant for a node."""
    return CommandError(_NO_CLUSTER) if argv[0].lower() == b"cluster" else _misdirected(argv[0])


def _refuse_subcommand(call: Call, argv: list[bytes]) -> Reply:
    raise _misdirected(b" ".join(argv[:2]))


def _misdirected(name: bytes) -> CommandError:
    return CommandError(
        b"ERR this is the control address, which takes only FAULT. Send '%b' to a node: `run` sets REDIS_URL,"
        b" and FAULT NODES lists all addresses" % name[:_MAX_NAME_BYTES]
    )


def _ask_for_node(call: Call, argv: list[bytes]) -> Reply:
    name = argv[1].upper().decode()
    raise CommandError(f"ERR the control address belongs to no node: send FAULT NODE <node> {name} instead")


def _heal(call: Call, argv: list[bytes]) -> Reply:
    """FAULT HEAL [ALL]

    The number of faults that were ended on all nodes. Raises an error for ids, which belong to one node.
    """
    if [word.upper() for word in argv[2:]] in ([], [b"ALL"]):
        return perform(call, argv, "heal")
    return _ask_for_node(call, argv)
