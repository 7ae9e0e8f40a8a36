"""Works out which of the data files in one folder belong to which server.

1. A redis.conf names the files of its server.
2. Other files belong together if their names have the same label, as `dump-7001.rdb` and `nodes-7001.conf`.
3. A data file that belongs to none of the configured servers is skipped.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from pyredis_cluster.deployment.directory.conf_files import ConfFiles, Directives
from pyredis_cluster.deployment.directory.layout import DEFAULT_NAMES
from pyredis_cluster.deployment.directory.saved_server import SavedServer
from pyredis_cluster.deployment.initial_data.files import ambiguity_error

_USUAL_WORDS: Final = re.compile(r"appendonly(dir)?|dump|nodes?|redis|valkey|\.(rdb|aof|manifest|conf|gz)\b")


def may_aof_be_a_copy(server: SavedServer) -> bool:
    """Whether the dump has the name that the server looks for, but the AOF has another."""
    if server.aof is None or server.dump is None:
        return False
    if _plain_name(server.dump) != _get_name(server.directives, "dbfilename"):
        return False
    if server.aof.parent == server.folder:
        return _plain_name(server.aof) != _get_name(server.directives, "appendfilename")
    return server.aof.parent.name != _get_name(server.directives, "appenddirname")


@dataclass(frozen=True, slots=True)
class DataFiles:
    """The dumps and AOFs in `folder`, and the configuration files that apply to it."""

    folder: Path
    dumps: Sequence[Path]
    aofs: Sequence[Path]
    confs: ConfFiles

    def find_servers(self) -> list[SavedServer]:
        """Return the servers that have used the folder, also those without data. Raises InitialDataError."""
        configured = [self.select_by_name(each) for each in _merge_by_file_names(self.confs.servers)]
        if (len(configured) <= 1 or self._has_one_data_set) and len(self.confs.nodes) <= 1:
            if server := self._find_only_server(configured[0].directives if len(configured) == 1 else {}):
                return [server]
        elif any(server.data_files for server in configured) and self._has_all_nodes(configured):
            self._refuse_shared_files(configured)
            return configured
        return self._group_by_label()

    def select_by_name(self, directives: Directives) -> SavedServer:
        """Return the server with the files that these directives name."""
        server = SavedServer(self.folder, directives=directives)
        aof_name = _get_name(directives, "appendfilename")
        manifest = self.folder / _get_name(directives, "appenddirname") / f"{aof_name}.manifest"
        server.aof = _find(manifest, self.aofs) or _find(self.folder / aof_name, self.aofs)
        server.dump = _find(self.folder / _get_name(directives, "dbfilename"), self.dumps)
        for nodes_conf in self.confs.nodes:
            if nodes_conf.path.name == _get_name(directives, "cluster-config-file"):
                server.nodes_conf = nodes_conf
        return server

    def _find_only_server(self, directives: Directives) -> SavedServer | None:
        """Return the server of a folder that only one seems to have used, or else None.

        Its command line may have named other files than its configuration file does.
        """
        server = self.select_by_name(directives)
        if self.confs.nodes:
            server.nodes_conf = self.confs.nodes[0]
        if self._has_one_data_set:
            server.dump = next(iter(self.dumps), None)
            server.aof = next(iter(self.aofs), None)
            return server
        aof_folder = self.folder / _get_name(directives, "appenddirname")
        in_aof_folder = [aof for aof in self.aofs if aof.parent == aof_folder]
        if len(in_aof_folder) == 1 and (server.dump is not None or len(self.dumps) <= 1):
            server.aof = in_aof_folder[0]
        if server.aof is not None:
            has_neighbours = any(aof != server.aof and aof.parent == server.aof.parent for aof in self.aofs)
            return server if directives or not has_neighbours else None
        if server.dump is not None and directives and not self.aofs:
            return server
        return None

    @property
    def _has_one_data_set(self) -> bool:
        return len(self.dumps) <= 1 and len(self.aofs) <= 1

    def _has_all_nodes(self, servers: Sequence[SavedServer]) -> bool:
        found = {server.nodes_conf.myself.node_id for server in servers if server.nodes_conf}
        return all(conf.myself.node_id in found for conf in self.confs.nodes)

    def _refuse_shared_files(self, servers: Sequence[SavedServer]) -> None:
        """Raise InitialDataError if two servers have the same data file."""
        paths = [path for server in servers for path in server.data_files]
        if len(set(paths)) < len(paths):
            raise ambiguity_error(self.folder, "several .conf files name the same data file", paths)

    def _group_by_label(self) -> list[SavedServer]:
        """Return a server for each label, or for each nodes.conf if there is any. Raises InitialDataError."""
        paths = [*self.dumps, *self.aofs]
        unclear = ambiguity_error(self.folder, "no .conf file says which data files are in use", paths)
        servers: dict[str, SavedServer] = {}
        for path in paths:
            server = servers.setdefault(self._get_label(path), SavedServer(self.folder))
            if path in self.dumps and server.dump is None:
                server.dump = path
            elif path in self.aofs and server.aof is None:
                server.aof = path
            else:
                raise unclear
        if not self.confs.nodes:
            # Beside a file with the default name, the others may be its copies or the data of other servers.
            if "" in servers and len(servers) > 1:
                raise unclear
            return list(servers.values())

        nodes = []
        for conf in self.confs.nodes:
            label = _strip_usual_words(conf.path.name)
            node = servers.pop(label if label in servers else conf.myself.port, SavedServer(self.folder))
            node.nodes_conf = conf
            nodes.append(node)
        if servers and not self._has_all_nodes([node for node in nodes if node.data_files]):
            raise unclear
        return nodes

    def _get_label(self, path: Path) -> str:
        folder_name = "" if path.parent == self.folder else path.parent.name
        return _strip_usual_words(folder_name) or _strip_usual_words(path.name)


def _merge_by_file_names(confs: Sequence[Directives]) -> list[Directives]:
    """Merge the configurations that name the same files. Directives on which they differ are left out."""
    merged: dict[tuple[str, ...], Directives] = {}
    for directives in confs:
        names = tuple(_get_name(directives, directive) for directive in DEFAULT_NAMES)
        earlier = merged.get(names, directives)
        merged[names] = dict(earlier.items() & directives.items())
    return list(merged.values())


def _get_name(directives: Directives, directive: str) -> str:
    return PurePosixPath(directives.get(directive, DEFAULT_NAMES[directive])).name


def _find(wanted: Path, paths: Sequence[Path]) -> Path | None:
    """Return `wanted` or else its compressed form, if it is in `paths`."""
    for path in (wanted, Path(f"{wanted}.gz")):
        if path in paths:
            return path
    return None


def _plain_name(path: Path) -> str:
    return path.name.removesuffix(".gz").removesuffix(".manifest")


def _strip_usual_words(name: str) -> str:
    return _USUAL_WORDS.sub("", name).strip("-_. ")
