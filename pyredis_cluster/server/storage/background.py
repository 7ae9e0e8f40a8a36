"""Background jobs, which write a snapshot in short time slices while the server keeps serving clients.

These jobs take the place of Redis's child processes. As Redis has at most one child, only one job runs at a
time: writing an RDB file, rewriting the AOF, a full sync, or sending the keys of migrating slots.

Sockets are served between slices. In an idle server a slice takes a millisecond. If requests have arrived
since the last slice, the next slice takes half of the time that has passed since then, but at least 0.25 and
at most 1.5 ms. So the job gets up to a third of the time, and finishes even if clients send requests
without pause.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Literal, Protocol

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.host import Timer

Kind = Literal["rdb", "aof", "replication", "migration", "export", "lent"]
"""The snapshot of an atomic slot migration is a `migration` in Valkey, and an `export` in Redis. `lent` is
the job of `BackgroundJobs.lend`.
"""
_SAVING: Final = ("rdb", "replication", "export")

KILL_SIGNAL: Final = 10
"""SIGUSR1, with which Redis terminates a child process that is no longer needed."""

_REQUESTED_DELAY_MS: Final = 20
_IDLE_SLICE_NS: Final = 1_000_000
_LEAST_BUSY_SLICE_NS: Final = 250_000
_MOST_BUSY_SLICE_NS: Final = 1_500_000
_FIRST_BYTES_PER_MS = 16 << 10
_LEAST_SLICE_BYTES = 256
_MOST_SLICE_BYTES = 1 << 20

Done = Callable[[Exception | None], None]
"""Called at the end of a job with None, `JobKilledError`, or the exception that ended the job."""


class JobKilledError(Exception):
    """A background job was cancelled. The log says `terminated by signal 10`, as in Redis."""

    signal = KILL_SIGNAL


class Snapshot(Protocol):
    """The data that a job writes, in pieces; see `pyredis_cluster.persistence.snapshot`."""

    @property
    def keys_total(self) -> int:
        """The number of keys in the snapshot."""

    @property
    def keys_done(self) -> int:
        """The number of keys in the pieces that `next_piece` has returned so far."""

    def next_piece(self, slice_bytes: int) -> bytes | None:
        """The next piece of the data, about `slice_bytes` long; None at the end."""

    def abandon(self) -> None:
        """Release the snapshot; no more pieces are needed."""


class _Job:
    def __init__(
        self, kind: Kind, snapshot: Snapshot, write: Callable[[bytes], None], done: Done, started_ms: int
    ) -> None:
        self.kind = kind
        self.snapshot = snapshot
        self.write = write
        self.done = done
        self.started_ms = started_ms
        self.finish: Callable[[Done], None] | None = None
        self.discard: Callable[[], None] | None = None
        self.is_paused = False
        self.timer: Timer | None = None
        self.keys_delayed = 0
        """The number of written keys for which `rdb-key-save-delay` has already been applied."""


class BackgroundJobs:
    """Runs at most one background job of a server.

    The functions in `on_start` are called before each job. Those in `on_end` are called after each job and
    its callback `done`, and may start the next job.
    """

    def __init__(
        self,
        call_later: Callable[[float, Callable[[], None]], Timer],
        monotonic_ns: Callable[[], int],
        now_ms: Callable[[], int],
        failed: Callable[[str, BaseException], None],
        key_delay_us: Callable[[], int] = lambda: 0,
        request_count: Callable[[], int] = lambda: 0,
    ) -> None:
        """`call_later` is `Server.call_later`, which stops the job while the server is frozen.

        `failed` logs an exception. `key_delay_us` returns the delay per key (`rdb-key-save-delay`).
        `request_count` returns a number that grows whenever clients send requests.
        """
        self._call_later = call_later
        self._monotonic_ns = monotonic_ns
        self._now_ms = now_ms
        self._failed = failed
        self._key_delay_us = key_delay_us
        self._request_count = request_count
        self._job: _Job | None = None
        self._bytes_per_ms = float(_FIRST_BYTES_PER_MS)
        self._requests_seen = 0
        self._sliced_ns = 0
        self.on_start: list[Callable[[], None]] = []
        self.on_end: list[Callable[[], None]] = []
        self.last_rdb_duration_s = -1
        """The duration of the last RDB job; -1 if there was none."""

    @property
    def is_active(self) -> bool:
        """Whether a job is running. No other can be started then."""
        return self._job is not None

    @property
    def kind(self) -> Kind | None:
        """The kind of the running job, or None."""
        return self._job.kind if self._job is not None else None

    @property
    def is_saving(self) -> bool:
        """Whether the running job is a bgsave in INFO: for an RDB file, replicas, or an export of Redis."""
        return self._job is not None and self._job.kind in _SAVING

    @property
    def keys_total(self) -> int:
        """The number of keys of the running job; 0 if there is none."""
        return self._job.snapshot.keys_total if self._job is not None else 0

    @property
    def keys_done(self) -> int:
        """The number of keys that the running job has written."""
        return self._job.snapshot.keys_done if self._job is not None else 0

    @property
    def started_ms(self) -> int | None:
        """The unix time at which the running job began, or None."""
        return self._job.started_ms if self._job is not None else None

    def start(
        self,
        kind: Kind,
        snapshot: Snapshot,
        write: Callable[[bytes], None],
        done: Done,
        *,
        finish: Callable[[Done], None] | None = None,
        discard: Callable[[], None] | None = None,
    ) -> None:
        """Start a job that passes all pieces of `snapshot` to `write`, and then calls `done` once.

        If `write` raises OSError, the job ends. `finish` can do remaining work, such as syncing a file: it is
        called after the last piece with a function that it must call at its end. `discard` is called instead
        of `done` if the job is abandoned, and removes the written data.
        """
        assert self._job is None, "another job is running"
        for started in self.on_start:
            started()
        job = self._job = _Job(kind, snapshot, write, done, self._now_ms())
        job.finish = finish
        job.discard = discard
        self._bytes_per_ms = _FIRST_BYTES_PER_MS
        self._sliced_ns = self._monotonic_ns()
        job.timer = self._call_later(0, self._go_on)

    def lend(self, snapshot: Snapshot) -> None:
        """Keep other jobs from starting until `cancel`, while the caller takes the pieces of `snapshot`."""
        assert self._job is None, "another job is running"
        self._job = _Job("lent", snapshot, lambda piece: None, lambda error: None, self._now_ms())

    @property
    def lent_snapshot(self) -> Snapshot | None:
        """The snapshot of `lend`, unless its job has ended."""
        return self._job.snapshot if self._job is not None and self._job.kind == "lent" else None

    def pause(self) -> None:
        """Pause the running job until `resume`, because the receiver cannot accept more data now."""
        if self._job is not None:
            self._job.is_paused = True

    def resume(self) -> None:
        """Continue the job after `pause`."""
        job = self._job
        if job is not None and job.is_paused:
            job.is_paused = False
            if job.timer is None:
                job.timer = self._call_later(0, self._go_on)

    def hold_back(self) -> None:
        """Delay the job that a client has just started, so that its next request finds the job running.

        Redis notices the end of a child process only in its cron, up to 100 ms later.
        """
        self._go_on_after(_REQUESTED_DELAY_MS)

    def delay_changed(self) -> None:
        """Continue a job that waits because of `rdb-key-save-delay`, which now has another value."""
        self._go_on_after(0)

    def _go_on_after(self, delay_ms: int) -> None:
        job = self._job
        if job is not None and job.timer is not None:
            job.timer.cancel()
            job.timer = self._call_later(delay_ms, self._go_on)

    def cancel(self) -> None:
        """End the running job, if there is one. Its `done` gets `JobKilledError`."""
        if self._job is not None:
            self._end(self._job, JobKilledError())

    def abandon(self) -> None:
        """Drop the running job and its data without calling `done`, as the server is shutting down."""
        job, self._job = self._job, None
        if job is not None:
            self._let_go(job)
            if job.discard is not None:
                job.discard()

    def _go_on(self) -> None:
        job = self._job
        assert job is not None
        job.timer = None
        if job.is_paused:
            return
        started_ns = self._monotonic_ns()
        delay_us = self._key_delay_us()
        slice_bytes = 1 if delay_us > 0 else self._next_slice_bytes()
        try:
            piece = job.snapshot.next_piece(slice_bytes)
            if piece is not None:
                job.write(piece)
        except OSError as error:
            self._end(job, error)
            return
        except Exception as error:
            self._failed("Failure while writing a snapshot", error)
            self._end(job, error)
            return
        if job is not self._job:  # `write` has cancelled the job
            return
        if piece is None:
            self._finish(job)
            return
        wait_ms = 0.0
        # `rdb-key-save-delay` applies to all keys added to the snapshot since the previous step of the job.
        # This includes keys that were saved early because a command was about to change them.
        new_keys, job.keys_delayed = job.snapshot.keys_done - job.keys_delayed, job.snapshot.keys_done
        if delay_us > 0:
            wait_ms = new_keys * delay_us / 1000
        else:
            self._sliced_ns = self._monotonic_ns()
            self._adapt(max(len(piece), slice_bytes), self._sliced_ns - started_ns)
        if not job.is_paused:
            job.timer = self._call_later(wait_ms, self._go_on)

    def _next_slice_bytes(self) -> int:
        requests = self._request_count()
        slice_ns = _IDLE_SLICE_NS
        if requests != self._requests_seen:
            since_ns = self._monotonic_ns() - self._sliced_ns
            slice_ns = min(max(since_ns // 2, _LEAST_BUSY_SLICE_NS), _MOST_BUSY_SLICE_NS)
        self._requests_seen = requests
        wanted = int(self._bytes_per_ms * slice_ns / 1_000_000)
        return min(max(wanted, _LEAST_SLICE_BYTES), _MOST_SLICE_BYTES)

    def _adapt(self, size: int, elapsed_ns: int) -> None:
        """Update the estimated write speed after `size` bytes of the snapshot took `elapsed_ns`.

        The estimate decides how much the next step of the job writes. It at most doubles with each call.
        """
        measured = size * 1_000_000 / max(elapsed_ns, 1)
        self._bytes_per_ms = min(measured, 2 * self._bytes_per_ms)

    def _finish(self, job: _Job) -> None:
        def settle(error: Exception | None) -> None:
            self._end(job, error)

        if job.finish is None:
            settle(None)
            return
        try:
            job.finish(settle)
        except OSError as error:
            settle(error)
        except Exception as error:
            self._failed("Failure while finishing a snapshot", error)
            settle(error)

    def _end(self, job: _Job, error: Exception | None) -> None:
        if job is not self._job:
            return
        self._job = None
        self._let_go(job)
        if job.kind in _SAVING:
            self.last_rdb_duration_s = self._now_ms() // 1000 - job.started_ms // 1000
        job.done(error)
        for callback in list(self.on_end):
            callback()

    def _let_go(self, job: _Job) -> None:
        job.snapshot.abandon()
        if job.timer is not None:
            job.timer.cancel()
            job.timer = None
