"""Keeps the keys that a cluster node imports on disk, until one of its snapshots has them.

The source of a migration may save before the target does. A key that had been saved would then be in no file.
Redis accepts that; the nodes of `up --dir` do not. A node with an AOF needs no log.

The log consists of files with RESTORE commands. Each snapshot begins a new file, and names the earlier ones
in an AUX field. So a start knows which files its snapshot covers, even if they could not be removed.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.storage.key_files import DumpedKey, decode_keys, dump_slots, encode_keys

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.system import File

IMPORT_LOG_NAME: Final = re.compile(r"imported-keys-(\d+)\.aof")
_SYNC_INTERVAL_MS: Final = 1000


class ImportLog:
    """The log of one server, in its `dir`."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._names: list[str] = []
        """The files on disk, oldest first."""
        self._last_number = 0
        self._file: File | None = None
        self._is_synced = True
        server.cron.every(_SYNC_INTERVAL_MS, self._sync)
        server.append_only.on_synced.append(self._remove_if_in_aof)

    def read_uncovered(self) -> list[DumpedKey]:
        """Return the imported keys that the loaded files lack, oldest first.

        Call it once, when the server has loaded its data. Raises OSError and AofFormatError.
        """
        server = self._server
        names = server.disk.names(server.config.text("dir"))
        matches = [match for name in names if (match := IMPORT_LOG_NAME.fullmatch(name))]
        self._names = sorted(match[0] for match in matches)
        self._last_number = max([int(match[1]) for match in matches], default=0)
        covered = list(self._names) if server.append_only.has_all_data else server.loading.covered_imports
        self.remove(covered)
        paths = [server.config.in_directory(name) for name in self._names if name not in covered]
        return [key for path in paths for key in decode_keys(server.disk.read(path))]

    def add(self, database: int, key: bytes, expires_ms: int, payload: bytes) -> None:
        """Write a key with its DUMP payload. `expires_ms` is 0 without a TTL. Raises CommandError."""
        if not self._is_needed:
            return
        try:
            file = self._file or self._open()
            file.write(encode_keys([DumpedKey(database, key, expires_ms, payload)]))
        except OSError as error:
            self.close()  # Only the last command of a file may be incomplete.
            self._server.log.warning(f"Cannot write an imported key to disk: {error.strerror}")
            raise CommandError(f"MISCONF Cannot write the imported key to disk: {error.strerror}") from None
        self._is_synced = False

    def add_slots(self, slots: Iterable[int]) -> None:
        """Write all keys of these slots. Raises CommandError. O(size of the keys)."""
        if self._is_needed:
            for entry in dump_slots(self._server.state.keyspace, slots):
                self.add(*entry)

    @property
    def _is_needed(self) -> bool:
        return bool(self._server.config.save_points) and not self._server.append_only.has_all_data

    def _open(self) -> File:
        server = self._server
        # A name must never return: a snapshot may list it as covered.
        self._last_number = max(server.state.unix_ns(), self._last_number + 1)
        name = f"imported-keys-{self._last_number:020}.aof"
        self._file = server.disk.create(server.config.in_directory(name))
        self._names.append(name)
        return self._file

    def begin_snapshot(self) -> list[str]:
        """Return the files that a snapshot which begins now covers. Later keys go to a new file."""
        self.close()
        return list(self._names)

    def remove(self, covered: Sequence[str]) -> None:
        """Remove the files whose keys are safe elsewhere."""
        for name in set(covered).intersection(self._names):
            with contextlib.suppress(OSError):  # The next snapshot lists the file again.
                self._server.disk.remove(self._server.config.in_directory(name))
                self._names.remove(name)

    def _remove_if_in_aof(self) -> None:
        if self._names and self._server.append_only.has_all_data:
            self.remove(self.begin_snapshot())

    def _sync(self, now_ms: int) -> None:
        if self._file is not None and not self._is_synced:
            self._is_synced = True
            self._file.sync_soon(lambda error: None)

    def close(self) -> None:
        """Close the file that is being written."""
        if self._file is not None:
            self._file.close()
            self._file = None
