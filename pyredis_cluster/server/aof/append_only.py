"""The append-only file of one server.

Source: aof.c of Redis 7.2.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from enum import Enum
from typing import TYPE_CHECKING, Final

from pyredis_cluster.config.config import ApplyError
from pyredis_cluster.execution.clients.gate_bits import GATE_ASYNC_LOADING, GATE_LOADING
from pyredis_cluster.execution.interfaces.append_only import NO_OFFSET, AppendOnly
from pyredis_cluster.execution.interfaces.replicas import is_replica
from pyredis_cluster.persistence.aof.manifest import Manifest
from pyredis_cluster.protocol.errors import LOADING_ERROR, CommandError
from pyredis_cluster.protocol.reply import Status
from pyredis_cluster.server.aof.delayed_replies import DelayedReplies
from pyredis_cluster.server.aof.directory import AofDirectory, reason
from pyredis_cluster.server.aof.files import AofFiles
from pyredis_cluster.server.aof.rewrite import BaseFile, Rewriter
from pyredis_cluster.server.aof.rollback import avoid_newer_aof, claim_aof
from pyredis_cluster.server.aof.stream import AofStream
from pyredis_cluster.server.aof.write_timer import WriteTimer
from pyredis_cluster.server.aof.writer import ALWAYS, AofWriter
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.version import has, is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.execution.replication.propagation import Batch
    from pyredis_cluster.server.aof.backup import Backup
    from pyredis_cluster.server.server import Server

_RESTARTS: Final = 10
_RESTART_DELAY_MS: Final = 1000

_STARTED = Status(b"Background append only file rewriting started")
_SCHEDULED = Status(b"Background append only file rewriting scheduled")
_IN_PROGRESS = "ERR Background append only file rewriting already in progress"
_CANNOT = "ERR Can't execute an AOF background rewriting. Please check the server logs for more information."
_NOT_LOADED = "ERR Error trying to load the AOF files, check server logs."


class _Mode(Enum):
    OFF = "off"
    WAITING = "waiting"
    """The first base file is being written, so the AOF does not hold the whole dataset yet.

    Changes go to a temporary incremental file meanwhile.
    """
    ON = "on"


class AppendOnlyFile(AppendOnly):
    """Turns the append-only file on and off, and connects the parts that load, write and rewrite it."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._state = state = server.state
        self._config = config = server.config
        self._log = server.log
        self._mode = _Mode.OFF
        self._backup: Backup | None = None
        self._is_only_for_backup = False
        """Whether the AOF is on although `appendonly` is no."""
        self._synced_offset = 0
        self._offset_of_sync = 0
        self._write_delay_s = 0.0
        self.on_synced: list[Callable[[], None]] = []
        self.may_rewrite_while_off: Callable[[], bool] = lambda: True
        """Called before BGREWRITEAOF writes an AOF that is turned off. It logs why it returns False."""
        self.directory = AofDirectory(config, server.disk, server.log)
        self._writer = AofWriter(
            server.log,
            lambda: state.now_ms,
            server.work,
            sync_begins=self._sync_begins,
            synced=self._synced,
            changed=self._changed,
            fatal=self._fatal,
            may_sync=self._may_sync,
        )
        self._write_timer: WriteTimer | None = None
        self._stream = AofStream(config, self._writer, lambda: state.now_ms)
        self._files = AofFiles(self.directory, self._writer, server.disk, server.log, self._stored_offset)
        self._delayed = DelayedReplies(state, lambda: self._writer.is_committing)
        self._rewriter = Rewriter(
            server,
            self.directory,
            begin=self._switch_increment,
            succeeded=self._take_base,
            ended=self._rewrite_ended,
        )
        self.on_synced.append(state.waits.check)
        state.append_only = self
        self._apply_policy()
        config.on_change("appendonly", self._switch)
        config.on_change("appendfsync", self._apply_policy)
        config.on_change("aof-disable-auto-gc", self.directory.remove_history)
        server.cron.every(0, self._tick)
        server.stopping.before_saving.append(self._finish)

    # Methods of `AppendOnly`, which commands call

    @property
    def is_enabled(self) -> bool:
        return self._config.flag("appendonly")

    @property
    def has_rewrite_failed(self) -> bool:
        """Whether the latest rewrite has failed, or could not begin."""
        return not self._rewriter.last_status_ok

    @property
    def has_all_data(self) -> bool:
        """Whether the AOF files hold the whole data set, for the next start.

        False until the first base file is complete.
        """
        return self._mode is _Mode.ON and not self._is_only_for_backup

    @property
    def backup(self) -> Backup:
        if self._backup is None:
            from pyredis_cluster.server.aof.backup import Backup

            self._backup = Backup(self._server)
        return self._backup

    @property
    def is_backing_up(self) -> bool:
        return self._backup is not None and self._backup.is_in_progress

    @property
    def synced_offset(self) -> int:
        if self._mode is _Mode.ON:
            return self._synced_offset
        return NO_OFFSET if self._mode is _Mode.OFF else 0

    def rewrite(self, *, in_transaction: bool) -> Status:
        if self._rewriter.is_running:
            raise CommandError(_IN_PROGRESS)
        if self._server.background.is_active or in_transaction or self._is_held_by_backup:
            self._rewriter.is_scheduled = True
            self._rewriter.failures = 0
            return _SCHEDULED
        if not self._rewriter.start():
            raise CommandError(_CANNOT)
        self._server.background.hold_back()
        return _STARTED

    def reload(self, done: Callable[[CommandError | None], None]) -> None:
        from pyredis_cluster.server.aof.loading import AofSource

        server, state = self._server, self._state
        if state.gate & (GATE_LOADING | GATE_ASYNC_LOADING):
            done(state.worded_error(CommandError(LOADING_ERROR if is_valkey(state.version) else _NOT_LOADED)))
            return
        self.fail_backup("debug loadaof executed")
        state.deliver_effects()
        self._writer.flush(force=True)
        try:
            self.directory.load_manifest()
            self.directory.remove_history()
            self.directory.upgrade()
            if self.directory.manifest.is_empty:
                raise StartError
            total = self.directory.size_to_load()
        except StartError:
            done(CommandError(_NOT_LOADED))
            return
        for database in state.keyspace.databases:
            state.watches.touch_database(database)
            database.clear()
        state.function_libraries = []
        state.flushed()
        if state.recorder is not None:
            state.recorder.note_node("reloaded")

        def ended(error: Exception | None) -> None:
            if error is None:
                self._files.loaded()
                server.persistence.changes_are_saved()
                self._log.notice("Append Only File loaded by DEBUG LOADAOF")
            done(None if error is None else CommandError(_NOT_LOADED))

        source = AofSource(server, self.directory)
        if is_replica(state):
            # A replica loads the AOF in one blocking call. If it served sockets during loading, the commands
            # that its primary sends meanwhile would be lost.
            server.loading.load_from(source, ended)
        else:
            server.loading.begin_from(source, total, ended, abandon=source.abandon)

    def slow_down(self, delay_s: float) -> None:
        self._write_delay_s = delay_s

    def stop(self) -> None:
        if self._backup is not None:
            self._backup.fail("appendonly is stopped", removes_aof=True)
        if self._mode is not _Mode.OFF:
            self._turn_off()

    def restart(self) -> None:
        self._try_restart(_RESTARTS)

    def _try_restart(self, tries: int) -> None:
        if not self.is_enabled or self._mode is not _Mode.OFF:
            return
        if self._state.gate & GATE_LOADING:
            # Do nothing yet, because a rewrite would save only the data that is loaded so far. `restart` is
            # called again after loading.
            return
        if self._turn_on():
            return
        self._log.warning(
            "Failed enabling the AOF after successful master synchronization! Trying it again in one second."
        )
        if tries > 1:
            self._server.call_later(_RESTART_DELAY_MS, self._try_restart, tries - 1)
            return
        self._log.warning(
            "FATAL: this replica instance finished the synchronization with its master, but the AOF can't be "
            "turned on. Exiting now."
        )
        self._server.stopping.fail()

    def information(self) -> Iterator[tuple[str, object]]:
        writer, rewriter = self._writer, self._rewriter
        yield "aof_enabled", int(self._mode is not _Mode.OFF)
        yield "aof_rewrite_in_progress", int(rewriter.is_running)
        yield "aof_rewrite_scheduled", int(rewriter.is_scheduled)
        yield "aof_last_rewrite_time_sec", rewriter.last_duration_s
        yield "aof_current_rewrite_time_sec", rewriter.current_duration_s
        yield "aof_last_bgrewrite_status", "ok" if rewriter.last_status_ok else "err"
        yield "aof_rewrites", rewriter.count
        yield "aof_rewrites_consecutive_failures", rewriter.failures
        yield "aof_last_write_status", "ok" if writer.error is None else "err"
        yield "aof_last_cow_size", 0
        yield "module_fork_in_progress", 0
        yield "module_fork_last_cow_size", 0
        if self.is_enabled:
            yield "aof_current_size", self._files.size
            yield "aof_base_size", self._files.base_size
            yield "aof_pending_rewrite", int(rewriter.is_scheduled)
            yield "aof_buffer_length", writer.buffered_bytes
            yield "aof_pending_bio_fsync", int(writer.is_syncing)
            yield "aof_delayed_fsync", writer.delayed_syncs

    def write_ns(self) -> int:
        if self._write_timer is None:
            self._write_timer = WriteTimer(self._state.monotonic_ns)
            self._writer.time_writes(self._write_timer)
        return self._write_timer.elapsed_ns

    def reset_statistics(self) -> None:
        if self._write_timer is not None:
            self._write_timer.elapsed_ns = 0
        self._rewriter.count = self._rewriter.failures = self._writer.delayed_syncs = 0

    # Starting and stopping the server

    def look(self) -> None:
        """Read the manifest, which lists the AOF files.

        This is also needed with `appendonly no`, because BGREWRITEAOF is always possible. Raises StartError;
        the reason is in the log.
        """
        self.directory.load_manifest()
        avoid_newer_aof(self._server, self.directory)

    async def load(self) -> None:
        """Load the AOF files, then start writing. Clients get a LOADING error meanwhile.

        Returns early if the server is shut down. Raises StartError; the reason is in the log.
        """
        from pyredis_cluster.server.aof.loading import load_files

        self.directory.refuse_orphans()
        self.directory.upgrade()
        if await load_files(self._server, self.directory):
            self._files.loaded()
            self._state.replication.offset = self._files.last_offset()
        if not self._server.stopped.is_set():
            self.open(replaces_files=False)
            self._state.set_gate(GATE_LOADING, False)

    def open(self, *, replaces_files: bool) -> None:
        """Start writing, at the server's start. Raises StartError; the reason is in the log.

        With `replaces_files`, the data is not from the AOF, which therefore gets a new base.
        """
        self._files.open(
            is_rdb=self._config.flag("aof-use-rdb-preamble"),
            write_base=self._rewriter.write_at_once,
            replaces_files=replaces_files,
        )
        claim_aof(self._server, self.directory)
        self._enter(_Mode.ON)

    def loaded(self) -> None:
        """Called when the server has loaded its data: remove the files that a rewrite has replaced."""
        self.directory.remove_history()

    def write_buffered(self) -> OSError | None:
        """Write the changes that the AOF still lacks. Return the error, or None."""
        if self._mode is not _Mode.ON:
            return None
        self._state.deliver_effects()
        self._writer.flush(force=True)
        return self._writer.write_error

    def commit(self) -> OSError | None:
        """Like `write_buffered`, but with `appendfsync always` also wait for the disk, as a reply would."""
        error = self.write_buffered()
        if error is None and self._config.text("appendfsync") == ALWAYS and self._may_sync():
            return self._writer.sync()
        return error

    def _finish(self, force: bool) -> bool:
        """Stop a running rewrite and sync the AOF before a shutdown.

        Return False if the server must not exit yet, because the first base file is incomplete. With `force`,
        the server may exit anyway.
        """
        log = self._log
        if self._rewriter.is_running:
            if self._mode is _Mode.WAITING and not self._is_only_for_backup:
                if not force:
                    log.warning("Writing initial AOF, can't exit.")
                    return False
                log.warning("Writing initial AOF. Exit anyway.")
            log.warning("There is a child rewriting the AOF. Killing it!")
            self._server.background.cancel()
        if self._mode is not _Mode.OFF:
            log.notice("Calling fsync() on the AOF file.")
            self._state.deliver_effects()
            error = self._writer.sync()
            if error is not None:
                log.warning(f"Fail to fsync the AOF file: {reason(error)}.")
            elif not self._writer.buffered_bytes:
                self._delayed.release_all()
        self._store_end_offset()
        return True

    def _stored_offset(self) -> int | None:
        return self._state.replication.offset if has(self._state.version, "8.0.0") else None

    def _store_end_offset(self) -> None:
        if self._mode is _Mode.ON:
            self._files.set_end_offset(self._stored_offset())

    def release(self) -> None:
        """Close the AOF file, as the server is shutting down or has failed."""
        self._writer.close()

    # Methods for `Backup`

    @property
    def may_begin_backup(self) -> bool:
        """Whether a rewrite can start now, or one is running that keeps the later changes."""
        if not self._server.has_whole_dataset or (self.is_enabled and self._mode is _Mode.OFF):
            return False
        if self._rewriter.is_running:
            return self._mode is not _Mode.OFF
        return not self._server.background.is_active

    def begin_backup(self) -> bool:
        """Have a rewrite running, and the AOF on. Return False for an error, which is logged."""
        if self._mode is not _Mode.OFF:
            return self._rewriter.is_running or self._rewriter.start()
        self._is_only_for_backup = True
        return self.may_rewrite_while_off() and self._turn_on()

    def close_increment(self) -> Manifest | None:
        """Sync the incremental file, and go on in a new one. Return a manifest of the base and the old file.

        Return None for an error, which is logged.
        """
        self._state.deliver_effects()
        if error := self._writer.sync():
            self._log.warning(f"Fail to fsync the AOF file: {reason(error)}")
            return None
        self._store_end_offset()
        closed = Manifest(self.directory.manifest.base, self.directory.manifest.increments[-1:])
        return closed if self._switch_increment() else None

    def end_backup(self, *, removes_files: bool) -> None:
        """Turn the AOF off if it was on only for the backup. With `removes_files`, then also delete it."""
        if self._is_only_for_backup and self._mode is not _Mode.OFF:
            is_wanted = self._rewriter.is_scheduled and self._mode is _Mode.ON
            self._turn_off()
            self._rewriter.is_scheduled = is_wanted
            if removes_files:
                self.directory.remove_all()
        self._is_only_for_backup = False

    def fail_backup(self, error: str) -> None:
        """End a backup that is in progress, because its files would no longer have the server's data."""
        if self._backup is not None:
            self._backup.fail(error)

    @property
    def _is_held_by_backup(self) -> bool:
        return self._backup is not None and self._backup.holds_rewrites

    # Turning the AOF on and off

    def reuse_sync_file(self) -> None:
        """Turn the AOF on with the RDB file of a full sync as its base, if version and directives allow."""
        if (
            has(self._state.version, "valkey-9.1.0")
            and self.is_enabled
            and self._mode is _Mode.OFF
            and self._config.flag("aof-use-rdb-preamble")
            and self._files.adopt_base(self._config.path("dbfilename"))
        ):
            self._rewriter.last_status_ok, self._rewriter.failures = True, 0
            self._enter(_Mode.ON)
            self._writer.forgive()
            self._changed()

    def _switch(self) -> None:
        wanted = self.is_enabled
        is_loading = not self._server.has_loaded or self._state.gate & GATE_LOADING
        if self._is_only_for_backup:
            self._is_only_for_backup = not wanted
            self._changed()
        elif not wanted:
            self.stop()
        elif self._mode is _Mode.OFF and not is_loading and not self._turn_on():
            raise ApplyError("Unable to turn on AOF. Check server logs.")

    def _turn_on(self) -> bool:
        """Turn the AOF on: start or schedule the rewrite that writes the current data to a base file.

        Return False for an error, which is logged.
        """
        log, background = self._log, self._server.background
        self._enter(_Mode.WAITING)
        if background.kind == "aof":
            log.notice(
                "AOF was enabled but there is already an AOF rewriting in background. Stopping "
                "background AOF and starting a rewrite now."
            )
            # Cancelling the rewrite may start a waiting job, such as a full sync. So `background.is_active`
            # must be checked after this call.
            background.cancel()
        if background.is_active:
            self._rewriter.is_scheduled = True
            log.notice(
                "AOF was enabled but there is already another background operation. An AOF background was "
                "scheduled to start when possible."
            )
        elif self._state.propagation.has_effects:
            self._rewriter.is_scheduled = True
            log.notice(
                "AOF was enabled during a transaction. An AOF background was scheduled to start when "
                "possible."
            )
        elif not self._rewriter.start():
            self._leave()
            log.warning(
                "Redis needs to enable the AOF but can't trigger a background AOF rewrite operation. "
                "Check the above logs for more info about the error."
            )
            return False
        self._writer.forgive()
        self._changed()
        return True

    def _turn_off(self) -> None:
        self._state.deliver_effects()
        error = self._writer.sync()
        if error is not None:
            self._log.warning(f"Fail to fsync the AOF file: {reason(error)}")
        self._store_end_offset()
        was_waiting = self._mode is _Mode.WAITING
        self._leave()
        self._rewriter.is_scheduled = False
        if self._rewriter.is_running:
            self._log.notice(f"Killing running AOF rewrite child: {os.getpid()}")
            self._server.background.cancel()
        if was_waiting:
            self.directory.remove(self.directory.temporary_increment)
        self._delayed.release_all()

    def _enter(self, mode: _Mode) -> None:
        if self._mode is _Mode.OFF:
            self._stream.forget_selected()
            self._synced_offset = 0
            self._state.propagation.attach(self._take)
        self._mode = mode
        self._apply_policy()

    def _leave(self) -> None:
        self._mode = _Mode.OFF
        self._state.propagation.detach(self._take)
        self._files.close()
        self._state.write_stops.set_append_only_error(None)
        self._apply_policy()

    # Writing changes to the AOF

    def _take(self, batch: Batch) -> None:
        """Write the latest changes to the AOF. Called before clients get the replies to their commands."""
        if self._write_delay_s:
            time.sleep(self._write_delay_s)
        self._stream.write(batch)
        if not self._delayed.is_empty and not self._writer.is_committing:
            # No change waits for an fsync any more, so the delayed replies can be sent.
            self._delayed.release_all()

    def _tick(self, now_ms: int) -> None:
        if self._mode is not _Mode.OFF:
            self._writer.tick()
        if self._state.gate & GATE_LOADING:
            return
        if self._backup is not None:
            self._backup.tick()
        if self._is_held_by_backup:
            return
        self._rewriter.tick(
            now_ms, is_on=self._mode is _Mode.ON, size=self._files.size, base_size=self._files.base_size
        )

    # Syncing the AOF to disk

    def _may_sync(self) -> bool:
        return not (self._server.background.is_active and self._config.flag("no-appendfsync-on-rewrite"))

    def _apply_policy(self) -> None:
        policy = self._config.text("appendfsync")
        delays = policy == ALWAYS and self._mode is not _Mode.OFF
        if delays or not self._delayed.is_empty:
            self._state.delays_output = self._delayed.delays
        else:
            self._state.delays_output = None
        self._writer.set_policy(policy)

    def _sync_begins(self) -> None:
        self._offset_of_sync = self._state.replication.offset
        self._delayed.close_group()

    def _synced(self) -> None:
        self._synced_offset = max(self._synced_offset, self._offset_of_sync)
        self._delayed.release_group()

    def _changed(self) -> None:
        """Refuse write commands while the AOF has an error. Send the delayed replies if no fsync is pending.

        Called after each fsync in the background, and when write errors begin or end.
        """
        writer = self._writer
        error = writer.error
        self._state.write_stops.set_append_only_error(
            None if error is None else f"MISCONF Errors writing to the AOF file: {reason(error)}"
        )
        if not writer.is_committing and not self._state.propagation.batch:
            if writer.synced_position == writer.position:
                self._synced_offset = self._state.replication.offset
            if not self._delayed.is_empty:
                self._delayed.release_all()
                self._apply_policy()
        for callback in self.on_synced:
            callback()

    def _fatal(self) -> None:
        self._delayed.keep_forever()
        self._state.delays_output = self._delayed.delays
        self._server.stopping.fail()

    # Rewriting the AOF

    def _switch_increment(self) -> bool:
        """Write further changes to a new incremental file. Return False for an error, which is logged."""
        if self._mode is _Mode.OFF:
            return self.may_rewrite_while_off()
        self._stream.forget_selected()
        if not self._writer.flush(force=True):
            self._log.warning("The AOF buffer cannot be written: no rewrite can begin")
            return False
        return self._files.begin_increment(is_temporary=self._mode is _Mode.WAITING)

    def _take_base(self, base: BaseFile) -> bool:
        """Put the base file of a finished rewrite into use. Return False for an error, which is logged."""
        is_first = self._mode is _Mode.WAITING
        if not self._files.take_base(base, is_written=self._mode is not _Mode.OFF, is_temporary=is_first):
            return False
        if is_first:
            self._mode = _Mode.ON
            self._changed()
        return True

    def _rewrite_ended(self, has_succeeded: bool) -> None:
        if self._mode is _Mode.WAITING:
            self._files.drop_temporary()
            self._rewriter.is_scheduled = True
            self._delayed.release_all()
        if self._backup is not None:
            self._backup.rewrite_ended(has_succeeded=has_succeeded)
