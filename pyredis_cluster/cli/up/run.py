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
from pyredis_cluster.cli.up.background.home import POLL_S, Detached, Home
from pyredis_cluster.cli.up.hosting import Nodes, with_nodes
from pyredis_cluster.cli.up.options import UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain, is_watched, json_line, table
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


def bring_up_here(wanted: UpRequest, *, as_json: bool, parent_pid: int | None = None) -> int:
    """Run the nodes in the foreground until a signal ends them. Returns the exit code.

    With `parent_pid`, the end of the parent ends them, too, as the end of the terminal does.
    """

    async def run(nodes: Nodes) -> int:
        received = _handle_signals(nodes)
        if parent_pid is None:
            return await _run(nodes, wanted, as_json=as_json)
        watch = asyncio.ensure_future(watch_parent(parent_pid, lambda: received("SIGHUP")))
        try:
            return await _run(nodes, wanted, as_json=as_json)
        finally:
            watch.cancel()

    return with_nodes(wanted, run)


async def _run(nodes: Nodes, wanted: UpRequest, *, as_json: bool) -> int:
    """Start the nodes, print how to reach them, and wait for their end. Returns the exit code."""

    def announce(web: str) -> None:
        # The program that reads the output may have ended. The nodes keep running.
        with contextlib.suppress(BrokenPipeError):
            print(_json_line(nodes, web) if as_json else _table(nodes, web), flush=True)

    if as_json and not is_watched():
        nodes.fleet.tell_progress = lambda _: None
    return await _serve(nodes, wanted, announce)


async def _serve(nodes: Nodes, wanted: UpRequest, announce: Callable[[str], None]) -> int:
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
    async with _page(nodes, wanted) as web, contextlib.AsyncExitStack() as tasks:
        if not fleet.is_stopped:
            announce(web)
            fleet.timeline.listeners.append(_tell)
        if fleet.problems:
            tasks.callback(asyncio.ensure_future(announce_when_ready(web)).cancel)
        return await fleet.wait_until_stopped()


def _table(nodes: Nodes, web: str, *more_notes: str, end: str = "Ctrl-C") -> str:
    fleet = nodes.fleet
    notes = [*map(printable, fleet.notes + nodes.load_notes), *nodes.notes, *more_notes]
    return table(nodes.options, fleet.reports, notes, end=end, web=web, problems=fleet.problems)


def _json_line(nodes: Nodes, web: str) -> str:
    return json_line(nodes.options, nodes.fleet.reports, web, nodes.fleet.problems, nodes.load_notes)


def _page(nodes: Nodes, wanted: UpRequest) -> contextlib.AbstractAsyncContextManager[str]:
    """A context that serves the live page and yields its address; without --web, the address is empty."""
    if not wanted.has_page or nodes.fleet.is_stopped:
        return contextlib.nullcontext("")
    from pyredis_cluster.cli.up.with_page import page_of

    return page_of(nodes)


def bring_up_detached(wanted: UpRequest, name: str) -> int:
    """Run the nodes as the background process of `up --detach`, until `down` or a signal ends them.

    Returns the exit code. Raises UpError and OSError.
    """
    home = Home.of(name)
    started_in = os.getcwd()

    async def run(nodes: Nodes) -> int:
        def announce(web: str) -> None:
            note = f"The events of the nodes are in {home.log}."
            text = _table(nodes, web, note, end=f"`{down_command(name)}`")
            home.publish(Detached(name, started_in, os.getpid(), text, _json_line(nodes, web)))

        watch = asyncio.ensure_future(_obey_down(home, nodes.fleet, _handle_signals(nodes)))
        try:
            return await _serve(nodes, wanted, announce)
        finally:
            watch.cancel()

    with home.occupied():
        exit_code = with_nodes(wanted, run)
        if exit_code == 0:
            home.record_clean_end()
        return exit_code


async def _obey_down(home: Home, fleet: Fleet, received: Callable[[str], None]) -> None:
    """Treat each request of `down` as SIGTERM, tell `down` if the nodes go on, and restore lost files."""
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
                received("SIGTERM")
            elif fleet.goes_on and not is_told:
                is_told = True
                home.goes_on.touch()


def _handle_signals(nodes: Nodes) -> Callable[[str], None]:
    """Let signals end the nodes. Returns the function that handles a signal, given its name."""
    handler = _SignalHandler(nodes.fleet, "" if nodes.options.directory is not None else nodes.directory)
    handle_ending_signals(handler.received)
    return handler.received


def _tell(event: Event) -> None:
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

    def received(self, name: str) -> None:
        """Handle the signal with this name."""
        if self._fleet.is_stopped:
            if self._fleet.goes_on:
                self._is_last_try = True
                self._fleet.stop(name, force=True)
            return
        # Make the next Ctrl-C end the program at once. A handler set with `loop.add_signal_handler` would run
        # only after the nodes have saved all data.
        signal.signal(signal.SIGINT, lambda *_: self._interrupted())
        self._fleet.stop(name, force=name in ("SIGHUP", "SIGBREAK"))

    def _interrupted(self) -> None:
        """Handle a Ctrl-C after the first signal. This runs even while the event loop is busy."""
        if self._is_last_try or not self._fleet.goes_on:
            self._end_at_once()
        self._is_last_try = True
        self._loop.call_soon_threadsafe(self.received, "SIGINT")

    def _end_at_once(self) -> NoReturn:
        self._fleet.kill()
        if self._temporary:
            shutil.rmtree(self._temporary, ignore_errors=True)
        complain(
            "Stopped immediately: unsaved data is lost." if not self._temporary else "Stopped immediately."
        )
        os._exit(1)
