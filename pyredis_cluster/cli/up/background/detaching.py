"""`pyredis-cluster up --detach` and `down`: start a cluster in a background process, and end it."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any, Final

from pyredis_cluster.cli.exit_codes import NOT_READY
from pyredis_cluster.cli.up.background.home import (
    HOME_VARIABLE,
    POLL_S,
    ClusterSelector,
    DetachedCluster,
    StateDirectory,
    list_detached_clusters,
)
from pyredis_cluster.cli.up.nodes.launch import start_background_process
from pyredis_cluster.cli.up.private_file import write_privately
from pyredis_cluster.cli.up.report import complain, is_stderr_a_terminal
from pyredis_cluster.cli.up.shape import UpError

_ANSWER_S: Final = 30.0
"""How long a cluster may take to notice that it is asked to end. Saving its data may then take any time."""
_DESCRIPTOR: Final = re.compile(r"/(?:dev|proc/self)/fd/(\d+)")
_PROGRESS: Final = ("Starting", "Saving")
"""The first words of the lines that show progress."""
_MAY_BE_LOST: Final = "Changes since its last save may be lost."


@contextlib.contextmanager
def explain_os_errors() -> Iterator[None]:
    """Turn an OSError into an UpError that says how to choose another place for the files."""
    try:
        yield
    except BrokenPipeError:  # The reader of the output, such as `head`, has left. `main` exits quietly.
        raise
    except OSError as error:
        if error.filename is None:
            raise UpError(str(error)) from None
        raise UpError(
            f"{error.filename}: {error.strerror}. {HOME_VARIABLE} names another directory."
        ) from None


@explain_os_errors()
def detach(words: Sequence[str], options: str, name: str, *, as_json: bool, files: Sequence[str] = ()) -> int:
    """Start the cluster unless it runs, and print how to reach it. Return the exit code.

    `words` are the arguments of `up` for the background process. `options` is a canonical text of the
    options, by which a running cluster is compared. `files` are those of --load. Raises UpError.
    """
    home = StateDirectory.for_name(name)
    digest = hashlib.sha256(options.encode()).hexdigest()
    with home.exclusive_access():
        if not home.is_occupied():
            home.clear()
            write_privately(str(home.options), digest)
            cluster = _start_and_wait(
                home, words, files, shows_progress=not as_json or is_stderr_a_terminal()
            )
        elif (found := home.find()) is None:
            raise UpError(f"The cluster is starting or stopping. Its output is in {home.log}.")
        elif home.options.read_text() != digest:
            raise UpError(
                f"{_cluster_title(found)} is already running with other options."
                f" `{down_command(name)}` ends it. To run both, give each its own --name."
            )
        else:
            cluster = found
            complain(f"{_cluster_title(cluster)} is already running.")
            if "load" in cluster.details:
                complain("Its data was not loaded again.")
    text = cluster.json_line if as_json else cluster.table
    sys.stdout.write(f"{text}\n")  # One write succeeds even if the reader leaves after the first line.
    return 0 if cluster.details.get("ready", True) else NOT_READY


def _start_and_wait(
    home: StateDirectory, words: Sequence[str], files: Sequence[str], *, shows_progress: bool
) -> DetachedCluster:
    """Start the process of the cluster, and wait until that is ready. Raises UpError with its output."""
    home.log.unlink(missing_ok=True)
    with home.log.open("ab") as log:
        process = start_background_process(
            "pyredis_cluster", words, stdout=log, stderr=subprocess.STDOUT, **_popen_input_arguments(files)
        )
    output = _ClusterOutput(home)
    try:
        while (cluster := home.find()) is None:
            if process.poll() is not None:
                raise UpError(
                    output.other_lines() or f"The cluster has ended with exit code {process.returncode}."
                )
            if shows_progress:
                output.show_progress()
            time.sleep(POLL_S)
    except KeyboardInterrupt:
        process.terminate()
        process.wait()
        raise
    return cluster


def _popen_input_arguments(files: Sequence[str]) -> dict[str, Any]:
    """Return the `Popen` arguments that let the background process read those `files` that are pipes.

    These are standard input, and paths such as `/dev/fd/63` from a shell's `<(...)`.
    """
    descriptors = {int(found[1]) for path in files if (found := _DESCRIPTOR.fullmatch(path))}
    reads_stdin = 0 in descriptors or "-" in files or "/dev/stdin" in files
    return {
        "stdin": sys.stdin if reads_stdin else subprocess.DEVNULL,
        "pass_fds": [each for each in descriptors if each > 2 and os.path.exists(f"/dev/fd/{each}")],
    }


@explain_os_errors()
def down(selector: ClusterSelector) -> int:
    """Stop a detached cluster, and wait until its ports are free. Return the exit code.

    Raises UpError, also if the cluster stops without having saved its data.
    """
    home = selector.home()
    if home is None:
        complain(not_running_message(selector))
        return 0
    home.wait_until_restored()
    if (cluster := home.find_without_lock()) is not None:
        home.stop.touch()
        raise UpError(
            f"The lock file of the cluster is lost, and its process (pid {cluster.pid}) does not respond. It"
            f" will stop as soon as it resumes. If it no longer exists, delete {home.path}."
        )
    if not home.is_occupied():
        complain(not_running_message(selector))
        if home.has_left_data_unsaved():
            complain(f"The last one did not end cleanly. {_MAY_BE_LOST}")
        return 0
    with home.exclusive_access():
        cluster, output = home.find(), _ClusterOutput(home, len(_read_log(home)))
        home.keeps_running.unlink(missing_ok=True)
        home.stop.touch()
        end_s = time.monotonic() + _ANSWER_S
        # A cluster that had lost its lock to this one takes it back, and publishes its own process id.
        while home.is_occupied() and (cluster is None or home.find() in (cluster, None)):
            if home.keeps_running.exists():
                command = down_command(selector.name, selector.directory)
                raise UpError(f"{output.other_lines()}\nHere `{command}` takes the place of Ctrl-C.")
            if time.monotonic() > end_s and home.stop.exists():
                whose = f" (pid {cluster.pid})" if cluster is not None else ""
                raise UpError(
                    f"The process of the cluster{whose} does not respond. It will stop as soon as it resumes."
                )
            output.show_progress()
            time.sleep(POLL_S)
        output.show_progress()
        if home.has_left_data_unsaved():
            raise UpError(
                f"{output.other_lines()}\nThe cluster has ended, but not cleanly. {_MAY_BE_LOST}".lstrip()
            )
        home.clear()
    print(output.other_lines() or "The cluster has ended.")
    return 0


def not_running_message(selector: ClusterSelector) -> str:
    """Return the message that the chosen cluster does not run, with a list of those that do.

    Raises OSError.
    """
    others = list_detached_clusters()
    if not others:
        return f"No cluster {selector} is running."
    lines = [f"  {each.name or each.started_in}: {each.details['startup_nodes'][0]}" for each in others]
    if selector.name or selector.directory or not any(each.name for each in others):
        return "\n".join([f"No cluster {selector} is running. These are:", *lines])
    headline = "No cluster without a name is running for this directory. These are running:"
    return "\n".join([headline, *lines, "Choose one with --name NAME."])


def down_command(name: str, directory: str = "") -> str:
    """Return the command line that stops the cluster with this name or --dir."""
    if directory:
        return f"pyredis-cluster down --dir {directory}"
    return f"pyredis-cluster down {name}".rstrip()


def _cluster_title(cluster: DetachedCluster) -> str:
    """Return the words with which a sentence about this cluster begins."""
    return f"The cluster {cluster.name}" if cluster.name else "The cluster of this directory"


class _ClusterOutput:
    """The lines that the process of the cluster prints, from the byte `start` of its log on."""

    def __init__(self, home: StateDirectory, start: int = 0) -> None:
        self._home = home
        self._start = start
        self._shown = 0

    def show_progress(self) -> None:
        """Print the new lines that show the progress of a start or stop."""
        *complete, _ = self._lines()
        for line in complete[self._shown :]:
            if line.startswith(_PROGRESS):
                complain(line.rstrip())
        self._shown = len(complete)

    def other_lines(self) -> str:
        """Return all lines except those that show progress."""
        return "\n".join([line for line in self._lines() if not line.startswith(_PROGRESS)]).strip()

    def _lines(self) -> list[str]:
        return _read_log(self._home)[self._start :].decode(errors="replace").split("\n")


def _read_log(home: StateDirectory) -> bytes:
    try:
        return home.log.read_bytes()
    except FileNotFoundError:
        return b""
