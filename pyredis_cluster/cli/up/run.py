"""`pyredis-cluster up`: a whole cluster from one command, until Ctrl-C or `down`."""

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
from pyredis_cluster.cli.up.background.home import POLL_S, DetachedCluster, StateDirectory
from pyredis_cluster.cli.up.hosting import PreparedNodes, host_nodes
from pyredis_cluster.cli.up.options import UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain, format_json, format_table, is_stderr_a_terminal
from pyredis_cluster.deployment.events.timeline import Event
from pyredis_cluster.printable import printable

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.fleet import Fleet


def bring_up(options: UpOptions, *, as_json: bool, processes: bool, given: Collection[str] = ()) -> int:
    """Run the nodes until a signal ends them. Returns the exit code.

    `given` names the fields of `options` that the command line has set. The others are taken from the last
    start with the same directory.
    """
    return bring_up_here(UpRequest(options, processes, given), as_json=as_json)


def bring_up_here(request: UpRequest, *, as_json: bool, parent_pid: int | None = None) -> int:
    """Run the nodes in the foreground until a signal ends them. Returns the exit code.

    With `parent_pid`, the end of the parent ends them, too, as the end of the terminal does.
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
    """Start the nodes, print how to reach them, and wait for their end. Returns the exit code."""

    def announce(web: str) -> None:
        # The program that reads the output may have ended. The nodes keep running.
        with contextlib.suppress(BrokenPipeError):
            print(_format_json(nodes, web) if as_json else _format_table(nodes, web), flush=True)

    if as_json and not is_stderr_a_terminal():
        nodes.fleet.tell_progress = lambda _: None
    return await _serve(nodes, request, announce)


async def _serve(nodes: PreparedNodes, request: UpRequest, announce: Callable[[str], None]) -> int:
    """Start the nodes, and wait for their end. Returns the exit code.

    `announce` is called with the address of the live page after the start. If the nodes have problems then,
    it is called again when they are ready.
    """
    fleet = nodes.fleet

    async def announce_when_ready(web: str) -> None:
        await fleet.wait_until_ready()
        if not fleet.is_stopped:
            announce(web)

    await nodes.start()
    async with _serve_page_if_requested(nodes, request) as web, contextlib.AsyncExitStack() as tasks:
        if not fleet.is_stopped:
            announce(web)
            fleet.timeline.listeners.append(_print_event)
        if fleet.problems:
            tasks.callback(asyncio.ensure_future(announce_when_ready(web)).cancel)
        return await fleet.wait_until_stopped()


def _format_table(nodes: PreparedNodes, web: str, *more_notes: str, end: str = "Ctrl-C") -> str:
    fleet = nodes.fleet
    notes = [*map(printable, fleet.notes + nodes.load_notes), *nodes.notes, *more_notes]
    return format_table(nodes.options, fleet.reports, notes, end=end, web=web, problems=fleet.problems)


def _format_json(nodes: PreparedNodes, web: str) -> str:
    return format_json(nodes.options, nodes.fleet.reports, web, nodes.fleet.problems, nodes.load_notes)


def _serve_page_if_requested(
    nodes: PreparedNodes, request: UpRequest
) -> contextlib.AbstractAsyncContextManager[str]:
    """Return a context that serves the live page and yields its address, empty without --web."""
    if not request.has_page or nodes.fleet.is_stopped:
        return contextlib.nullcontext("")
    from pyredis_cluster.cli.up.with_page import serve_page

    return serve_page(nodes)


def bring_up_detached(request: UpRequest, name: str) -> int:
    """Run the nodes as the background process of `up --detach`, until `down` or a signal ends them.

    Returns the exit code. Raises UpError and OSError.
    """
    home = StateDirectory.for_name(name)
    started_in = os.getcwd()

    async def run(nodes: PreparedNodes) -> int:
        def announce(web: str) -> None:
            note = f"The events of the nodes are in {home.log}."
            text = _format_table(nodes, web, note, end=f"`{down_command(name)}`")
            home.publish(DetachedCluster(name, started_in, os.getpid(), text, _format_json(nodes, web)))

        watch = asyncio.ensure_future(_watch_for_down(home, nodes.fleet, _handle_signals(nodes)))
        try:
            return await _serve(nodes, request, announce)
        finally:
            watch.cancel()

    with home.mark_running():
        exit_code = host_nodes(request, run)
        if exit_code == 0:
            home.record_clean_end()
        return exit_code


async def _watch_for_down(home: StateDirectory, fleet: Fleet, handle_signal: Callable[[str], None]) -> None:
    """Handle each request of `down` like SIGTERM. Tell `down` if the nodes keep running.

    Also restore the files of the cluster's home if they are deleted.
    """
    is_told = False
    while True:
        await asyncio.sleep(2 * POLL_S)
        with contextlib.suppress(OSError):
            if not home.restore():
                continue
            if not home.log.exists():
                with home.log.open("ab") as log:
                    os.dup2(log.fileno(), 1)
                    os.dup2(log.fileno(), 2)
            if home.stop.exists():
                home.stop.unlink()
                handle_signal("SIGTERM")
            elif fleet.keeps_running and not is_told:
                is_told = True
                home.keeps_running.touch()


def _handle_signals(nodes: PreparedNodes) -> Callable[[str], None]:
    """Let signals end the nodes. Returns the function that handles a signal, given its name."""
    handler = _SignalHandler(nodes.fleet, "" if nodes.options.directory is not None else nodes.directory)
    handle_ending_signals(handler.handle)
    return handler.handle


def _print_event(event: Event) -> None:
    """Print an event of the nodes. Error replies are left out: their clients show them."""
    if not event.is_error:
        complain(str(event))


class _SignalHandler:
    """Shuts the nodes down at the first signal. A second Ctrl-C ends them at once, even while they save data.

    Other signals after the first are ignored. But if a node keeps running because it cannot save its data,
    any signal makes it try once more, and end in any case. `temporary` is a directory to remove before ending
    at once, or empty.
    """

    def __init__(self, fleet: Fleet, temporary: str) -> None:
        self._fleet = fleet
        self._temporary = temporary
        self._loop = asyncio.get_running_loop()
        self._is_last_try = False

    def handle(self, name: str) -> None:
        """Handle the signal with this name."""
        if self._fleet.is_stopped:
            if self._fleet.keeps_running:
                self._is_last_try = True
                self._fleet.stop(name, force=True)
            return
        # Make the next Ctrl-C end the program at once. A handler set with `loop.add_signal_handler` would run
        # only after the nodes have saved all data.
        signal.signal(signal.SIGINT, lambda *_: self._handle_second_interrupt())
        self._fleet.stop(name, force=name in ("SIGHUP", "SIGBREAK"))

    def _handle_second_interrupt(self) -> None:
        """Handle a Ctrl-C after the first signal. This runs even while the event loop is busy."""
        if self._is_last_try or not self._fleet.keeps_running:
            self._exit_at_once()
        self._is_last_try = True
        self._loop.call_soon_threadsafe(self.handle, "SIGINT")

    def _exit_at_once(self) -> NoReturn:
        self._fleet.kill()
        if self._temporary:
            shutil.rmtree(self._temporary, ignore_errors=True)
        complain(
            "Stopped immediately: unsaved data is lost." if not self._temporary else "Stopped immediately."
        )
        os._exit(1)
