"""Describes how a node differs after a restart: its version, directives, port and files."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from pyredis_cluster.config.config import Config
from pyredis_cluster.config.directives import find
from pyredis_cluster.deployment.configuration.directives import VERSION_DIRECTIVES, DirectiveValue
from pyredis_cluster.deployment.port_check import HIGHEST_PORT
from pyredis_cluster.protocol.words import split_words
from pyredis_cluster.server.errors import UnsupportedError
from pyredis_cluster.version import has

_FIXED_DIRECTIVES: Final = {
    "port": "use the `port` argument of a start or restart",
    "tls-port": "use the `port` argument of a start or restart",
    "bind": "a node keeps its host",
    "dir": "a node keeps its directory",
    "cluster-enabled": "a node keeps its mode",
}


@dataclass(frozen=True, slots=True)
class NodeChanges:
    """The arguments of one start. Raises TypeError and ValueError for values that no node accepts."""

    directives: Mapping[str, DirectiveValue] = field(default_factory=dict)
    """A result of `with_version`, so it includes any new version."""
    port: int | None = None
    """The new port, or 0 for a free one."""
    lose_files: bool = False
    loading_s: float = 0

    def __post_init__(self) -> None:
        for name, reason in _FIXED_DIRECTIVES.items():
            if name in self.directives:
                raise UnsupportedError(f"the directive `{name}` cannot be changed: {reason}")
        if self.port is not None and type(self.port) is not int:
            raise TypeError(f"`port` must be an integer, not {self.port!r}")
        if self.port is not None and not 0 <= self.port <= HIGHEST_PORT:
            raise ValueError(f"`port` must be from 0 to {HIGHEST_PORT}, not {self.port}")
        if not isinstance(self.lose_files, bool):
            raise TypeError(f"`lose_files` must be True or False, not {self.lose_files!r}")
        if not isinstance(self.loading_s, int | float):
            raise TypeError(f"`loading_s` must be a number of seconds, not {self.loading_s!r}")
        if not 0 <= self.loading_s < math.inf:
            raise ValueError(f"`loading_s` must be finite and at least 0, not {self.loading_s}")

    @property
    def has_version(self) -> bool:
        """Whether a version is given, even if it is the node's present one."""
        return not VERSION_DIRECTIVES.isdisjoint(self.directives)


NO_CHANGES: Final = NodeChanges()


@dataclass(frozen=True, slots=True)
class Overrides:
    """The changes of a node that last until the reset."""

    directives: Mapping[str, DirectiveValue] = field(default_factory=dict)
    port: int = 0
    """0 for the node's original port."""
    checks_rdb_version: bool = False

    def after(self, changes: NodeChanges) -> Overrides:
        """Return these overrides with `changes` on top. A free port must have been chosen already."""
        directives = merge_directives(self.directives, changes.directives)
        return replace(self, directives=directives, port=changes.port or self.port)


def require_readable_files(original: Config, changed: Config) -> None:
    """Raise ValueError if a node would leave files in a user's directory that its next run cannot load."""
    if has(changed.version, "8.8.0") and not has(original.version, "8.8.0"):
        raise UnsupportedError(
            f"{changed.product} {changed.release} would write files to your directory that {original.product}"
            f" {original.release} cannot read at the next start. Rehearse on a copy, with `load` or --load"
        )


def merge_directives(
    old: Mapping[str, DirectiveValue], new: Mapping[str, DirectiveValue]
) -> dict[str, DirectiveValue]:
    """Return the directives of both mappings, without those of `old` that `new` replaces."""
    replaced = _list_replaced(new)
    return {name: value for name, value in old.items() if name not in replaced} | dict(new)


def drop_replaced_lines(text: bytes, new: Collection[str]) -> bytes:
    """Return the text of a valid redis.conf without the lines that the directives in `new` replace."""
    replaced = _list_replaced(new)
    return b"\n".join(line for line in text.split(b"\n") if _read_name(line) not in replaced)


def _list_replaced(new: Collection[str]) -> set[str]:
    if VERSION_DIRECTIVES.isdisjoint(new):
        return set(new)
    return {*new, *VERSION_DIRECTIVES}


def _read_name(line: bytes) -> str:
    if not line.strip() or line.startswith(b"#"):
        return ""
    name = split_words(line)[0]
    directive = find(name)
    return directive.name if directive is not None else name.decode("utf-8", "replace").lower()
