"""The files of one server, and whether it would load its AOF or its snapshot."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pyredis_cluster.deployment.saved_data.conf_files import Directives, NodesConf, UpRecord
from pyredis_cluster.server.storage.aof_mark import AOF_MARK, is_newer_than_aof


@dataclass(slots=True, eq=False)
class SavedServer:
    """The files that a server has left in `folder`. `aof` is a manifest, or the single file of Redis 6."""

    folder: Path
    dump: Path | None = None
    aof: Path | None = None
    nodes_conf: NodesConf | None = None
    directives: Directives = field(default_factory=dict)
    import_log: Sequence[Path] = ()
    up_record: UpRecord | None = None
    """None unless the server is a node of `up`."""

    @property
    def data_files(self) -> list[Path]:
        """Empty if only the server's configuration is there."""
        return [path for path in (self.aof, self.dump, *self.import_log) if path is not None]

    @property
    def port(self) -> str:
        """The port of a node of `up`, after which its folder is named."""
        return os.path.basename(os.path.abspath(self.folder))

    @property
    def primary_address(self) -> str:
        """The host and port in its `replicaof` line; empty for a primary."""
        address = self.directives.get("replicaof", "")
        return "" if address.lower() == "no one" else address

    def is_aof_newest(self) -> bool:
        """Whether there is an AOF, and no snapshot is known to be newer. Raises OSError."""
        if self.aof is None:
            return False
        return self.dump is None or not is_newer_than_aof(self.dump, self.folder / AOF_MARK)

    def list_aof_files(self) -> list[Path]:
        """Return the manifest with all parts of the AOF, or its single file. Raises OSError."""
        if self.aof is None:
            return []
        name = self.aof.name.removesuffix(".gz")
        if not name.endswith(".manifest"):
            return [self.aof]
        prefix = name.removesuffix("manifest")
        # An AOF of Redis 6 keeps its name when it becomes the base file.
        return sorted(path for path in self.aof.parent.iterdir() if f"{path.name}.".startswith(prefix))


Shards = dict[SavedServer, list[SavedServer]]
"""Each primary with its replicas."""
