"""The declarations of all directives: one module for each subject, with all its versions.

    MEMORY: Declarations = [
        yes_no("lazyfree-lazy-expire", False, "Free expired values in the background."),
        changed("lazyfree-lazy-expire", "valkey-8.0.0", default=True),
        yes_no("import-mode", False, "Neither expire nor evict keys.", since="valkey-8.1.0"),
    ]

Redis and Valkey may each have their own declaration of a name. A directive that is newer than the default
version has no value in other versions, so code that runs in all versions must call `Config.has` first.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from pyredis_cluster.config.directive import Declarations
from pyredis_cluster.config.tables.allocator import ALLOCATOR
from pyredis_cluster.config.tables.append_only import APPEND_ONLY_FILE
from pyredis_cluster.config.tables.clients import CLIENTS
from pyredis_cluster.config.tables.cluster import CLUSTER
from pyredis_cluster.config.tables.encodings import ENCODINGS
from pyredis_cluster.config.tables.general import GENERAL
from pyredis_cluster.config.tables.memory import MEMORY
from pyredis_cluster.config.tables.network import NETWORK
from pyredis_cluster.config.tables.observation import OBSERVATION
from pyredis_cluster.config.tables.process import PROCESS
from pyredis_cluster.config.tables.replication import REPLICATION
from pyredis_cluster.config.tables.scripts import SCRIPTS
from pyredis_cluster.config.tables.security import SECURITY
from pyredis_cluster.config.tables.slot_migration import SLOT_MIGRATION
from pyredis_cluster.config.tables.snapshots import SNAPSHOTS
from pyredis_cluster.config.tables.tls import TLS
from pyredis_cluster.config.tables.tokens import TOKENS

SUBJECTS: Mapping[str, Declarations] = MappingProxyType(
    {
        "Network": NETWORK,
        "Clients": CLIENTS,
        "Security": SECURITY,
        "General": GENERAL,
        "Memory": MEMORY,
        "Encodings": ENCODINGS,
        "Observation": OBSERVATION,
        "Scripts": SCRIPTS,
        "Snapshots": SNAPSHOTS,
        "Append-only file": APPEND_ONLY_FILE,
        "Replication": REPLICATION,
        "Cluster": CLUSTER,
        "Slot migration": SLOT_MIGRATION,
        "Process and kernel": PROCESS,
        "Allocator": ALLOCATOR,
        "TLS": TLS,
        "Tokens": TOKENS,
    }
)
"""The declarations by subject, in the order of the documentation."""
