"""Vector sets, which Redis has as the built-in module `vectorset` from 8.0 on."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import count
from typing import TYPE_CHECKING, ClassVar

from pyredis_cluster.config.directive import Declarations, yes_no
from pyredis_cluster.execution.modules import Module

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.keyspace.keyspace import Keyspace
    from pyredis_cluster.keyspace.types.module_value import Fields, ModuleValue


class VectorSets(Module):
    """The module in one server. `uids` yields a unique id for each new set."""

    name = "vectorset"
    since = "8.0.0"
    command_names = """
        VADD VCARD VDIM VEMB VGETATTR VINFO VISMEMBER VLINKS VRANDMEMBER VRANGE@8.4.0 VREM VSETATTR VSIM
    """
    options = "handle-io-errors|handle-repl-async-load"
    directives: ClassVar[Declarations] = [
        yes_no(
            "vset-force-single-threaded-execution",
            False,
            "Run VADD and VSIM without background threads, which this server never uses for them.",
            acts=False,
            since="8.2.0",
        ),
    ]

    def __init__(self, config: Config, keyspace: Keyspace) -> None:
        super().__init__(config, keyspace)
        self.uids = count()
        self._rewound_uid = 0
        """The next id after the last `rewind`."""

    def rewind(self, keys: Collection[bytes]) -> None:
        """Number the sets from 0. O(keys) if one was created or restored, else O(1)."""
        if next(self.uids) != self._rewound_uid:
            from pyredis_cluster.modules.vector_sets.value import VectorSet

            sets = {
                (db.index, key): value
                for db in self.keyspace.databases
                for key, value in db.values.items()
                if type(value) is VectorSet
            }
            for uid, location in enumerate(sorted(sets)):
                sets[location].uid = uid
            self._rewound_uid = len(sets)
        self.uids = count(self._rewound_uid)

    @staticmethod
    def declarations() -> Iterable[object]:
        from pyredis_cluster.modules.vector_sets import declaring, reads, search, writes  # noqa: F401

        return [declaring.vector_sets]

    def value_loaders(self) -> Mapping[type[ModuleValue], Callable[[Fields], ModuleValue]]:
        from pyredis_cluster.modules.vector_sets.value import VectorSet

        return {VectorSet: lambda fields: VectorSet.load(fields, next(self.uids))}


MODULE = VectorSets
