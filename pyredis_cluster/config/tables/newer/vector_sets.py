"""The directive of Redis's vector set module."""

from __future__ import annotations

from pyredis_cluster.config.directive import yes_no
from pyredis_cluster.config.tables.newer import Declarations

DIRECTIVES: Declarations = [
    yes_no(
        "vset-force-single-threaded-execution",
        False,
        "Run VADD and VSIM without background threads, which this server never uses for them.",
        acts=False,
        since="8.2.0",
    ),
]
