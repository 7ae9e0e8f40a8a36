"""Derives the commands of an older Redis version from the declarations, which describe the default one.

`since` and the documented history of a command tell which commands and descriptions the version did not have.
These are left out. Other differences are declared next to the handler (`Group.before`). All this happens when
a server is created: an older version's table has other handlers, and running a command costs nothing extra.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from pyredis_cluster.execution.command import Command, Docs, Former, Handler
from pyredis_cluster.protocol.errors import CommandError, former_subcommand_syntax
from pyredis_cluster.protocol.reply import FullDouble, Reply, Status
from pyredis_cluster.version import Version, has, version

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call

_HELP_IS_WRITTEN_SO = version("7.2")
_SUBCOMMANDS_ARE_COMMANDS = version("7.0")
"""The first version with real subcommands. Before it, a command like CONFIG parsed its own second word."""

_CLUSTER_IS_DISABLED = CommandError("ERR This instance has cluster support disabled")


def commands_as_of(commands: Mapping[bytes, Command], of: Version) -> dict[bytes, Command]:
    """The commands of Redis version `of`. O(commands)."""
    found = {name: _as_of(command, of) for name, command in commands.items()}
    return {name: command for name, command in found.items() if command is not None}


def _as_of(command: Command, of: Version) -> Command | None:
    if not has(of, command.since):
        return None
    found = replace(
        command,
        docs=_docs_as_of(command.docs, of),
        subcommands=commands_as_of(command.subcommands, of),
    )
    if command.name.endswith("|help") and of < _HELP_IS_WRITTEN_SO and command.handler is not None:
        found = replace(found, handler=_with_former_help(command.handler))
    # `command.former` lists how the command differed in older versions. Apply the newest difference first, so
    # that an older one overrides it.
    for former in sorted(command.former, key=lambda each: each.until, reverse=True):
        if of < former.until:
            found = _changed(found, former)
    # Keep only the differences that were not applied, so that the result can be converted to an even older
    # version.
    found = replace(found, former=[former for former in command.former if former.until <= of])
    if command.subcommands and of < _SUBCOMMANDS_ARE_COMMANDS:
        return _as_one_command(found)
    return found


def _docs_as_of(docs: Docs, of: Version) -> Docs:
    docs = replace(docs, version=of)
    if docs.deprecated_since and not has(of, docs.deprecated_since):
        docs = replace(docs, deprecated_since="", replaced_by="")
    return docs


def _changed(command: Command, former: Former) -> Command:
    names = ("handler", "arity", "categories", "keys", "get_keys", "tips")
    changes = {name: value for name in names if (value := getattr(former, name)) is not None}
    changes["flags"] = (command.flags | former.adds) & ~former.drops
    handler = changes.get("handler", command.handler)
    if former.wrap is not None and handler is not None:
        changes["handler"] = former.wrap(handler)
    if former.syntax is not None:
        changes["docs"] = replace(command.docs, syntax=former.syntax)
    return replace(command, **changes)


def _as_one_command(container: Command) -> Command:
    """Turn a command with subcommands into a single one, as before Redis 7.0.

    So a wrong subcommand or number of arguments is only refused when the command runs. MULTI still queues it.
    """
    own = container.handler

    def run(call: Call, argv: list[bytes]) -> Reply:
        if len(argv) == 1 and own is not None:
            return own(call, argv)
        raise _refusal(call, argv)

    least = container.arity
    subcommands = {
        name: replace(
            each,
            name=container.name,
            arity=least,
            handler=each.handler and _with_arity(each.handler, each.arity),
        )
        for name, each in container.subcommands.items()
    }
    return replace(container, handler=run, subcommands=subcommands, takes_any_subcommand=True)


def _with_arity(handler: Handler, arity: int) -> Handler:
    def checked(call: Call, argv: list[bytes]) -> Reply:
        count = len(argv)
        if (arity > 0 and count != arity) or count < -arity:
            raise _refusal(call, argv)
        try:
            return handler(call, argv)
        except CommandError as error:
            if error.message.startswith(b"ERR unknown subcommand or wrong number"):
                raise former_subcommand_syntax(argv) from None
            raise

    return checked


def _refusal(call: Call, argv: list[bytes]) -> CommandError:
    if call.server.table.declared_name(argv[0]) == b"cluster" and call.server.cluster is None:
        return _CLUSTER_IS_DISABLED
    return former_subcommand_syntax(argv)


def _with_former_help(handler: Handler) -> Handler:
    """Wrap the handler of HELP: leave out subcommands that this server lacks, and use the old last line."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        container = call.server.table.named(argv[0])
        assert container is not None
        known = container.subcommands
        lines: list[Status] = []
        is_known = True
        header, *rest = handler(call, argv)
        for line in rest:
            if not line.text.startswith(b"    "):
                name = line.text.split(b" ")[0]
                is_known = name.startswith(b"(") or name.lower() in known
            if is_known:
                lines.append(line)
        return [header, *lines[:-1], Status(b"    Prints this help.")]

    return run


def with_full_doubles(handler: Handler) -> Handler:
    """Wrap `handler` so that floating-point numbers have 17 digits, as before 7.2."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        return _full(handler(call, argv))

    return run


def _full(reply: Reply) -> Reply:
    if type(reply) is float:
        return FullDouble(reply)
    if type(reply) in (list, tuple):
        return [_full(each) for each in reply]
    return reply


def without_fields(*names: str) -> Callable[[Handler], Handler]:
    """Make a wrapper for handlers that removes the fields `names` from all maps in the reply."""

    def wrap(handler: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            return _without(handler(call, argv), names)

        return run

    return wrap


def _without(reply: Reply, names: Container[str]) -> Reply:
    if isinstance(reply, dict):
        return {name: _without(value, names) for name, value in reply.items() if name not in names}
    if isinstance(reply, list):
        return [_without(each, names) for each in reply]
    return reply


def reworded(pattern: str, former: str) -> Callable[[Handler], Handler]:
    """Make a wrapper for handlers that replaces matches of the regex `pattern` in error texts by `former`."""

    def wrap(handler: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            try:
                return handler(call, argv)
            except CommandError as error:
                raise CommandError(re.sub(pattern.encode(), former.encode(), error.message)) from None

        return run

    return wrap
