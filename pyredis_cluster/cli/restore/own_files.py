"""Decides which files in a directory or a safety copy belong to the nodes. All others are the user's."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.up.directive_paths import paths_in
from pyredis_cluster.cli.up.directory.changed_version import CHANGED_VERSION_FILE
from pyredis_cluster.cli.up.directory.initial_data import LOAD_MARK
from pyredis_cluster.cli.up.directory.last_start import LAST_START_FILE, LastStart, read_last_start
from pyredis_cluster.cli.up.directory.saved_nodes import FIRST_START_MARK, belongs_to_port
from pyredis_cluster.cli.up.directory.sentinel_backup import SENTINEL_BACKUP
from pyredis_cluster.cli.up.nodes.moved_keys import SET_ASIDE_FILE
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.deployment.saved_data.conf_files import (
    DEFAULT_NAMES,
    Directives,
    read_conf_files,
    read_rewritten_names,
)
from pyredis_cluster.deployment.saved_data.copy_folder import list_copied_files
from pyredis_cluster.deployment.saved_data.copy_record import drop_repeated_names, read_copy_record
from pyredis_cluster.deployment.saved_data.history import HISTORY_FILE
from pyredis_cluster.server.aof.orphans import RDB_MAGICS
from pyredis_cluster.server.aof.rollback import ROLLBACK_SUFFIX
from pyredis_cluster.server.storage.aof_mark import AOF_MARK
from pyredis_cluster.server.storage.import_log import IMPORT_LOG_NAME
from pyredis_cluster.server.tls.certificates import certificates_in

_FILES_OF_UP: Final = (LAST_START_FILE, SENTINEL_BACKUP, FIRST_START_MARK, LOAD_MARK)
_FILES_OF_NODE: Final = (
    *("redis.conf", "sentinel.conf"),
    *(HISTORY_FILE, AOF_MARK, CHANGED_VERSION_FILE, SET_ASIDE_FILE),
)
"""The files that a node of `up` reads at its start, besides its data, nodes.conf and import log."""
_AOF_ENDINGS: Final = r"(\.manifest|\.\d+\.(base\.rdb|base\.aof|incr\.aof))?"
"""Follows `appendfilename` in the files of an AOF. An AOF of Redis 6 keeps its name as the base file."""


@dataclass(frozen=True, slots=True)
class OwnFiles:
    """The names of the nodes' files, whether they exist or not. Only `up` has `ports`."""

    is_of_up: bool
    file_names: Sequence[Directives]
    ports: Collection[int] = ()
    has_tls: bool = False
    acl_files: Collection[str] = ()
    """The names of ACL files in the nodes' own folders. ACL SAVE writes them in the form of its version."""

    def list_in(self, root: Path) -> set[Path]:
        """Return the files that exist in a directory or a copy, relative to it. Raises OSError."""
        paths = self._list_paths_of_up(root) if self.is_of_up else self._list_data_paths(root)
        files = set()
        for path in paths:
            # A directive such as `cluster-config-file` can name a file elsewhere.
            if path.is_relative_to(root) and os.pardir not in path.relative_to(root).parts and path.is_file():
                files.add(path.relative_to(root))
        return files

    def list_node_folders(self, root: Path) -> list[Path]:
        """Return the subfolders of nodes that exist in a directory or a copy. Raises OSError."""
        return [root / str(port) for port in sorted(self.ports) if (root / str(port)).is_dir()]

    def _list_paths_of_up(self, root: Path) -> Iterator[Path]:
        yield from (root / name for name in _FILES_OF_UP)
        if self.has_tls:
            yield from (root / "tls" / os.path.basename(path) for path in certificates_in("tls"))
        for folder in self.list_node_folders(root):
            yield from (folder / name for name in (*_FILES_OF_NODE, *self.acl_files))
            yield from (path for path in folder.iterdir() if IMPORT_LOG_NAME.fullmatch(path.name))
            yield from self._list_data_paths(folder)

    def _list_data_paths(self, folder: Path) -> Iterator[Path]:
        for names in self.file_names:
            yield folder / names["dbfilename"]
            yield folder / names["cluster-config-file"]
            yield folder / names["appendfilename"]
            aof_name = re.compile(re.escape(names["appendfilename"]) + _AOF_ENDINGS)
            for suffix in ("", ROLLBACK_SUFFIX):
                aof_folder = folder / (names["appenddirname"] + suffix)
                if aof_folder.is_dir():
                    yield from (path for path in aof_folder.iterdir() if aof_name.fullmatch(path.name))


def find_own_files(copies: Sequence[Path], directory: Path | None = None) -> OwnFiles:
    """Return the files of the nodes that some copies of a `directory` have, or that it has now.

    The first copy decides whether they are those of `up` or of one server. Raises OSError.
    """
    records = [read_copy_record(copy) for copy in copies]
    file_names = [names for record in filter(None, records) for names in record.file_names]
    is_of_up = records[0].is_of_up if records[0] else (copies[0] / LAST_START_FILE).is_file()
    if is_of_up:
        return _find_files_of_up([*copies, directory] if directory else copies, file_names)
    for copy, record in zip(copies, records, strict=True):
        if record is None:
            file_names += _infer_file_names(copy)
    return OwnFiles(is_of_up=False, file_names=drop_repeated_names(file_names))


def _find_files_of_up(roots: Sequence[Path], recorded_names: Sequence[Directives]) -> OwnFiles:
    """Read the ports and file names from the options and the redis.conf files in each of `roots`."""
    starts = list(filter(None, map(read_last_start_if_intact, roots)))
    shared_names = [{**DEFAULT_NAMES, **start.data_files} for start in starts]
    file_names = [*recorded_names, *shared_names]
    ports = {port for start in starts for port in start.shape.ports}
    if any(start.shape.is_cluster for start in starts):
        ports |= {port for root in roots for port in _find_cluster_ports(root, file_names)}
    conf_files = [root / str(port) / "redis.conf" for root in roots for port in sorted(ports)]
    for names in drop_repeated_names(shared_names):
        file_names += read_rewritten_names(conf_files, names)
    return OwnFiles(
        is_of_up=True,
        file_names=drop_repeated_names(file_names),
        ports=ports,
        has_tls=any(start.tls for start in starts),
        acl_files=_find_acl_files(starts, conf_files),
    )


def _find_acl_files(starts: Sequence[LastStart], conf_files: Sequence[Path]) -> set[str]:
    """Return the values of `aclfile` that have no directory. Other files are shared, and are not copied."""
    shared_files = [Path(start.config_file) for start in starts if start.config_file]
    confs = read_conf_files(filter(os.path.isfile, [*conf_files, *shared_files]))
    names = {directives.get("aclfile", "") for directives in confs.servers}
    names |= {name for start in starts for name in paths_in(start.directives, ["aclfile"])}
    return {name for name in names if name and not os.path.dirname(name)}


def read_last_start_if_intact(root: Path) -> LastStart | None:
    """Return the options in a directory or a copy, or None. A damaged file must not prevent a restore."""
    with contextlib.suppress(UpError):
        return read_last_start(str(root))
    return None


def _find_cluster_ports(root: Path, file_names: Sequence[Directives]) -> Iterator[int]:
    """Yield the ports of the cluster nodes, including added ones. A backup of a node's folder is no node."""
    for folder in root.iterdir():
        nodes_confs = {folder / names["cluster-config-file"] for names in file_names}
        if folder.name.isdecimal() and any(belongs_to_port(path, folder.name) for path in nodes_confs):
            yield int(folder.name)


def _infer_file_names(copy: Path) -> list[Directives]:
    """Return the file names of a server whose copy has no record. All files in such a copy are its own.

    A kind of file that the copy lacks gets its default name.
    """
    found: list[tuple[str, str]] = []
    aofs = []
    for file in list_copied_files(copy):
        name = file.relative_to(copy).as_posix()
        if file.suffix == ".manifest":
            folder_name = file.parent.name.removesuffix(ROLLBACK_SUFFIX)
            aofs.append({"appenddirname": folder_name, "appendfilename": file.stem})
        elif not any(file.parent.glob("*.manifest")):
            found.append((_infer_directive(file), name))
    base = {**DEFAULT_NAMES, **dict(found), **(aofs[0] if aofs else {})}
    return [base, *(base | aof for aof in aofs), *(base | {directive: name} for directive, name in found)]


def _infer_directive(file: Path) -> str:
    """Return the directive that names a file outside the folder of an AOF."""
    with file.open("rb") as opened:
        head = opened.read(max(map(len, RDB_MAGICS)))
    if file.suffix == ".aof" or head.startswith(b"*"):
        return "appendfilename"
    return "dbfilename" if head.startswith(RDB_MAGICS) else "cluster-config-file"
