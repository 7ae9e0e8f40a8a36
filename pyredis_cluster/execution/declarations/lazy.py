"""A table of commands that are imported or derived only when they are needed."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping

from pyredis_cluster.execution.declarations.command import Command


class LazyCommands(Mapping[bytes, Command]):
    """Commands by their lower-case `names`. `make` is called once for each name that is looked up."""

    def __init__(self, names: Collection[bytes], make: Callable[[bytes], Command]) -> None:
        self._names = names
        self._make = make
        self._made: dict[bytes, Command] = {}

    def __getitem__(self, name: bytes) -> Command:
        if name not in self._made:
            if name not in self._names:
                raise KeyError(name)
            self._made[name] = self._make(name)
        return self._made[name]

    def __contains__(self, name: object) -> bool:
        return name in self._names

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._names)

    def __len__(self) -> int:
        return len(self._names)
