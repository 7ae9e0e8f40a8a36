"""`pyredis-cluster up`: starts a whole cluster with one command, and runs it until Ctrl-C or `down`."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import signal
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, NoReturn

from pyredis_cluster.cli.parent import watch_parent
from pyredis_cluster.cli.signals import handle_ending_signals
from pyredis_cluster.cli.up.background.detaching import down_command
from pyredis_cluster.cli.up.background.state_directory import POLL_S, DetachedCluster, StateDirectory
from pyredis_cluster.cli.up.hosting import PreparedNodes, host_nodes
from pyredis_cluster.cli.up.options import UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain, format_json, format_table, is_stderr_a_terminal
from pyredis_cluster.deployment.events.timeline import Event
from pyredis_cluster.printable import printable

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.fleet import Fleet


def bring_up(options: UpOptions, *, as_json: bool, processes: bool, given: Collection[str] = ()) -> int:
    """Run the nodes in the foreground until a signal stops them. Return the exit code.

    `given` names the options that were set on the command line. The other options are taken from the last
    start with the same --dir.
    """
    return bring_up_here(UpRequest(options, processes, given), as_json=as_json)


def bring_up_here(request: UpRequest, *, as_json: bool, parent_pid: int | None = None) -> int:
    """Run the nodes in the foreground until a signal stops them. Return the exit code.

    With `parent_pid`, the nodes also stop when that process exits. This is handled like SIGHUP.
    """

    async def run(nodes: PreparedNodes) -> int:
        handle_signal = _handle_signals(nodes)
        if parent_pid is None:
            return await _run_in_foreground(nodes, request, as_json=as_json)
        watch = asyncio.ensure_future(watch_parent(parent_pid, lambda: handle_signal("SIGHUP")))
        try:
            return await _run_in_foreground(nodes, request, as_json=as_json)
        finally:
            watch.cancel()

    return host_nodes(request, run)


async def _run_in_foreground(nodes: PreparedNodes, request: UpRequest, *, as_json: bool) -> int:
    """Start the nodes, print how to reach them, and wait until they have stopped. Return the exit code."""

    def announce(page_url: str) -> None:
        # The program that reads the output may have ended. The nodes keep running.
        with contextlib.suppress(BrokenPipeError):
            print(_format_json(nodes, page_url) if as_json else _format_table(nodes, page_url), flush=True)

    if as_json and not is_stderr_a_terminal():
        nodes.fleet.print_progress = lambda _: None
    return await _serve(nodes, request, announce)


async def _serve(nodes: PreparedNodes, request: UpRequest, announce: Callable[[str], None]) -> int:
    """Start the nodes and the --web page, print their events, and wait until they have stopped.

    Return the exit code. After the start, `announce` is called to tell the user how to connect. Its argument
    is the URL of the page, or "" without --web. If the nodes are running but not ready at that time, it is
    called again when they become ready.
    """
    fleet = nodes.fleet

    async def announce_when_ready(page_url: str) -> None:
        await fleet.wait_until_ready()
        if not fleet.is_stopped:
            announce(page_url)

    await nodes.start()
    async with _serve_page_if_requested(nodes, request) as page_url, contextlib.AsyncExitStack() as tasks:
        if not fleet.is_stopped:
            announce(page_url)
            fleet.timeline.listeners.append(_print_event)
        if fleet.problems:
            tasks.callback(asyncio.ensure_future(announce_when_ready(page_url)).cancel)
        return await fleet.wait_until_stopped()


def _format_table(nodes: PreparedNodes, page_url: str, *more_notes: str, end: str = "Ctrl-C") -> str:
    """Return the table of nodes with all notes for the user. `end` says how to stop the nodes."""
    fleet = nodes.fleet
    notes = [*map(printable, fleet.notes + nodes.load_notes), *nodes.notes, *more_notes]
    return format_table(nodes.options, fleet.reports, notes, end=end, web=page_url, problems=fleet.problems)


def _format_json(nodes: PreparedNodes, page_url: str) -> str:
    return format_json(nodes.options, nodes.fleet.reports, page_url, nodes.fleet.problems, nodes.load_notes)


def _serve_page_if_requested(
    nodes: PreparedNodes, request: UpRequest
) -> contextlib.AbstractAsyncContextManager[str]:
    """Return a context manager that serves the --web page and yields its URL, or "" if there is no page."""
    if not request.has_page or nodes.fleet.is_stopped:
        return contextlib.nullcontext("")
    from pyredis_cluster.cli.up.with_page import serve_page

    return serve_page(nodes)


def bring_up_detached(request: UpRequest, name: str) -> int:
    """Run the nodes as the background process of `up --detach`, until `down` or a signal stops them.

    `name` is the value of --name, or empty. Return the exit code. Raises UpError and OSError.
    """
    state_dir = StateDirectory.for_name(name)
    started_in = os.getcwd()

    async def run(nodes: PreparedNodes) -> int:
        def announce(page_url: str) -> None:
            note = f"The events of the nodes are in {state_dir.log}."
            text = _format_table(nodes, page_url, note, end=f"`{down_command(name)}`")
            state_dir.publish(
                DetachedCluster(name, started_in, os.getpid(), text, _format_json(nodes, page_url))
            )

        watch = asyncio.ensure_future(_watch_for_down(state_dir, nodes.fleet, _handle_signals(nodes)))
        try:
            return await _serve(nodes, request, announce)
        finally:
            watch.cancel()

    with state_dir.mark_running():
        exit_code = host_nodes(request, run)
        if exit_code == 0:
            state_dir.record_clean_end()
        return exit_code


async def _watch_for_down(
    state_dir: StateDirectory, fleet: Fleet, handle_signal: Callable[[str], None]
) -> None:
    """Poll the state directory for the file that `down` creates, and handle that file like SIGTERM.

    If a node then keeps running because it cannot save its data, create the file that tells `down` so. Each
    poll also restores the files of the state directory if someone has deleted them.
    """
    has_told_down = False
    while True:
        await asyncio.sleep(2 * POLL_S)
        with contextlib.suppress(OSError):
            if not state_dir.restore():  # Another cluster has taken over the state directory.
                continue
            if not state_dir.log.exists():
                # The log was deleted. Send stdout and stderr to a new one.
                with state_dir.log.open("ab") as log:
                    os.dup2(log.fileno(), 1)
                    os.dup2(log.fileno(), 2)
            if state_dir.stop.exists():
                state_dir.stop.unlink()
                handle_signal("SIGTERM")
            elif fleet.keeps_running and not has_told_down:
                has_told_down = True
                state_dir.keeps_running.touch()


def _handle_signals(nodes: PreparedNodes) -> Callable[[str], None]:
    """Install signal handlers that stop the nodes. Return the handler, which takes a signal's name."""
    temporary_directory = "" if nodes.options.directory is not None else nodes.directory
    handler = _SignalHandler(nodes.fleet, temporary_directory)
    handle_ending_signals(handler.handle)
    return handler.handle


def _print_event(event: Event) -> None:
    """Print an event of the nodes. Skip error replies, because the client that got one shows it."""
    if not event.is_error:
        complain(str(event))


class _SignalHandler:
    """Shuts the nodes down at the first signal, and exits immediately at a second Ctrl-C.

    That Ctrl-C works even while the nodes save their data. Other signals after the first are ignored.

    There is one exception. If a node keeps running because it cannot save its data, the next signal makes it
    try once more, and then stop whether or not it has saved.

    `temporary_directory` is deleted before an immediate exit. It is empty with --dir.
    """

    def __init__(self, fleet: Fleet, temporary_directory: str) -> None:
        self._fleet = fleet
        self._temporary_directory = temporary_directory
        self._loop = asyncio.get_running_loop()
        self._is_last_try = False

    def handle(self, name: str) -> None:
        """Stop the nodes after the signal `name`, or retry if a node could not save its data earlier."""
        if self._fleet.is_stopped:
            if self._fleet.keeps_running:
                self._is_last_try = True
                self._fleet.stop(name, force=True)
            return
        # Make the next Ctrl-C exit immediately. A handler set with `loop.add_signal_handler` would run
        # only after the nodes have saved all data.
        signal.signal(signal.SIGINT, lambda *_: self._handle_second_interrupt())
        # These signals may mean that the terminal is gone, and then nobody can ask for another try.
        self._fleet.stop(name, force=name in ("SIGHUP", "SIGBREAK"))

    def _handle_second_interrupt(self) -> None:
        """Exit immediately, or if a node has failed to save its data, let it try one last time.

        This handles each Ctrl-C after the first signal, and runs even while the event loop is busy.
        """
        if self._is_last_try or not self._fleet.keeps_running:
            self._exit_at_once()
        self._is_last_try = True
        self._loop.call_soon_threadsafe(self.handle, "SIGINT")

    def _exit_at_once(self) -> NoReturn:
        """Kill the nodes without saving, delete the temporary directory, and exit with code 1."""
        self._fleet.kill()
        if self._temporary_directory:
            shutil.rmtree(self._temporary_directory, ignore_errors=True)
        complain(
            "Stopped immediately: unsaved data is lost."
            if not self._temporary_directory
            else "Stopped immediately."
        )
        os._exit(1)
