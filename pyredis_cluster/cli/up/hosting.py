"""Prepares and starts the nodes of `up` and `run`: directory, certificates, processes and event loop."""

from __future__ import annotations

import asyncio
import contextlib
import tempfile
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pyredis_cluster.cli.redis_server import run_loop
from pyredis_cluster.cli.up.config.directives import has_secrets
from pyredis_cluster.cli.up.config.layers import foreign_addresses, node_config
from pyredis_cluster.cli.up.config.sentinels import rename_master
from pyredis_cluster.cli.up.directory.initial_data import (
    finish_load,
)
from pyredis_cluster.cli.up.directory.last_start import LastStart, remember, remembered
from pyredis_cluster.cli.up.directory.node_directories import plan
from pyredis_cluster.cli.up.directory.saved_nodes import begin_first_start, end_first_start, saved_nodes
from pyredis_cluster.cli.up.directory.sentinel_backup import (
    backing_up_sentinels,
    discard_sentinel_backup,
)
from pyredis_cluster.cli.up.options import NodePlan, UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.request.notes import notes_of
from pyredis_cluster.cli.up.request.settling import Settled, settle_options
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.config.bind import client_host
from pyredis_cluster.server.errors import InitialDataError, StartError
from pyredis_cluster.server.storage.installation import follow_installation

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.fleet import Fleet

_PROBE_BYTES = 1 << 16
MakeFleet = Callable[[asyncio.AbstractEventLoop], "Fleet"]
Launch = Callable[[UpOptions, Sequence[NodePlan]], MakeFleet]


@dataclass(frozen=True, slots=True)
class Nodes:
    """Nodes that are prepared. Their files are in `directory`, which is temporary without --dir.

    `notes` tell the user the effect of the options. `to_remember` is stored in --dir after the start.
    """

    fleet: Fleet
    options: UpOptions
    directory: str
    notes: Sequence[str]
    to_remember: LastStart
    unloaded: Sequence[str] = ()
    """A note for each file with data that the nodes do not get."""

    @property
    def load_notes(self) -> list[str]:
        """After the start, which files were loaded, which were not, and which keys were dropped."""
        loaded = [self.fleet.load_summary] if self.fleet.load_summary else self.unloaded
        return [*loaded, *self.fleet.dropped_notes]

    async def start(self) -> None:
        """Start all nodes, and wait until they are ready, were stopped, or run with `fleet.problems`.

        If they cannot be started, ends them and raises UpError. Raises OSError.
        """
        self.fleet.is_restart = remembered(self.options.directory) is not None
        try:
            failure = await _start(self.fleet)
        except InitialDataError as error:
            await self.end()
            raise UpError(str(error)) from None
        if failure:
            failure = _with_disk_error(failure, self.directory)  # Ending the nodes may free some space.
            await self.end()
            raise UpError(_explained(failure, self.options, self.directory))
        if not self.fleet.is_stopped:
            finish_load(self.directory)
            remember(self.options.directory, self.to_remember)
            discard_sentinel_backup(self.directory)
            end_first_start(self.directory)

    def stop(self) -> None:
        """Have all nodes end, even those that cannot save their data."""
        if not self.fleet.is_stopped:
            self.fleet.stop(force=True)

    async def end(self) -> None:
        """Call `stop`, and wait until all nodes have ended."""
        self.stop()
        await self.fleet.wait_until_stopped()


def with_nodes(wanted: UpRequest, use: Callable[[Nodes], Coroutine[None, None, int]]) -> int:
    """Prepare the nodes, and run `use` in their event loop. It starts and ends them.

    Returns the exit code that `use` returns, or 1 after printing an UpError or OSError.
    """
    # This imports the modules that the nodes need. It comes first: if an import fails, there is nothing to
    # clean up yet.
    launch = _processes() if wanted.processes else _here()
    follow_installation()
    try:
        with settle_options(wanted) as settled, _prepare_files(settled) as (plans, left_out):
            options = settled.options
            notes = left_out + notes_of(options, settled.config, settled.last_start)
            make_fleet = launch(options, plans)

            def run(loop: asyncio.AbstractEventLoop) -> Coroutine[None, None, int]:
                fleet = make_fleet(loop)
                return use(
                    Nodes(fleet, options, settled.directory, notes, settled.to_remember, settled.unloaded)
                )

            return run_loop(run)
    except UpError as error:
        complain(str(error))
    except OSError as error:
        complain(_text_of(error))
    return 1


@contextlib.contextmanager
def _prepare_files(settled: Settled) -> Iterator[tuple[list[NodePlan], list[str]]]:
    """Create or update the nodes' files. Yield their plans, and a note for each node that is left out."""
    options, directory, last = settled.options, settled.directory, settled.last_start
    if last is None:
        plans = plan(options, directory)
        begin_first_start(directory, plans, settled.config.text("cluster-config-file"))
        yield plans, []
        return
    ports, left_out = saved_nodes(options, directory, settled.config)
    plans = plan(options, directory, ports)
    with contextlib.ExitStack() as stack:
        if settled.to_remember != last:
            stack.enter_context(backing_up_sentinels(directory, plans))
        _update_files(last, options, plans)
        yield plans, left_out


def _here() -> Launch:
    from pyredis_cluster.cli.up.nodes.local import LocalFleet

    return lambda options, plans: lambda loop: LocalFleet(loop, options, plans)


def _processes() -> Launch:
    from pyredis_cluster.cli.up.nodes.launch import import_all, launch_all
    from pyredis_cluster.cli.up.nodes.processes import ProcessFleet

    def launch(options: UpOptions, plans: Sequence[NodePlan]) -> MakeFleet:
        launched = launch_all(
            [f"{options.host}:{node.port}" for node in plans], has_secrets=has_secrets(options)
        )
        by_port = dict(zip([node.port for node in plans], launched, strict=True))
        return lambda loop: ProcessFleet(loop, options, plans, by_port)

    import_all()
    return launch


def _update_files(last: LastStart, options: UpOptions, plans: Sequence[NodePlan]) -> None:
    """Adapt the files of the last start to this version of `up`, and to a new master name."""
    if not last.host:
        _mark_old_files(options, plans)
    name = options.monitoring.master_name
    if name != last.monitoring.master_name:
        rename_master(plans, last.monitoring.master_name, name)


def _mark_old_files(options: UpOptions, plans: Sequence[NodePlan]) -> None:
    """For each node, add the mark file that records when the AOF was turned off (see `mark_old_aof`).

    Directories from older versions of `up` lack this file.
    """
    from pyredis_cluster.cli.up.nodes.up_server import mark_old_aof

    for node in plans:
        if not node.is_sentinel:
            mark_old_aof(node_config(options, node))


async def _start(fleet: Fleet) -> str:
    """Start all nodes, and wait until they are ready or were stopped.

    Returns why they cannot be started, or an empty text. Raises InitialDataError.
    """
    ready = asyncio.ensure_future(fleet.start())
    stopped = asyncio.ensure_future(fleet.wait_until_stopped())
    await asyncio.wait((ready, stopped), return_when=asyncio.FIRST_COMPLETED)
    stopped.cancel()
    if fleet.is_stopped:
        ready.cancel()
    await asyncio.wait([ready])  # If the nodes have ended by themselves, it says why.
    error = None if ready.cancelled() else ready.exception()
    if error is None or fleet.is_stopped:
        return ""
    if isinstance(error, InitialDataError):
        raise error
    if isinstance(error, (UpError, StartError, RuntimeError)):
        return str(error) or "The nodes cannot be started."
    if isinstance(error, OSError):
        return _text_of(error)
    raise error


def _text_of(error: OSError) -> str:
    return f"{error.filename}: {error.strerror}" if error.filename else error.strerror or str(error)


def _with_disk_error(failure: str, directory: str) -> str:
    """Add the reason if `directory` cannot be written. The logs cannot show it, because they are there."""
    try:
        with tempfile.TemporaryFile(dir=directory) as probe:
            probe.write(bytes(_PROBE_BYTES))
    except OSError as error:
        cause = f"{directory}: {error.strerror}"
        return cause if failure == error.strerror else f"{cause}\n{failure}"
    return failure


def _explained(failure: str, options: UpOptions, directory: str) -> str:
    """The message for a failed start: the ports that are taken, or `failure` if all ports are free."""
    # Imported here, because only a failed start needs it.
    from pyredis_cluster.cli.taken_ports import describe_taken, taken
    from pyredis_cluster.cli.up.background.own_ports import describe_own

    shape = options.shape
    for host in [client_host([address]) for address in options.addresses]:
        if not (missing := taken(host, sorted({shape.port, *shape.ports, *shape.bus_ports}))):
            continue
        remedy = "`--port auto` finds free ports, `--port N` names others."
        if set(missing).issubset(shape.bus_ports):
            remedy = "`--cluster-port N` names other ports for the cluster bus."
        elif not set(missing).isdisjoint(shape.bus_ports) and shape.cluster_port:
            remedy += " The cluster bus needs another `--cluster-port`, too."
        if shape.sentinel_port and not set(missing).isdisjoint(shape.sentinel_ports):
            remedy = "`--sentinel-port N` names other ports for the sentinels."
        if remembered(options.directory) is not None:
            remedy = f"The nodes in {options.directory} need the ports of their last start."
        texts, foreign = describe_own(missing)
        if foreign:
            texts.append(describe_taken(foreign, shape.bus_ports, host, shape.bus_offset))
        return "\n".join([*texts, f"Nothing was started. {remedy}"])
    if "not ready" in failure or "become ready" in failure:
        failure = "\n".join([failure, *foreign_addresses(options)])
    if options.directory is not None and not options.load:
        failure += f"\nThe logs are in {directory}/<port>/."
    return failure
