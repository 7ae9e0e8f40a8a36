"""Commands and command changes that Redis added after 7.2, or Valkey after its fork.

Each module declares its changes in an `Additions` object, and is discovered automatically. Servers that
emulate the default version or an older one do not import these modules.
"""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from pkgutil import walk_packages
from types import MappingProxyType
from typing import TypeVar

from pyredis_cluster.execution.additions import Additions, with_additions
from pyredis_cluster.execution.command import Command
from pyredis_cluster.version import Version

T = TypeVar("T")


def newer_commands(commands: Mapping[bytes, Command], of: Version) -> Mapping[bytes, Command]:
    """Build the commands of version `of` from `commands`, the commands of the default version."""
    return MappingProxyType(with_additions(commands, declared(Additions), of))


def declared(kind: type[T]) -> list[T]:
    """All objects of this type at the top level of the modules of this package."""
    modules = [import_module(found.name) for found in walk_packages(__path__, f"{__name__}.")]
    found = [each for module in modules for each in vars(module).values() if isinstance(each, kind)]
    return list(dict.fromkeys(found))
