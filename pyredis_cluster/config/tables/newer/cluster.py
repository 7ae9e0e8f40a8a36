"""Directives about the cluster in versions after 7.2."""

from __future__ import annotations

from pyredis_cluster.config.directive import number
from pyredis_cluster.config.tables.newer import Declarations

DIRECTIVES: Declarations = [
    number(
        "cluster-databases",
        1,
        "Databases that SELECT can choose in a cluster.",
        low=1,
        immutable=True,
        since="valkey-9.0.0",
    ),
]
