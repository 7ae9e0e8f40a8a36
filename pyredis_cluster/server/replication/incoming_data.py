"""Receives the dataset of a full sync, and loads it.

Usually it is stored in a file. When that is complete, the old dataset is dropped and the file is loaded. With
`repl-diskless-load`, the dataset is loaded while it arrives: into the empty databases (`on-empty-db`), after
the old dataset was dropped (`flushdb`, `flush-before-load`), or beside the old dataset, which is dropped at
the end (`swapdb`). If the sync fails before the old dataset is dropped, the server keeps it.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.keyspace.keyspace import Keyspace
from pyredis_cluster.persistence.rdb.arriving import ArrivingData

if TYPE_CHECKING:
    from pyredis_cluster.replication.transfer import Transfer
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.system import File

_SYNC_EVERY_BYTES: Final = 8 << 20

Done = Callable[[int | None], None]
"""Called after loading with the database in which the replication stream starts, or None after a failure."""


class IncomingData:
    """The dataset that a replica is receiving."""

    def __init__(
        self, server: Server, replacing: Callable[[], None], hold: Callable[[bool], None], done: Done
    ) -> None:
        """`replacing` is called before the old dataset is dropped, `done` when loading has ended or failed.

        `hold` is called with True to stop receiving data, because it is loaded more slowly than it arrives,
        and with False to continue.
        """
        self._server = server
        self._replacing = replacing
        self._hold = hold
        self._done = done
        self._arriving: ArrivingData | None = None
        """The received data, if it is loaded while it arrives."""
        self._total_bytes = 0
        self._is_same_history = False
        self.uses_file = False
        """Whether the latest full sync stores the dataset in a file, which becomes `dbfilename`."""
        self._file: File | None = None
        self._temporary_name = ""
        self._unsynced_bytes = 0
        self._is_swapping = False
        self._fresh: Keyspace | None = None
        """With `swapdb`, the separate databases into which the dataset is being loaded."""
        self._is_loading = False
        self._has_failed = False

    def prepare(self, *, is_same_history: bool) -> bool:
        """Open the buffer or the temporary file for the dataset.

        `is_same_history` is True if the new dataset is a later state of the old one. With `swapdb`, clients
        can then read the old one during loading. Return False for an error, which is logged.
        """
        server = self._server
        self._is_same_history = is_same_history
        self._has_failed = False
        mode = server.config.text("repl-diskless-load")
        self._is_swapping = mode == "swapdb"
        has_keys = server.state.keyspace.key_count() > 0
        self.uses_file = mode == "disabled" or (mode == "on-empty-db" and has_keys)
        if not self.uses_file:
            self._arriving = ArrivingData(self._hold)
            return True
        # The run id makes the name unique, as several servers of this process may use the same directory.
        now_s = server.state.now_ms // 1000
        self._temporary_name = f"temp-{now_s}.{os.getpid()}-{server.state.run_id[:8]}.rdb"
        self._unsynced_bytes = 0
        try:
            self._file = server.disk.create(self._path(self._temporary_name))
        except OSError as error:
            server.log.warning(
                f"Opening the temp file needed for MASTER <-> REPLICA synchronization: {error.strerror}"
            )
            return False
        return True

    def announce(self, transfer: Transfer) -> None:
        """Log the start of the transfer."""
        where = "to disk" if self._arriving is None else "to parser"
        self._total_bytes = transfer.size or 0
        what = f"{transfer.size} bytes from master"
        if transfer.has_mark:
            what = "streamed RDB from master with EOF"
        self._server.log.notice(f"MASTER <-> REPLICA sync: receiving {what} {where}")

    def store(self, data: bytes) -> bool:
        """Write received data to the file, or load it at once. Return False for an error, which is logged."""
        arriving = self._arriving
        if arriving is not None:
            if not self._is_loading:
                if self._refuses_before_flush(data, from_disk=False):
                    return False
                if self._is_swapping:
                    self._load_beside(arriving)
                else:
                    self._replace(arriving, from_disk=False)
            arriving.append(data)
            self._server.loading.data_arrived()
            return True
        assert self._file is not None
        try:
            self._file.write(data)
        except OSError as error:
            self._server.log.warning(
                "Write error or short write writing to the DB dump file needed for MASTER <-> REPLICA "
                f"synchronization: {error.strerror}"
            )
            return False
        self._unsynced_bytes += len(data)
        if self._unsynced_bytes >= _SYNC_EVERY_BYTES:
            self._unsynced_bytes = 0
            self._file.sync_soon(_ignore)
        return not self._has_failed

    def discard(self) -> None:
        """Delete the received data, as the transfer was aborted."""
        self._arriving = None
        if self._file is not None:
            self._file.close()
            self._file = None
            with contextlib.suppress(OSError):
                self._server.disk.remove(self._path(self._temporary_name))
        if self._is_loading:
            self._is_loading = False
            self._server.loading.abort()
            if self._fresh is None:
                self._flush()
            else:
                _free(self._fresh)
                self._fresh = None
                self._server.state.modules.end_holding(is_swapped=False)

    def cut(self) -> bool:
        """Handle a lost connection during a diskless load: load the data received so far, and fail the sync.

        Return False, and do nothing, if no diskless load (`repl-diskless-load`) is running.
        """
        if self._arriving is None or not self._is_loading:
            return False
        self._arriving.complete()
        self._server.loading.all_arrived()
        return True

    def load(self) -> None:
        """Called when the whole dataset has arrived: load it, or finish loading it if that has begun."""
        if self._arriving is not None:
            self._arriving.complete()
            self._server.loading.all_arrived()
            return
        file = self._file
        assert file is not None

        def synced(error: OSError | None) -> None:
            if self._file is file:
                self._server.work(self._file_complete, (error,))

        file.sync_soon(synced)

    def _file_complete(self, error: OSError | None) -> None:
        """Called when fsync has written the received RDB file to disk, or has failed with `error`.

        Renames the file to `dbfilename` and loads it. After an error, only logs it and ends the sync.
        """
        server = self._server
        log, disk = server.log, server.disk
        name = server.config.text("dbfilename")
        target = server.config.path("dbfilename")
        what = "Failed trying to sync the temp DB to disk"
        if server.background.is_saving:
            log.notice(
                "Replica is about to load the RDB file received from the master, but there is a pending RDB "
                f"child running. Killing process {os.getpid()} and removing its temp file to avoid any race"
            )
            server.background.cancel()
        try:
            if error is not None:
                raise error
            what = f"Failed trying to rename the temp DB into {name}"
            assert self._file is not None
            self._file.close()
            disk.replace(self._path(self._temporary_name), target)
            self._file = None
            what = f"Failed trying to sync DB directory {name}"
            disk.sync_directory(server.config.text("dir"))
            what = f"Failed trying to read {name}"
            data = disk.read(target)
        except OSError as failure:
            log.warning(f"{what} in MASTER <-> REPLICA synchronization: {failure.strerror}")
            self._done(None)
            return
        if server.config.flag("rdb-del-sync-files") and not self._is_persistent():
            log.notice(
                "Removing the RDB file obtained from the master. This replica has persistence disabled"
            )
            with contextlib.suppress(OSError):
                disk.remove(target)
        if self._refuses_before_flush(data, from_disk=True):
            self._done(None)
        else:
            self._replace(data, from_disk=True)

    def _refuses_before_flush(self, data: bytes | memoryview, *, from_disk: bool) -> bool:
        from pyredis_cluster.server.storage.version_check import refuses_before_flush

        is_refused = refuses_before_flush(self._server, data)
        if is_refused:
            self._log_failure(from_disk=from_disk)
        return is_refused

    def _replace(self, data: bytes | memoryview | ArrivingData, *, from_disk: bool) -> None:
        server = self._server
        self._make_way()
        server.log.notice("MASTER <-> REPLICA sync: Flushing old data")
        self._flush()
        server.log.notice("MASTER <-> REPLICA sync: Loading DB in memory")
        self._is_loading = True

        def loaded(error: Exception | None) -> None:
            self._is_loading = False
            if error is not None or not self._has_ended():
                self._flush()
                self._log_failure(from_disk=from_disk)
                self._done(None)
                return
            self._loaded()

        total_bytes = len(data) if from_disk else self._total_bytes
        server.loading.begin(data, is_replica=True, done=loaded, total_bytes=total_bytes)

    def _load_beside(self, data: ArrivingData) -> None:
        """Load the primary's dataset into separate databases, then swap them with the current ones.

        If the new dataset is a later state of the old one, clients can read the old one during loading.
        """
        server = self._server
        keyspace = server.state.keyspace
        server.log.notice("MASTER <-> REPLICA sync: Loading DB in memory")
        fresh = Keyspace(
            len(keyspace.databases),
            server.state.random,
            slotted=keyspace.slotted,
            database_class=type(keyspace.databases[0]),
        )
        fresh.limits, fresh.chores = keyspace.limits, keyspace.chores
        fresh.now_ms, fresh.lru_clock = keyspace.now_ms, keyspace.lru_clock
        fresh.is_lfu = keyspace.is_lfu
        self._fresh = fresh
        self._is_loading = True
        server.state.modules.hold_auxiliary()

        def loaded(error: Exception | None) -> None:
            self._fresh = None
            self._is_loading = False
            if error is not None or not self._has_ended():
                self._log_failure(from_disk=False)
                server.log.notice("MASTER <-> REPLICA sync: Discarding temporary DB in background")
                _free(fresh)
                server.state.modules.end_holding(is_swapped=False)
                self._done(None)
                return
            self._make_way()
            server.log.notice("MASTER <-> REPLICA sync: Swapping active DB with loaded DB")
            self._swap(fresh)
            server.log.notice("MASTER <-> REPLICA sync: Discarding old DB in background")
            _free(fresh)
            try:
                server.state.modules.end_holding(is_swapped=True)
            except ValueError as fault:
                server.log.warning(f"Invalid data of a module: {fault}")
                self._log_failure(from_disk=False)
                self._done(None)
            else:
                self._loaded()
                self._serve_blocked_clients()

        server.loading.begin(
            data,
            is_replica=True,
            done=loaded,
            into=fresh,
            serves=self._is_same_history,
            total_bytes=self._total_bytes,
        )

    def _has_ended(self) -> bool:
        """After loading, check that the primary's transfer has ended too. If not, log it and return False."""
        if self._arriving is None or self._arriving.is_complete:
            return True
        self._server.log.warning("Replication stream EOF marker is broken")
        return False

    def _loaded(self) -> None:
        self._arriving = None
        note = self._server.loading.replication_note
        if note is not None and self._server.cluster is not None:
            self._server.cluster.adopt_marks(note.slot_marks)
        self._done(note.database if note is not None else 0)

    def _swap(self, fresh: Keyspace) -> None:
        state = self._server.state
        for database, loaded in zip(state.keyspace.databases, fresh.databases, strict=True):
            state.watches.touch_database(database, loaded)
            database.swap_contents(loaded)
        state.flushed()
        state.keyspace.dirty += 1
        state.local_expiry.forget_all()
        if state.maxmemory:
            state.eviction.count_anew()

    def _serve_blocked_clients(self) -> None:
        """As in Redis, swapped databases wake blocked clients, but other kinds of full sync do not."""
        state = self._server.state
        for database in state.keyspace.databases:
            state.blocking.signal_database(database.index)
        state.settle_alone()

    def _make_way(self) -> None:
        """Stop everything that uses the old dataset: the AOF, a running snapshot, and partial syncs."""
        server = self._server
        if server.background.is_active:
            server.background.cancel()
        self._replacing()

    def _flush(self) -> None:
        state = self._server.state
        state.local_expiry.forget_all()
        for database in state.keyspace.databases:
            state.watches.touch_database(database)
            database.clear()
        state.flushed()

    def _is_persistent(self) -> bool:
        config = self._server.config
        return bool(config.save_points) or config.flag("appendonly")

    def _log_failure(self, *, from_disk: bool) -> None:
        where = "DB from disk" if from_disk else "DB from socket"
        self._server.log.warning(
            f"Failed trying to load the MASTER synchronization {where}, check server logs."
        )

    def _path(self, name: str) -> str:
        return self._server.config.in_directory(name)


def _free(keyspace: Keyspace) -> None:
    """Delete the data of a keyspace that is no longer used.

    Reference counting cannot free it, because a keyspace and its databases refer to each other. The garbage
    collector may never free it either, because `gc.freeze` exempts the objects that exist after loading.
    """
    for database in keyspace.databases:
        database.clear()


def _ignore(error: OSError | None) -> None:
    """Ignore errors of fsync during the transfer, because the fsync at its end reports them."""
