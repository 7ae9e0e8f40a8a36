"""Saves the data of one server to its RDB file, and refuses writes after a failure.

Source: rdbSave, rdbSaveBackground, backgroundSaveDoneHandler and serverCron of Redis 7.2.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from pyredis_cluster.config.config import ApplyError
from pyredis_cluster.config.tables.snapshots import (
    FORKLESS_POLICY,
    NEEDS_INFRASTRUCTURE,
    lacks_forkless_infrastructure,
    prefers_forkless,
)
from pyredis_cluster.execution.interfaces import snapshots as interface
from pyredis_cluster.execution.memory.report import used_bytes
from pyredis_cluster.persistence.aof.checked import CHECKED_FIELD
from pyredis_cluster.persistence.rdb.compression import ENVELOPES
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.opcodes import ORIGIN_BYTES
from pyredis_cluster.protocol.errors import LOADING_ERROR, CommandError
from pyredis_cluster.server.cron import DueWork
from pyredis_cluster.server.storage.background import Done, JobKilledError
from pyredis_cluster.server.storage.rdb_file import RdbFile
from pyredis_cluster.version import is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.persistence.loading import ReplicationNote
    from pyredis_cluster.persistence.rdb.form import Access, RdbOptions
    from pyredis_cluster.server.server import Server

_RETRY_DELAY_S: Final = 5
"""How many seconds must pass after a failed save before a save point may start another one."""

_MISCONFIGURED: Final = (
    "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. "
    "Commands that may modify the data set are disabled, because this instance is configured to report "
    "errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the "
    "Redis logs for details about the RDB error."
)
_FAILED = "ERR"
_NOT_LOADED = "ERR Error trying to load the RDB dump, check server logs."


class Snapshots(interface.Snapshots):
    """Writes RDB files for commands, save points and shutdowns, and loads them for DEBUG RELOAD."""

    def __init__(self, server: Server) -> None:
        self._server = server
        state = server.state
        self.last_save_s = state.now_ms // 1000
        self.last_save_ok = True
        self.stream_notes: Callable[[], list[tuple[bytes, bytes]]] = list
        """Returns additional AUX fields (name, value) for the RDB data that replicas load."""
        self.stream_database: Callable[[], int | None] = lambda: None
        """Returns the database that is selected at the end of the replication stream, to save it in the file.

        None means that there is no replication stream. The file then contains no replication id and offset.
        """
        self._saved_dirty = state.keyspace.dirty
        self.on_history: Callable[[ReplicationNote], None] | None = None
        """Called at start with the replication id and offset in the loaded file, if it has them."""
        self.save_count = 0
        """How often this server has written its RDB file."""
        self.saves_after_flush = True
        """Whether FLUSHALL replaces the RDB file if there are save points, as in Redis."""
        self.own_job_count = 0
        """How many background saves it has begun for BGSAVE and save points, rather than for replicas."""
        self.records_exact_time = False
        """Whether each RDB file has the time of its snapshot in ns, as it does with an import log."""
        self.last_begun_ns = 0
        """That time for the latest snapshot, which may be unfinished."""
        self._last_try_s = 0
        self._files_made = 0
        self._file: RdbFile | None = None
        """The file that `save` is writing now."""
        self._is_scheduled = False
        self._is_forkless = False
        self.last_method = "none"
        state.persistence = self
        if server.config.has(FORKLESS_POLICY):
            server.config.on_change(FORKLESS_POLICY, self._check_forkless_policy)
        server.cron.every(0, self._save_if_due, due=self._describe_next_save)
        for name in ("save", "stop-writes-on-bgsave-error"):
            server.config.on_change(name, self._judge_writes)

    # Methods of `interface.Snapshots`, which commands call

    @property
    def is_saving(self) -> bool:
        return self._server.background.is_saving

    @property
    def is_busy(self) -> bool:
        return self._server.background.is_active

    @property
    def changes_since_save(self) -> int:
        """The number of changes since the last successful save."""
        return self._server.state.keyspace.dirty - self._saved_dirty

    def changes_are_saved(self) -> None:
        """Set `changes_since_save` to 0, because the files on disk contain the current data."""
        self._saved_dirty = self._server.state.keyspace.dirty

    def save(self) -> bool:
        from pyredis_cluster.persistence.rdb.form import rdb_at_once

        server = self._server
        if not server.has_whole_dataset:
            server.log.warning("Not saving the DB, because it is not completely loaded.")
            return False
        server.state.deliver_effects()
        file = self._file = self._new_file(waits=True)
        delay_s = self._key_delay_s()
        begun_ns = self._begin_snapshot()
        try:
            for piece in rdb_at_once(server.state.keyspace, self.file_options(begun_ns=begun_ns)):
                file.write(piece)
                if delay_s:
                    time.sleep(delay_s)
                    delay_s = 0
            file.commit()
        except OSError:
            return False
        finally:
            self._file = None
            file.discard()
        server.log.notice("DB saved on disk")
        self.changes_are_saved()
        self._succeeded(begun_ns)
        return True

    def _begin_snapshot(self) -> int:
        """Tell the import log that a snapshot begins. Return the Unix time in ns to record in it, or 0."""
        if (import_log := self._server.import_log) is not None:
            self.last_begun_ns = import_log.begin_snapshot()
        elif self.records_exact_time:
            self.last_begun_ns = max(time.time_ns(), self.last_begun_ns + 1)
        return self.last_begun_ns

    def _key_delay_s(self) -> float:
        """How many seconds SAVE has to wait in total, according to `rdb-key-save-delay`.

        Redis waits after each key. This server waits only once, after writing the first part of the file.
        """
        delay_us = self._server.config.integer("rdb-key-save-delay")
        return self._server.state.keyspace.key_count() * delay_us / 1e6 if delay_us > 0 else 0

    def abandon_save(self) -> None:
        """Remove the temporary file of a running `save`, as the process is about to exit."""
        if self._file is not None:
            self._file.discard()

    def save_on_request(self) -> None:
        self.save_in_background()
        self._server.background.hold_back()

    def save_in_background(self, ended: Done | None = None) -> None:
        """Start a background save; no other job may be running.

        A save for replicas passes `ended`, which is called at its end with None or the logged error.
        """
        from pyredis_cluster.persistence.rdb.form import RdbSnapshot

        server = self._server
        state = server.state
        state.deliver_effects()
        dirty = state.keyspace.dirty
        state.statistics.rdb_saves += 1
        is_for_replicas = ended is not None
        if not is_for_replicas:
            self.own_job_count += 1
        self._is_forkless = not is_for_replicas and prefers_forkless(server.config)
        if self._is_forkless and server.config.optional_modules:
            self._is_forkless = False
            state.statistics.forkless_fallbacks_module += 1
        self._last_try_s = self._now_s()
        file = self._new_file(waits=False)
        begun_ns = self._begin_snapshot()
        server.log.notice(f"Background saving started by pid {os.getpid()}")

        def done(error: Exception | None) -> None:
            file.discard()
            if not isinstance(error, JobKilledError):
                self.last_method = "forkless" if self._is_forkless else "fork"
            self._is_forkless = False
            self._background_save_ended(error, dirty, begun_ns)
            if ended is not None:
                ended(error)

        def finish(settle: Done) -> None:
            def committed(error: OSError | None) -> None:
                # Report the result of the save through `Server.call_later`, which postpones the callback
                # while the server is frozen.
                server.call_later(0, settle, error)

            file.commit_soon(committed)

        make_options = self.options if is_for_replicas else self.file_options
        snapshot = RdbSnapshot(state.keyspace, make_options(begun_ns=begun_ns))
        server.background.start("rdb", snapshot, file.write, done, finish=finish, discard=file.discard)

    def schedule_save(self) -> None:
        self._is_scheduled = True

    def cancel_save(self) -> bool:
        log = self._server.log
        if self.is_saving:
            log.notice("Background saving will be aborted due to user request")
            self._server.background.cancel()
            return True
        was_scheduled, self._is_scheduled = self._is_scheduled, False
        if was_scheduled:
            log.notice("Scheduled background saving will be cancelled due to user request")
        return was_scheduled

    def all_flushed(self) -> None:
        server = self._server
        if not server.has_whole_dataset:
            return
        if self.is_saving:
            server.background.cancel()
        if server.config.save_points and self.saves_after_flush:
            self.save()

    def reload(
        self, *, save: bool, flush: bool, replaces: bool, add_library: Callable[[bytes], None]
    ) -> None:
        server = self._server
        state = server.state
        if server.loading.is_active:  # the dataset is incomplete and must not be saved
            raise state.worded_error(CommandError(LOADING_ERROR))
        server.append_only.fail_backup("debug reload executed")
        if save and not self.save():
            raise CommandError(_FAILED)
        if flush and self._refuses_before_flush():
            raise CommandError(_NOT_LOADED)
        if flush:
            for database in state.keyspace.databases:
                state.watches.touch_database(database)
                database.clear()
            state.function_libraries = []
            state.flushed()
            if state.recorder is not None:
                state.recorder.note_node("reloaded")
        try:
            data = server.disk.read(server.config.path("dbfilename"))
            server.loading.load_now(
                data,
                is_replica=not state.keyspace.expires_on_access,
                replaces=replaces,
                add_library=None if flush else add_library,
            )
        except OSError as error:
            if not isinstance(error, FileNotFoundError):
                self.log_unreadable(error)
            raise CommandError(_NOT_LOADED) from None
        except RdbError:
            raise CommandError(_NOT_LOADED) from None
        if save:
            self.changes_are_saved()
        server.log.notice("DB reloaded by DEBUG RELOAD")

    def _refuses_before_flush(self) -> bool:
        from pyredis_cluster.server.storage.version_check import refuses_before_flush

        server = self._server
        try:
            head = server.disk.read_head(server.config.path("dbfilename"), ORIGIN_BYTES)
        except OSError:
            return False  # The load reports that.
        return refuses_before_flush(server, head)

    # Methods for other parts of the server

    def forget_saves(self) -> None:
        """Cancel a running or scheduled save, and show the INFO fields of a server that has never saved."""
        self._is_scheduled = False
        if self.is_saving:
            self._server.background.cancel()
        self._server.background.last_rdb_duration_s = -1
        self.last_save_ok = True
        self.last_method = "none"
        self._judge_writes()
        self.changes_are_saved()

    def file_options(self, *, aof_base: bool = False, begun_ns: int = 0) -> RdbOptions:
        """The `options` for a dump or an AOF base, which Valkey 9.2 can compress as a whole."""
        options = self.options(aof_base=aof_base, begun_ns=begun_ns)
        return replace(options, codec=self.codec, compress=False) if self.codec else options

    @property
    def codec(self) -> str:
        """`lz4` or `zstd` if files are compressed as a whole; otherwise empty."""
        word = self._server.config.shown("rdbcompression").decode()
        return word if word in ENVELOPES else ""

    def options(self, *, aof_base: bool = False, begun_ns: int = 0) -> RdbOptions:
        """The settings and header fields for RDB data of this server; `aof_base` is set for the base of an
        AOF.
        """
        from pyredis_cluster.persistence.rdb.form import RdbOptions
        from pyredis_cluster.persistence.rdb.versions import written_version

        state, config = self._server.state, self._server.config
        policy = config.text("maxmemory-policy")
        access: Access = (
            "idle" if policy.endswith("lru") else "frequency" if policy.endswith("lfu") else "none"
        )
        options = RdbOptions(
            compress=config.compresses_strings,
            checksum=config.flag("rdbchecksum"),
            version=written_version(config.version),
            notes=self._notes(aof_base, begun_ns),
            functions=state.function_libraries,
            access=access,
            module_data=state.modules.auxiliary_data(config.compresses_strings),
        )
        return options if state.slot_migrations is None else state.slot_migrations.noted_in(options)

    def _notes(self, aof_base: bool, begun_ns: int) -> Sequence[tuple[bytes, bytes]]:
        state = self._server.state
        product = b"valkey" if is_valkey(self._server.config.version) else b"redis"
        notes = [
            (product + b"-ver", self._server.config.release.encode()),
            (b"redis-bits", b"64"),
            (b"ctime", b"%d" % self._now_s()),
            (b"used-mem", b"%d" % used_bytes(state)),
        ]
        database = None if aof_base else self.stream_database()
        if database is not None:
            notes += [
                (b"repl-stream-db", b"%d" % database),
                (b"repl-id", state.replication.replid.encode()),
                (b"repl-offset", b"%d" % state.replication.offset),
                *self.stream_notes(),
            ]
        if begun_ns:
            notes.append((b"ctime-ns", b"%d" % begun_ns))
        if aof_base:
            notes.append((CHECKED_FIELD, b"1"))
        name = b"aof-base" if self._server.config.version >= (7, 0) else b"aof-preamble"
        notes.append((name, b"%d" % aof_base))
        if self._server.config.version == (8, 10):
            notes.append((b"lp-backlen-fixed", b"1"))  # Without it, Redis converts each listpack.
        return notes

    def information(self) -> dict[str, str]:
        """The INFO fields about snapshots and loading, by name."""
        jobs, loading = self._server.background, self._server.loading
        since_ms = jobs.started_ms if jobs.is_saving else None
        current_s = -1 if since_ms is None else self._now_s() - since_ms // 1000
        done, total = jobs.keys_done, jobs.keys_total
        return {
            "current_fork_perc": f"{100 * done / total if total else 0.0:.2f}",
            "current_save_keys_processed": str(done),
            "current_save_keys_total": str(total),
            "rdb_changes_since_last_save": str(self.changes_since_save),
            "rdb_bgsave_in_progress": str(int(jobs.is_saving)),
            "rdb_last_save_time": str(self.last_save_s),
            "rdb_last_bgsave_status": "ok" if self.last_save_ok else "err",
            "rdb_last_bgsave_time_sec": str(jobs.last_rdb_duration_s),
            "rdb_current_bgsave_time_sec": str(current_s),
            "rdb_saves": str(self._server.state.statistics.rdb_saves),
            "rdb_last_load_keys_expired": str(loading.keys_expired),
            "rdb_last_load_keys_loaded": str(loading.keys_loaded),
            **loading.fields(),
        }

    @property
    def current_method(self) -> str:
        if not self.is_saving:
            return "none"
        return "forkless" if self._is_forkless else "fork"

    def estimate_forkless_save_s(self) -> int:
        jobs = self._server.background
        if not self._is_forkless or not jobs.keys_done or jobs.started_ms is None:
            return -1
        elapsed_ms = self._server.state.now_ms - jobs.started_ms
        return max(jobs.keys_total - jobs.keys_done, 0) * elapsed_ms // jobs.keys_done // 1000

    def _check_forkless_policy(self) -> None:
        if lacks_forkless_infrastructure(self._server.config):
            raise ApplyError(f"'prefer-forkless' {NEEDS_INFRASTRUCTURE}")

    # Saving in the background, and handling the result

    def _now_s(self) -> int:
        return self._server.state.unix_ns() // 1_000_000_000

    def _new_file(self, *, waits: bool) -> RdbFile:
        server = self._server
        config = server.config
        if waits and server.owns_process:
            temporary_name = f"temp-{os.getpid()}.rdb"
        else:
            # The name must be unique: several servers of this process may use the same directory, and one
            # server may write two files at the same time.
            self._files_made += 1
            temporary_name = f"temp-{os.getpid()}-{server.state.run_id[:8]}-{self._files_made}.rdb"
        return RdbFile(
            server.disk,
            server.log,
            config.text("dir"),
            config.text("dbfilename"),
            temporary_name,
            syncs_early=config.flag("rdb-save-incremental-fsync"),
            waits=waits,
        )

    def _background_save_ended(self, error: Exception | None, dirty: int, begun_ns: int) -> None:
        log = self._server.log
        if error is None:
            log.notice("DB saved on disk")
            log.notice("Background saving terminated with success")
            self._saved_dirty = max(dirty, self._saved_dirty)
            self._succeeded(begun_ns)
        elif isinstance(error, JobKilledError):
            log.warning(f"Background saving terminated by signal {error.signal}")
        else:
            log.warning("Background saving error")
            self.last_save_ok = False
            self._server.state.statistics.rdb_consecutive_failures += 1
            self._judge_writes()

    def _succeeded(self, begun_ns: int) -> None:
        if self._server.import_log is not None:
            self._server.import_log.remove_until(begun_ns)
        self.save_count += 1
        self.last_save_s = self._now_s()
        self.last_save_ok = True
        self._server.state.statistics.rdb_consecutive_failures = 0
        self._judge_writes()

    def _judge_writes(self) -> None:
        config = self._server.config
        stops = (
            not self.last_save_ok and config.flag("stop-writes-on-bgsave-error") and bool(config.save_points)
        )
        self._server.state.write_stops.set_snapshot_error(_MISCONFIGURED if stops else None)

    def _describe_next_save(self) -> DueWork:
        """When the changes so far will reach a save point."""
        points = self._server.config.save_points
        delays_s = [point.seconds for point in points if self.changes_since_save >= point.changes]
        due_ms = 1000 * (self.last_save_s + min(delays_s, default=math.inf) + 1)
        return DueWork("save point", due_ms - self._server.state.now_ms)

    def _save_if_due(self, now_ms: int) -> None:
        server = self._server
        if server.background.is_active or not server.has_whole_dataset:
            return
        now_s = now_ms // 1000
        may_try = self.last_save_ok or now_s - self._last_try_s > _RETRY_DELAY_S
        if not may_try:
            return
        for point in server.config.save_points:
            if self.changes_since_save >= point.changes and now_s - self.last_save_s > point.seconds:
                server.log.notice(f"{point.changes} changes in {point.seconds} seconds. Saving...")
                self.save_in_background()
                return
        if self._is_scheduled:
            self._is_scheduled = False
            self.save_in_background()

    def log_unreadable(self, error: OSError) -> None:
        """Log that the RDB file cannot be opened."""
        name = self._server.config.text("dbfilename")
        self._server.log.warning(f"Fatal error: can't open the RDB file {name} for reading: {error.strerror}")
