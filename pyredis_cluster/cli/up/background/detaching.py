"""`pyredis-cluster up --detach` and `down`: start a cluster in a background process, and stop it."""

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
from pyredis_cluster.cli.up.background.records import DetachedCluster, is_same_path
from pyredis_cluster.cli.up.background.selection import ClusterSelector, list_detached_clusters, list_running
from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE, POLL_S, StateDirectory
from pyredis_cluster.cli.up.background.view import look_at
from pyredis_cluster.cli.up.nodes.launch import start_background_process
from pyredis_cluster.cli.up.private_file import write_privately
from pyredis_cluster.cli.up.report import complain, is_stderr_a_terminal
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.printable import printable
from pyredis_cluster.server.storage.files import retry_on_windows

_RESPONSE_TIMEOUT_S: Final = 30.0
"""How long `down` waits for the cluster to notice its request. Saving the data then has no time limit."""
_DESCRIPTOR_PATH: Final = re.compile(r"/(?:dev|proc/self)/fd/(\d+)")
_PROGRESS_PREFIXES: Final = ("Starting", "Saving")
"""The first words of the lines that show progress."""
_MAY_BE_LOST: Final = "Changes since its last save may be lost."


@contextlib.contextmanager
def explain_os_errors() -> Iterator[None]:
    """Turn an OSError into an UpError. If it names a file, add how to choose another state directory."""
    try:
        yield
    except BrokenPipeError:  # The reader of the output, such as `head`, has left. `main` exits quietly.
        raise
    except OSError as error:
        if error.filename is None:
            raise UpError(str(error)) from None
        raise UpError(
            f"{error.filename}: {error.strerror}. Set {HOME_VARIABLE} to keep the state files in another"
            " directory."
        ) from None


@explain_os_errors()
def detach(
    words: Sequence[str],
    options: str,
    name: str,
    *,
    as_json: bool,
    files: Sequence[str] = (),
    paths: Sequence[str] = (),
) -> int:
    """Start the cluster in the background, and print how to reach it. Return the exit code.

    If the cluster is already running with the same options, start only its nodes that have ended. Raise
    UpError if it runs with other options or for another project, or cannot be started.

    `words` are the command-line arguments for the background process. `options` is the options as one
    canonical string, used to compare them with those of a running cluster. `name` is the value of --name.
    `files` are the paths given to --load, and `paths` those given to other options, such as --dir.
    """
    state_dir = StateDirectory.for_name(name)
    digest = hashlib.sha256(options.encode()).hexdigest()
    with state_dir.exclusive_access():
        if not state_dir.is_occupied():
            state_dir.clear()
            write_privately(str(state_dir.options), digest)
            cluster = _start_and_wait(
                state_dir, words, files, shows_progress=not as_json or is_stderr_a_terminal()
            )
        elif (running := state_dir.find()) is None:
            raise UpError(
                f"The cluster is starting or stopping. Try again in a moment, or see its log: {state_dir.log}"
            )
        else:
            _require_same_project(state_dir, name, [*files, *paths])
            if retry_on_windows(state_dir.options.read_text) != digest:
                origin = "" if state_dir.belongs_to_current_directory() else f" for {running.started_in}"
                raise UpError(
                    f"{_cluster_title(running)} is already running{origin} with other options."
                    f" Stop it with `{down_command(name)}`. To run both, give each its own --name."
                )
            cluster = _start_ended_nodes(state_dir, running)
    text = cluster.json_line if as_json else cluster.table
    sys.stdout.write(f"{text}\n")  # One write succeeds even if the reader leaves after the first line.
    return 0 if cluster.details.get("ready", True) else NOT_READY


def _require_same_project(state_dir: StateDirectory, name: str, paths: Sequence[str]) -> None:
    """Raise UpError if the running cluster was started in another folder, where `paths` are other files."""
    location = state_dir.find_location()
    if location is None:
        return
    if all(is_same_path(path, os.path.join(location.project, path)) for path in paths):
        return
    # A script that goes on with `down NAME` must not stop the cluster of the other project.
    state_dir.refuse_current_directory()
    raise UpError(
        f"The name {name} is taken by a cluster that was started in {location.project} and uses"
        f" that folder's files.\nChoose another --name, or run `{down_command(name)}` in that"
        " folder."
    )


def _start_ended_nodes(state_dir: StateDirectory, running: DetachedCluster) -> DetachedCluster:
    """Have a running cluster start its nodes that have ended, and return its present description."""
    complain(f"{_cluster_title(running)} is already running.")
    if state_dir.takes_requests():
        for sentence in state_dir.ask("start-ended"):
            complain(sentence)
    else:
        complain(
            "An earlier version of pyredis-cluster is running this cluster. Stopped nodes stay"
            " stopped, and the roles shown may be outdated. To upgrade, run"
            f" `{down_command(running.name)}`, and start the cluster again."
        )
    view = look_at(state_dir, running)
    if not state_dir.belongs_to_current_directory():
        complain(
            f"The cluster was started in {view.cluster.started_in}, and you share its data with that project."
        )
    if "load" in running.details:
        complain("The --load data was not loaded again.")
    if view.has_changed_config:
        command = down_command(running.name)
        complain(
            f"The cluster's configuration file has changed. To apply the changes, run `{command}`, and"
            " start the cluster again."
        )
    return view.cluster


def _start_and_wait(
    state_dir: StateDirectory, words: Sequence[str], files: Sequence[str], *, shows_progress: bool
) -> DetachedCluster:
    """Start the background process, wait until it has started the nodes, and return the cluster.

    If the process exits instead, raise UpError with its output. Ctrl-C stops the process.
    """
    retry_on_windows(lambda: state_dir.log.unlink(missing_ok=True))
    with state_dir.log.open("ab") as log:
        process = start_background_process(
            "pyredis_cluster", words, stdout=log, stderr=subprocess.STDOUT, **_popen_input_arguments(files)
        )
    output = _ClusterOutput(state_dir)
    try:
        while (cluster := state_dir.find()) is None:
            if process.poll() is not None:
                raise UpError(
                    output.text_without_progress()
                    or f"The background process exited with code {process.returncode} before the nodes"
                    " were ready."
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
    """Return the `Popen` arguments that pass the pipes among the --load `files` to the background process.

    A pipe is standard input, or a path such as `/dev/fd/63` from a shell's `<(...)`.
    """
    descriptors = {int(match[1]) for path in files if (match := _DESCRIPTOR_PATH.fullmatch(path))}
    reads_stdin = 0 in descriptors or "-" in files or "/dev/stdin" in files
    return {
        "stdin": sys.stdin if reads_stdin else subprocess.DEVNULL,
        "pass_fds": [fd for fd in descriptors if fd > 2 and os.path.exists(f"/dev/fd/{fd}")],
    }


@explain_os_errors()
def down(selector: ClusterSelector) -> int:
    """Stop a detached cluster, and wait until its ports are free. Return the exit code.

    Raises UpError, also if the cluster stops without having saved its data.
    """
    state_dir = selector.home()
    if state_dir is None:
        complain(not_running_message(selector))
        return 0
    state_dir.wait_until_restored()
    if (cluster := state_dir.find_without_lock()) is not None:
        state_dir.stop.touch()
        raise UpError(
            f"The cluster's process (pid {cluster.pid}) does not respond, and its lock file is"
            " missing. If the process is suspended, it will stop as soon as it resumes. If the"
            f" process no longer exists, delete {state_dir.path}."
        )
    if not state_dir.is_occupied():
        complain(not_running_message(selector))
        if state_dir.has_left_data_unsaved():
            complain(f"The last cluster did not shut down cleanly. {_MAY_BE_LOST}")
        return 0
    if (location := state_dir.find_location()) and not state_dir.belongs_to_current_directory():
        complain(f"Stopping the cluster that was started in {location.project}.")
    message = _stopped_message(state_dir.find())
    print(_stop(state_dir, down_command(selector.name, selector.directory)) or message)
    return 0


def _stopped_message(cluster: DetachedCluster | None) -> str:
    """Return the message of `down`, which counts the nodes that `up` started. They may not be known yet."""
    if cluster is None:
        return "Stopped the nodes."
    count = len(cluster.details["nodes"]) + len(cluster.details.get("sentinels", []))
    return f"Stopped {counted(count, 'node')}."


@explain_os_errors()
def down_all() -> int:
    """Stop all deployments of this user. Return the exit code: 1 if any of them fails to stop cleanly."""
    running = list_running()
    if not running:
        complain("Nothing is running.")
    exit_code = 0
    for state_dir, cluster in running.items():
        title = cluster.name or f"the deployment started in {cluster.started_in}"
        try:
            output = _stop(state_dir, "pyredis-cluster down --all")
        except UpError as error:
            complain(f"Could not stop {title} cleanly:\n{error}")
            exit_code = 1
        else:
            print(printable(f"{output}\nStopped {title}.".lstrip()))
    return exit_code


def _stop(state_dir: StateDirectory, command: str) -> str:
    """Stop a running cluster, and return its last output. `command` is the user's. Raises UpError."""
    with state_dir.exclusive_access():
        cluster = state_dir.find()
        output = _ClusterOutput(state_dir, start=len(_read_log(state_dir)))
        state_dir.keeps_running.unlink(missing_ok=True)
        state_dir.stop.touch()
        deadline_s = time.monotonic() + _RESPONSE_TIMEOUT_S
        # Also stop waiting if a different cluster appears: an older one, whose lock file was deleted, takes
        # the lock back as soon as this one has stopped.
        while state_dir.is_occupied() and (cluster is None or state_dir.find() in (cluster, None)):
            if state_dir.keeps_running.exists():
                raise UpError(
                    f"{output.text_without_progress()}\nThis cluster is detached, so run"
                    f" `{command}` again instead of pressing Ctrl-C."
                )
            if time.monotonic() > deadline_s and state_dir.stop.exists():
                pid_text = f" (pid {cluster.pid})" if cluster is not None else ""
                raise UpError(
                    f"The process of the cluster{pid_text} does not respond, and may be suspended."
                    " It will stop as soon as it resumes."
                )
            output.show_progress()
            time.sleep(POLL_S)
        output.show_progress()
        if state_dir.has_left_data_unsaved():
            last_output = output.text_without_progress()
            raise UpError(f"{last_output}\nThe nodes have stopped, but not cleanly. {_MAY_BE_LOST}".lstrip())
        if not state_dir.is_occupied():
            state_dir.clear()
    return output.text_without_progress()


def not_running_message(selector: ClusterSelector) -> str:
    """Return the message that the selected cluster is not running, with a list of the running clusters.

    Raises OSError.
    """
    others = list_detached_clusters()
    for other in others:
        if selector.name and other.name == selector.name:
            return f"The cluster {other.name} belongs to {other.started_in}. To reach it, go to that folder."
    if not others:
        return f"No cluster {selector} is running."
    lines = [f"  {other.name or other.started_in}: {other.details['startup_nodes'][0]}" for other in others]
    if selector.name or selector.directory or not any(other.name for other in others):
        return "\n".join([f"No cluster {selector} is running. These are:", *lines])
    headline = "No cluster without a name is running for this directory. These are running:"
    return "\n".join([headline, *lines, "Choose one with --name NAME."])


def down_command(name: str, directory: str = "") -> str:
    """Return the command line that stops the cluster with this name or --dir."""
    if directory:
        return f"pyredis-cluster down --dir {directory}"
    return f"pyredis-cluster down {name}".rstrip()


def _cluster_title(cluster: DetachedCluster) -> str:
    """Return the subject for a message about this cluster, such as "The cluster shop"."""
    return f"The cluster {cluster.name}" if cluster.name else "The cluster of this directory"


class _ClusterOutput:
    """Reads the output of the background process from its log file, beginning at the byte offset `start`."""

    def __init__(self, state_dir: StateDirectory, start: int = 0) -> None:
        self._state_dir = state_dir
        self._start = start
        self._checked_line_count = 0

    def show_progress(self) -> None:
        """Print the new lines that show the progress of a start or stop."""
        *complete_lines, _unfinished = self._lines()
        for line in complete_lines[self._checked_line_count :]:
            if line.startswith(_PROGRESS_PREFIXES):
                complain(line.rstrip())
        self._checked_line_count = len(complete_lines)

    def text_without_progress(self) -> str:
        """Return all lines except those that show progress."""
        return "\n".join([line for line in self._lines() if not line.startswith(_PROGRESS_PREFIXES)]).strip()

    def _lines(self) -> list[str]:
        return _read_log(self._state_dir)[self._start :].decode(errors="replace").split("\n")


def _read_log(state_dir: StateDirectory) -> bytes:
    try:
        return retry_on_windows(state_dir.log.read_bytes)
    except FileNotFoundError:
        return b""
