"""`pyredis-cluster logs`: prints the output of a detached cluster, and with --dir the logs of its nodes."""

from __future__ import annotations

import os
import time
from pathlib import Path

from pyredis_cluster.cli.up.background.detaching import explain_os_errors, not_running_message
from pyredis_cluster.cli.up.background.state_directory import POLL_S, ClusterSelector
from pyredis_cluster.cli.up.options import LOG_FILE
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.printable import printable

_NOTHING_LOGGED = (
    "Nothing has been logged yet. With `up --loglevel notice`, the nodes log more than warnings."
)


def show_logs(selector: ClusterSelector, *, follow: bool) -> None:
    """Print the logs of a detached cluster. Raises UpError.

    With `follow`, keep printing new lines until the cluster stops.
    """
    with explain_os_errors():
        state_dir = selector.home()
        if state_dir is None or not (state_dir.log.exists() or state_dir.is_occupied()):
            raise UpError(not_running_message(selector))
    directory = None
    logs = _LogPrinter()
    is_first_pass = True
    while True:
        with explain_os_errors():
            is_running = state_dir.is_occupied()  # Asked first, so that the last lines are not missed.
            if (cluster := state_dir.find()) is not None:
                directory = cluster.directory
        if directory is not None:
            for path in sorted(directory.glob(f"*/{LOG_FILE}")):
                logs.print_new_lines(path, f"{path.parent.name} ")
        logs.print_new_lines(state_dir.log)
        if is_running and logs.is_empty and is_first_pass:
            complain(_NOTHING_LOGGED)
        if not (follow and is_running):
            break
        is_first_pass = False
        time.sleep(2 * POLL_S)
    if not is_running:
        complain(f"The cluster {selector} has ended.")


class _LogPrinter:
    """Prints the new lines of growing log files. Remembers how much of each file it has printed."""

    def __init__(self) -> None:
        self._printed_bytes: dict[Path, int] = {}

    @property
    def is_empty(self) -> bool:
        """Whether nothing has been printed."""
        return not any(self._printed_bytes.values())

    def print_new_lines(self, path: Path, prefix: str = "") -> None:
        """Print the complete lines added to a file since the last call, with `prefix`. Raises UpError."""
        try:
            file = path.open("rb")
        except FileNotFoundError:
            return
        except OSError as error:
            raise UpError(f"{path}: {error.strerror}") from None
        with file:
            position = self._printed_bytes.get(path, 0)
            if position > os.fstat(file.fileno()).st_size:  # The file was emptied or replaced.
                position = 0
            file.seek(position)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                position += len(line)
                print(prefix + printable(line.decode(errors="replace").rstrip()), flush=True)
            self._printed_bytes[path] = position
