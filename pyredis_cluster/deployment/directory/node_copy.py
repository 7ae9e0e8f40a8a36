"""Copies the files of a running server, as a shutdown at this moment would leave them."""

from __future__ import annotations

import glob
import hashlib
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.deployment.directory import layout
from pyredis_cluster.deployment.directory.saved_server import get_file_names
from pyredis_cluster.deployment.directory.writing import copy_with_time, make_folder, write_file
from pyredis_cluster.persistence.rdb.form import rdb_at_once
from pyredis_cluster.persistence.rdb.header_fields import measure_header
from pyredis_cluster.version import title_of

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_CHECKSUM_BYTES: Final = 8


class CopiedServer(NamedTuple):
    """The patterns of the names that a server uses now, and the `stand_ins` for `finish_copy`."""

    patterns: list[str]
    stand_ins: dict[str, str]
    version: str


def has_data_for(server: Server, folder: Path) -> bool:
    """Whether the server has loaded its data, and CONFIG SET has not given it another folder."""
    if server.config.is_sentinel or not server.has_whole_dataset:
        return False
    return os.path.realpath(server.config.locate(server.config.text("dir"))) == os.path.realpath(folder)


def copy_server(
    server: Server, directory: Path, place: str, patterns: Sequence[str], target: Path, *, keeps_memory: bool
) -> CopiedServer:
    """Copy the files of `patterns` in a server's `place` in `directory`. Raises OSError.

    Call this in the server's event loop, so that no save or rewrite comes in between.
    With `keeps_memory`, the copy has the keys even if the server is configured to save none.
    """
    names = get_file_names(server.config)
    in_use = layout.within(place, layout.match_server(directory / place, names))
    own = [pattern for pattern in [*patterns, *in_use] if layout.is_within(place, pattern)]
    server.append_only.write_buffered()
    server.state.deliver_effects()
    snapshot = b"".join(rdb_at_once(server.state.keyspace, server.persistence.options()))
    needs_snapshot = bool(server.config.save_points) or not server.can_keep_all_data
    if keeps_memory and not server.append_only.has_all_data:
        needs_snapshot = True
    for name in layout.list_files(directory, own):
        if not (needs_snapshot and layout.IMPORT_LOG.search(name)):  # The snapshot has those keys, too.
            copy_with_time(directory / name, target / name)

    # Other runs with the same data have other contents in these files.
    changing = [layout.HISTORY, layout.match_nodes_conf(directory / place, names)]
    if server.append_only.has_all_data:
        changing += layout.match_aof(names)
    if needs_snapshot:
        make_folder(target / place, like=directory / place)
        write_file(target / place / names["dbfilename"], snapshot)
        changing.append(glob.escape(names["dbfilename"]))
    digest = hashlib.sha256(memoryview(snapshot)[measure_header(snapshot) : -_CHECKSUM_BYTES]).hexdigest()
    files = layout.list_files(target, layout.within(place, changing))
    return CopiedServer(in_use, dict.fromkeys(files, f"{place} {digest}"), title_of(server.config.version))
