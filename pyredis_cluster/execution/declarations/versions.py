"""Derives the commands of other versions from the declarations, which describe the default one.

An older version lacks the commands and descriptions that `since` and the documented history date later. Other
differences are declared beside the handler (`Group.before`, `Group.since`). All this happens when a server is
created: the table of another version has other handlers, and running a command costs nothing extra.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import Any

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import Change, Command, Docs, Handler, HandlerOf
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.lazy import LazyCommands
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.protocol.errors import CommandError, former_subcommand_syntax
from pyredis_cluster.protocol.reply import Reply, Status
from pyredis_cluster.version import DEFAULT, Version, first_release, has, version

_HELP_IS_WRITTEN_SO = version("7.2")
_SUBCOMMANDS_ARE_COMMANDS = version("7.0")
"""The first version with real subcommands. Before it, a command like CONFIG parsed its own second word."""

_CLUSTER_IS_DISABLED = "ERR This instance has cluster support disabled"

_DERIVED: dict[Version, tuple[Mapping[bytes, Command], Mapping[bytes, Command]]] = {}
"""The last read-only table of each version, and its result. Deriving it takes half of a server's start."""


def table_as_of(commands: Mapping[bytes, Command], of: Version) -> Mapping[bytes, Command]:
    """Like `commands_as_of`, for a table that has only those later commands which version `of` has.

    A version after the default one then lacks no command, so each can be derived when it is first used.
    """
    source, derived = _DERIVED.get(of, (None, {}))
    if source is commands:
        return derived
    if of > DEFAULT:
        derived = LazyCommands(commands, lambda name: _as_of(commands[name], of))
    else:
        derived = commands_as_of(commands, of)
    if isinstance(commands, MappingProxyType):
        _DERIVED[of] = commands, derived
    return derived


def commands_as_of(commands: Mapping[bytes, Command], of: Version) -> dict[bytes, Command]:
    """The commands of Redis version `of`. O(commands)."""
    return {name: _as_of(each, of) for name, each in commands.items() if has(of, each.since)}


def _as_of(command: Command, of: Version) -> Command:
    found = replace(
        command,
        docs=_docs_as_of(command.docs, of),
        subcommands=commands_as_of(command.subcommands, of),
    )
    if command.name.endswith("|help") and of < _HELP_IS_WRITTEN_SO and command.handler is not None:
        found = replace(found, handler=_with_former_help(command.handler))
    # `command.former` lists how the command differed in older versions. Apply the newest difference first, so
    # that an older one overrides it.
    for former in sorted(command.former, key=lambda each: version(each.release), reverse=True):
        if of < version(former.release):
            found = former.applied_to(found)
    # Keep only the differences that were not applied, so that the result can be converted to an even older
    # version.
    found = replace(found, former=[former for former in command.former if version(former.release) <= of])
    if command.subcommands and of < _SUBCOMMANDS_ARE_COMMANDS:
        return _as_one_command(found)
    return found


def _docs_as_of(docs: Docs, of: Version) -> Docs:
    docs = replace(docs, version=of)
    if docs.deprecated_since and not has(of, docs.deprecated_since):
        docs = replace(docs, deprecated_since="", replaced_by="")
    return docs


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
        return CommandError(_CLUSTER_IS_DISABLED)
    return former_subcommand_syntax(argv)


@around
def _with_former_help(handler: HandlerOf[Any], call: Call, argv: list[bytes]) -> Reply:
    """Wrap the handler of HELP: leave out subcommands that this server lacks, and use the old last line."""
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


def with_additions(
    commands: Mapping[bytes, Command], groups: Iterable[Group], of: Version, *, only: bytes = b""
) -> dict[bytes, Command]:
    """A copy of `commands` with the new commands and changes that `groups` declare for version `of`.

    Older changes are applied first. With `only`, the declarations of other commands are ignored. Raises
    ValueError if a command is declared twice for that version, or is changed without being declared.
    """
    table = {name: replace(each, subcommands=dict(each.subcommands)) for name, each in commands.items()}
    added: list[Command] = []
    changes: list[tuple[str, Change]] = []
    for group in groups:
        added += [each for each in group.added if has(of, each.since)]
        changes += [(name, change) for name, change in group.changes if has(of, change.release)]
    if only:
        added = [each for each in added if _top_name(each.name) == only]
        changes = [(name, change) for name, change in changes if _top_name(name) == only]
    for command in sorted(added, key=lambda each: ("|" in each.name, each.name)):
        siblings, key = _place(table, command.name)
        if key in siblings:
            raise ValueError(f"{command.name} is declared twice")
        siblings[key] = replace(command, subcommands={})
    # Within a release, apply new handlers first, because setting a handler discards earlier wrappers.
    changes.sort(key=lambda each: (version(first_release(of, each[1].release)), each[1].handler is None))
    for name, change in changes:
        siblings, key = _place(table, name)
        if key not in siblings:
            raise ValueError(f"{name} is changed in {change.release}, but not declared")
        siblings[key] = change.applied_to(siblings[key])
    return table


def _top_name(name: str) -> bytes:
    return name.lower().encode().partition(b"|")[0]


def _place(table: dict[bytes, Command], name: str) -> tuple[dict[bytes, Command], bytes]:
    """The dictionary in which the command `name` belongs, and its key in that dictionary.

    For `get`, that is `table` and `get`; for `config|get`, the subcommands of CONFIG and `get`.
    """
    parent, _, subname = name.lower().encode().partition(b"|")
    return (table[parent].subcommands, subname) if subname else (table, parent)
