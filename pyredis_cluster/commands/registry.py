"""The table of all commands. A module of handlers is imported when one of its commands is first needed.

Importing all of them would take a quarter of the time until a server answers, and few users need all.
`index.py` says which module declares which commands.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache, partial
from importlib import import_module
from types import MappingProxyType, ModuleType
from typing import Final, TypeVar

from pyredis_cluster.commands.index import LATER_COMMANDS, LATER_MODULES, MODULES
from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.lazy import LazyCommands
from pyredis_cluster.execution.declarations.versions import with_additions
from pyredis_cluster.execution.modules import Module, with_modules
from pyredis_cluster.module_finder import modules_of
from pyredis_cluster.version import DEFAULT, Version, has

T = TypeVar("T")


def _imported(module: str) -> ModuleType:
    return import_module(f"pyredis_cluster.commands.{module}")


def find_declarations(modules: Iterable[str], kind: type[T]) -> list[T]:
    """The objects of this type that these modules of `commands/` define or import, each once."""
    found = [
        each for module in modules for each in vars(_imported(module)).values() if isinstance(each, kind)
    ]
    return list(dict.fromkeys(found))


def _list_modules_by_command(index: Mapping[str, str]) -> dict[bytes, list[str]]:
    modules: dict[bytes, list[str]] = {}
    for module, names in index.items():
        for name in names.encode().split():
            modules.setdefault(name, []).append(module)
    return modules


_DECLARING: Final = _list_modules_by_command(MODULES)
_CHANGING_LATER: Final = _list_modules_by_command(LATER_MODULES)


def _find_default_command(name: bytes) -> Command:
    groups = find_declarations(_DECLARING[name], Group)
    return next(group.commands[name] for group in groups if name in group.commands)


COMMANDS: Final[Mapping[bytes, Command]] = LazyCommands(_DECLARING, _find_default_command)
"""The commands of the default version. Listing or testing names imports nothing."""


def _derive_newer_command(of: Version, name: bytes) -> Command:
    default = {name: COMMANDS[name]} if name in COMMANDS else {}
    groups = find_declarations(_CHANGING_LATER.get(name, ()), Group)
    return with_additions(default, groups, of, only=name)[name]


@cache
def commands_for(of: Version) -> Mapping[bytes, Command]:
    """All commands of the default version, plus the additions and changes of version `of` if it is newer.

    The differences of older versions are not applied here; `commands_as_of` does that.
    """
    if of <= DEFAULT:
        return COMMANDS
    added = [name for since, names in LATER_COMMANDS.items() if has(of, since) for name in names.split()]
    names = dict.fromkeys([*COMMANDS, *map(str.encode, sorted(added))])
    core = LazyCommands(names, partial(_derive_newer_command, of))
    return MappingProxyType(with_modules(core, modules_of(of), of))


def commands_with(of: Version, modules: Iterable[type[Module]]) -> Mapping[bytes, Command]:
    """The commands of `commands_for`, and those of these optional modules."""
    return with_modules(commands_for(of), modules, of)
