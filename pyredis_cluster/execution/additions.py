"""Declares what versions after the default one have added to the commands: Redis 7.4 and later, and Valkey.

    strings = Additions("string", Category.STRING)

    @strings.command("DIGEST", arity=2, since="8.4.0", ...)             # a new command or subcommand
    def digest(call: Call, argv: list[bytes]) -> Reply: ...

    strings.since("valkey-8.1.0", "SET", wrap=with_ifeq, syntax=...)    # a change to any command

Redis and Valkey may each have their own declaration of a command with the same name.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, TypedDict, Unpack

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import (
    NONE,
    Category,
    Command,
    CommandFlag,
    GetKeys,
    Group,
    Handler,
    KeyFlagsOf,
    Wrap,
)
from pyredis_cluster.execution.keyspec import KeySpec
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.version import Version, first_release, has, version

Around = Callable[[Handler, Call, list[bytes]], Reply]
"""A handler whose first argument is the command's previous handler."""


def around(run: Around) -> Wrap:
    """Make a wrapper for command handlers: the wrapped handler calls `run(original_handler, call, argv)`."""
    return lambda older: partial(run, older)


class Traits(TypedDict, total=False):
    """The properties of a command that a release can change, as keyword arguments of `Additions.since`.

    Each value replaces the command's previous one, unless its own description says otherwise.
    """

    wrap: Wrap
    """Derives the new handler from the previous one."""
    adds: CommandFlag
    drops: CommandFlag
    """The flags that the release adds to the command (`adds`) and removes from it (`drops`)."""
    history: str
    """A sentence that is added to the history in COMMAND DOCS."""
    arity: int
    categories: Category
    keys: tuple[KeySpec, ...]
    get_keys: GetKeys
    key_flags_of: KeyFlagsOf
    tips: tuple[str, ...]
    summary: str
    syntax: str
    complexity: str
    deprecated_since: str
    replaced_by: str


_OF_DOCS = ("summary", "syntax", "complexity", "deprecated_since", "replaced_by")


@dataclass(slots=True)
class Change:
    """A change to a command: new properties (`traits`), and optionally a new handler.

    `release` names the first versions that have the change, such as `7.4.0,valkey-8.0.0`.
    """

    release: str
    traits: Traits
    handler: Handler | None = None

    def set_handler(self, handler: Handler) -> Handler:
        """Decorator that registers `handler` as the command's new handler."""
        self.handler = handler
        return handler

    def applied_to(self, command: Command) -> Command:
        """A changed copy of `command`. Raises ValueError if it has no handler to wrap."""
        traits: dict[str, Any] = dict(self.traits)
        handler = self.handler or command.handler
        if "wrap" in traits:
            if handler is None:
                raise ValueError(f"{command.name} has no handler")
            handler = traits.pop("wrap")(handler)
        docs = {name: traits.pop(name) for name in _OF_DOCS if name in traits}
        if "history" in traits:
            docs["history"] = (*command.docs.history, (self.release, traits.pop("history")))
        flags = (command.flags | traits.pop("adds", NONE)) & ~traits.pop("drops", NONE)
        return replace(command, handler=handler, flags=flags, docs=replace(command.docs, **docs), **traits)


class Additions(Group):
    """New commands of one group, and changes to existing commands, in versions after the default one."""

    def __init__(self, name: str, category: Category | None = None) -> None:
        super().__init__(name, category)
        self.added: list[Command] = []
        self.changes: list[tuple[str, Change]] = []
        """Pairs of a command's name, such as `client|kill`, and its change."""

    def since(self, since: str, *names: str, **traits: Unpack[Traits]) -> Callable[[Handler], Handler]:
        """Declare a change to the commands `names`, made in the releases `since` (`7.4.0,valkey-8.0.0`).

        If the result is used as a decorator, the decorated function replaces the commands' handler and any
        wrappers added by older releases. `Traits` describes the other arguments.
        """
        change = Change(since, traits)
        self.changes += [(name.lower().replace(" ", "|"), change) for name in names]
        return change.set_handler

    def _store(self, command: Command) -> None:
        self.added.append(command)


def with_additions(
    commands: Mapping[bytes, Command], groups: Iterable[Additions], of: Version
) -> dict[bytes, Command]:
    """A copy of `commands` with the new commands and changes that `groups` declare for version `of`.

    Older changes are applied first. Raises ValueError if a command is declared twice for that version, or is
    changed without being declared.
    """
    table = {name: replace(each, subcommands=dict(each.subcommands)) for name, each in commands.items()}
    added: list[Command] = []
    changes: list[tuple[str, Change]] = []
    for group in groups:
        added += [each for each in group.added if has(of, each.since)]
        changes += [(name, change) for name, change in group.changes if has(of, change.release)]
    for command in sorted(added, key=lambda each: "|" in each.name):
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


def _place(table: dict[bytes, Command], name: str) -> tuple[dict[bytes, Command], bytes]:
    """The dictionary in which the command `name` belongs, and its key in that dictionary.

    For `get`, that is `table` and `get`; for `config|get`, the subcommands of CONFIG and `get`.
    """
    parent, _, subname = name.lower().encode().partition(b"|")
    return (table[parent].subcommands, subname) if subname else (table, parent)
