"""The files of one server, and whether it would load its AOF or its snapshot."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.directory import layout
from pyredis_cluster.deployment.directory.conf_files import Directives, NodesConf
from pyredis_cluster.deployment.directory.layout import AOF_MARK, DEFAULT_NAMES, FileNames
from pyredis_cluster.deployment.directory.record import LastStart
from pyredis_cluster.files import exists

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


@dataclass(slots=True, eq=False)
class SavedServer:
    """The files that a server has left in `folder`. `aof` is a manifest, or the single file of Redis 6."""

    folder: Path
    dump: Path | None = None
    aof: Path | None = None
    nodes_conf: NodesConf | None = None
    directives: Directives = field(default_factory=dict)
    import_log: Sequence[Path] = ()
    up_record: LastStart | None = None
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
        mark = self.folder / AOF_MARK
        if self.dump is None or not exists(str(mark)):
            return True
        return self.dump.stat().st_mtime_ns < mark.stat().st_mtime_ns

    def list_aof_files(self) -> list[Path]:
        """Return the manifest with all parts of the AOF, or its single file. Raises OSError."""
        if self.aof is None:
            return []
        name = self.aof.name.removesuffix(".gz")
        if not name.endswith(".manifest"):
            return [self.aof]
        patterns = layout.match_aof_parts(name.removesuffix(".manifest"))
        patterns += [f"{pattern}.gz" for pattern in patterns]
        return [self.aof.parent / part for part in layout.list_files(self.aof.parent, patterns)]


Shards = dict[SavedServer, list[SavedServer]]
"""Each primary with its replicas."""


def get_file_names(config: Config) -> FileNames:
    """Return the directives that name a server's files."""
    return {directive: config.text(directive) for directive in DEFAULT_NAMES}


def find_files(config: Config) -> SavedServer:
    """Return the snapshot and the AOF of the server with this configuration. Raises OSError."""
    return find_named_files(Path(config.locate(config.text("dir"))), get_file_names(config))


def find_named_files(folder: Path, names: FileNames) -> SavedServer:
    """Return the snapshot and the AOF that have these `names`. Raises OSError."""
    dump = folder / names["dbfilename"]
    return SavedServer(folder, dump if exists(str(dump)) else None, _find_aof(folder, names))


def _find_aof(folder: Path, names: FileNames) -> Path | None:
    # An unfinished first rewrite has left at most a base file, which is no AOF yet. Incremental files
    # without a manifest count: they cannot be loaded, and the start reports that.
    for part in layout.list_files(folder, layout.match_aof(names)):
        if part.endswith((".manifest", ".incr.aof")):
            return folder / names["appenddirname"] / f"{names['appendfilename']}.manifest"
    single_file = folder / names["appendfilename"]
    return single_file if exists(str(single_file)) else None


def has_aof(config: Config) -> bool:
    """Whether the server's directory has an AOF whose first rewrite was finished. Raises OSError."""
    return find_files(config).aof is not None


def is_aof_newest(config: Config) -> bool:
    """Whether a starting node of `up` should load its AOF. Without files, `appendonly` decides.

    Raises OSError.
    """
    server = find_files(config)
    return server.is_aof_newest() if server.data_files else config.flag("appendonly")


def measure_aof_bytes(server: SavedServer) -> int:
    """Return the size of the AOF, or 0 if the snapshot is newer. Raises OSError."""
    return sum(file.stat().st_size for file in server.list_aof_files()) if server.is_aof_newest() else 0
