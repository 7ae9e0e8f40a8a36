"""Tells the user how far the nodes of `up` are, while a start or a stop takes long."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.diagnosis.wording import counted, shown_bytes

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_FIRST_LINE_S: Final = 1.5
_PAUSE_S: Final = 2.0
_NODES_SHOWN: Final = 3
_LOADING: Final = "is loading its data"
_JOBS: Final = {
    "rdb": "is writing a snapshot",
    "aof": "is writing its AOF",
    "replication": "is sending its data to a replica",
    "migration": "is migrating slots",
}


class DataProgress(NamedTuple):
    """A node's progress with its data. `done` and `total` count bytes or keys. An unknown total is 0."""

    text: str
    done: int
    total: int

    def __str__(self) -> str:
        return f"{self.text} ({100 * self.done // self.total} %)" if self.total else self.text


def current_work(server: Server) -> DataProgress | None:
    """Return the server's progress in loading, writing or receiving data, or None if it is idle."""
    if loading := server.loading.fields():
        # A replica may load twice, and the second count begins at 0 again.
        is_syncing = server.replication_roles.link_state == "sync"
        text = "is loading its primary's data" if is_syncing else _LOADING
        return DataProgress(text, int(loading["loading_loaded_bytes"]), int(loading["loading_total_bytes"]))
    jobs = server.background
    if jobs.kind is not None:
        return DataProgress(_JOBS[jobs.kind], jobs.keys_done, jobs.keys_total)
    received = dict(server.replication_roles.info()).get("master_sync_read_bytes")
    if isinstance(received, int):
        return DataProgress("is receiving its primary's data", received, 0)
    return None


class StartProgress:
    """Reports the progress of a slow start to `tell`, at most every two seconds."""

    def __init__(self, tell: Callable[[str], None], now_s: Callable[[], float] = time.monotonic) -> None:
        self._tell = tell
        self._now_s = now_s
        self._due_s = now_s() + _FIRST_LINE_S
        self._last_line = ""
        self._has_advised = False

    def show_work(self, work: Mapping[str, DataProgress]) -> None:
        """Show the work of the busy nodes, which is given by their addresses."""
        parts = [f"{address} {each}" for address, each in work.items()]
        if len(parts) > _NODES_SHOWN:
            parts[_NODES_SHOWN:] = [f"{len(parts) - _NODES_SHOWN} more busy"]
        is_shown = self._show(", ".join(parts))
        if is_shown and any(each.text == _LOADING for each in work.values()):
            self._advise()

    def show_loading(self, text: str) -> None:
        """Show how far the files of --load are."""
        if self._show(text):
            self._advise()

    def show_waiting(self, serving: int, total: int) -> None:
        """Show how many nodes serve clients."""
        self._show(f"waiting for the nodes to agree, {serving} of {total} serving")

    def _show(self, text: str) -> bool:
        """Report a line unless it is too early or the same as the last. Return whether it was reported."""
        line = f"Starting: {text}."
        if self._now_s() < self._due_s or line == self._last_line:
            return False
        self._due_s = self._now_s() + _PAUSE_S
        self._last_line = line
        self._tell(line)
        return True

    def _advise(self) -> None:
        """Tell the user once how to speed up loading, if there is a way."""
        from pyredis_cluster.persistence.rdb.lzf import slow_load_advice

        if not self._has_advised and (advice := slow_load_advice()):
            self._tell(f"Starting is slow. {advice}")
        self._has_advised = True


class StopProgress:
    """Prints the progress of saving until `end`. Uses a thread, as saving blocks the event loop.

    `directories` are the directories of the nodes, and `count_ended` returns how many of them have stopped.
    """

    def __init__(self, directories: Iterable[str], count_ended: Callable[[], int]) -> None:
        self._directories = list(directories)
        self._count_ended = count_ended
        self._is_over = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def end(self) -> None:
        """Print no further line."""
        self._is_over.set()

    def _run(self) -> None:
        pause_s = _FIRST_LINE_S
        while not self._is_over.wait(pause_s):
            pause_s = _PAUSE_S
            line = f"Saving: {self._count_ended()} of {counted(len(self._directories), 'node')} done"
            if written := self._unfinished_bytes():
                line += f", and {shown_bytes(written)} more written"
            complain(f"{line}.")

    def _unfinished_bytes(self) -> int:
        total = 0
        for directory in self._directories:
            with contextlib.suppress(OSError):  # The file was completed and renamed meanwhile.
                total += sum(path.stat().st_size for path in Path(directory).glob("temp-*.rdb"))
        return total
