"""Time series: samples in the order of their times, with labels, retention and compaction rules.

The facts come from the documentation and from the replies and dumps of the binary 1.12.2.
`since.py` lists the changes of Redis 8.

Errors about NaN, and about GROUPBY with several aggregators, have our own texts. If NaN closes a bucket of
`twa`, the interpolation ends at the last number. Neither could be compared with Redis 8.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, ClassVar

from pyredis_cluster.config.module_arguments import read_pairs
from pyredis_cluster.execution.modules import Module
from pyredis_cluster.modules.timeseries.settings import ARGUMENTS, DIRECTIVES
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.config.directive import Declarations
    from pyredis_cluster.keyspace.database import Database
    from pyredis_cluster.keyspace.keyspace import Keyspace
    from pyredis_cluster.keyspace.types.module_value import Fields, ModuleValue
    from pyredis_cluster.modules.timeseries.catalog import Catalog


class TimeSeries(Module):
    """The module in one server. It listens to changes of keys from its first series on."""

    name = option = "timeseries"
    since = "8.0.0"
    file = "redistimeseries.so"
    version = 11202
    directives: ClassVar[Declarations] = DIRECTIVES
    command_names = """
        TS.CREATE TS.ALTER TS.ADD TS.MADD TS.INCRBY TS.DECRBY TS.DEL TS.CREATERULE TS.DELETERULE
        TS.GET TS.RANGE TS.REVRANGE TS.INFO TS.MGET TS.MRANGE TS.MREVRANGE TS.QUERYINDEX _TS.SHARD
        TS.NRANGE@8.10.0 TS.NREVRANGE@8.10.0 TS.READ@8.10.0 TS.QUERYLABELS@8.10.0
    """

    def __init__(self, config: Config, keyspace: Keyspace) -> None:
        super().__init__(config, keyspace)
        if has(config.version, self.since):  # From then on, the module has the version of the server.
            self.version = 10_000 * config.version[0] + 100 * config.version[1]

    @cached_property
    def catalog(self) -> Catalog:
        """The index of labels."""
        from pyredis_cluster.modules.timeseries.catalog import Catalog

        return Catalog()

    @staticmethod
    def read_arguments(words: Sequence[bytes], config: Config) -> dict[str, object]:
        pairs = list(read_pairs(words, ARGUMENTS, config, skips_unknown=True))
        return dict(reversed(pairs))  # Of two values, the real module takes the first.

    @staticmethod
    def declarations() -> Iterable[object]:
        from pyredis_cluster.modules.timeseries.commands import (  # noqa: F401
            declaring,
            following,
            joins,
            queries,
            reads,
            writes,
        )

        return [declaring.commands]

    def value_loaders(self) -> Mapping[type[ModuleValue], Callable[[Fields], ModuleValue]]:
        from pyredis_cluster.modules.timeseries.aggregators import aggregators_in
        from pyredis_cluster.modules.timeseries.series import Series

        def load(fields: Fields) -> Series:
            self.listen(on=True)
            series = Series.load(fields)
            known = aggregators_in(self.config.version)
            if any(rule.buckets.name not in known for rule in series.rules):
                raise ValueError("a rule has an aggregator of a later version")
            return series

        return {Series: load}

    def key_changed(self, db: Database, key: bytes) -> None:
        self.catalog.key_changed(db, key)

    def database_replaced(self, db: Database) -> None:
        self.catalog.rebuild(db)


MODULE = TimeSeries
