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
from pyredis_cluster.cli.up.config.layers import foreign_address_notes, node_config
from pyredis_cluster.cli.up.config.sentinels import rename_master
from pyredis_cluster.cli.up.directory.initial_data import finish_load
from pyredis_cluster.cli.up.directory.last_start import LastStart, read_last_start, save_last_start
from pyredis_cluster.cli.up.directory.node_directories import create_node_directories
from pyredis_cluster.cli.up.directory.saved_nodes import begin_first_start, end_first_start, find_saved_nodes
from pyredis_cluster.cli.up.directory.sentinel_backup import back_up_sentinels, discard_sentinel_backup
from pyredis_cluster.cli.up.options import NodePlan, UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.request.notes import option_notes
from pyredis_cluster.cli.up.request.settling import FinalOptions, settle_options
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
class PreparedNodes:
    """The nodes of `up` or `run` with their files in place, ready to be started.

    `directory` holds the files; it is temporary unless --dir was given. `notes` explain the effect of the
    options to the user. `to_remember` holds the options to save in --dir after a successful start.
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
        """Notes on the files that were loaded or skipped, and on the keys that were dropped."""
        loaded = [self.fleet.load_summary] if self.fleet.load_summary else self.unloaded
        return [*loaded, *self.fleet.dropped_notes]

    async def start(self) -> None:
        """Start all nodes, and wait until they are ready or the user has stopped them.

        Nodes restarted from --dir may also be left running without being ready; `fleet.problems` then says
        why. If the start fails, stop all nodes and raise UpError. May also raise OSError.
        """
        self.fleet.is_restart = read_last_start(self.options.directory) is not None
        try:
            failure = await _start_fleet(self.fleet)
        except InitialDataError as error:
            await self.end()
            raise UpError(str(error)) from None
        if failure:
            failure = _add_disk_error(failure, self.directory)  # Ending the nodes may free some space.
            await self.end()
            raise UpError(_explain_failed_start(failure, self.options, self.directory))
        if not self.fleet.is_stopped:
            finish_load(self.directory)
            save_last_start(self.options.directory, self.to_remember)
            discard_sentinel_backup(self.directory)
            end_first_start(self.directory)

    def stop(self) -> None:
        """Ask all nodes to stop, even those that cannot save their data."""
        if not self.fleet.is_stopped:
            self.fleet.stop(force=True)

    async def end(self) -> None:
        """Call `stop`, and wait until all nodes have ended."""
        self.stop()
        await self.fleet.wait_until_stopped()


def host_nodes(request: UpRequest, use: Callable[[PreparedNodes], Coroutine[None, None, int]]) -> int:
    """Prepare the nodes, and run `use`, which starts and stops them, in their event loop.

    Return the exit code of `use`, or 1 after printing an UpError or OSError.
    """
    # This imports the modules that the nodes need. It comes first: if an import fails, there is nothing to
    # clean up yet.
    launch = _import_process_launcher() if request.processes else _import_local_launcher()
    follow_installation()
    try:
        with settle_options(request) as settled, _prepare_files(settled) as (plans, left_out):
            options = settled.options
            notes = left_out + option_notes(options, settled.config, settled.last_start)
            make_fleet = launch(options, plans)

            def run(loop: asyncio.AbstractEventLoop) -> Coroutine[None, None, int]:
                fleet = make_fleet(loop)
                nodes = PreparedNodes(
                    fleet, options, settled.directory, notes, settled.to_remember, settled.unloaded
                )
                return use(nodes)

            return run_loop(run)
    except UpError as error:
        complain(str(error))
    except OSError as error:
        complain(_describe_os_error(error))
    return 1


@contextlib.contextmanager
def _prepare_files(settled: FinalOptions) -> Iterator[tuple[list[NodePlan], list[str]]]:
    """Create or update the nodes' files. Yield their plans, and a note for each node that is left out."""
    options, directory, last = settled.options, settled.directory, settled.last_start
    if last is None:
        plans = create_node_directories(options, directory)
        begin_first_start(directory, plans, settled.config.text("cluster-config-file"))
        yield plans, []
        return
    ports, left_out = find_saved_nodes(options, directory, settled.config)
    plans = create_node_directories(options, directory, ports)
    with contextlib.ExitStack() as stack:
        if settled.to_remember != last:
            stack.enter_context(back_up_sentinels(directory, plans))
        _update_files(last, options, plans)
        yield plans, left_out


def _import_local_launcher() -> Launch:
    """Import the modules for nodes in this process, and return the function that launches them."""
    from pyredis_cluster.cli.up.nodes.local import LocalFleet

    return lambda options, plans: lambda loop: LocalFleet(loop, options, plans)


def _import_process_launcher() -> Launch:
    """Import the modules for --processes, and return the function that launches the processes."""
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


async def _start_fleet(fleet: Fleet) -> str:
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
        return _describe_os_error(error)
    raise error


def _describe_os_error(error: OSError) -> str:
    return f"{error.filename}: {error.strerror}" if error.filename else error.strerror or str(error)


def _add_disk_error(failure: str, directory: str) -> str:
    """Add the disk error to `failure` if `directory` cannot be written, as the logs cannot show it."""
    try:
        with tempfile.TemporaryFile(dir=directory) as probe:
            probe.write(bytes(_PROBE_BYTES))
    except OSError as error:
        cause = f"{directory}: {error.strerror}"
        return cause if failure == error.strerror else f"{cause}\n{failure}"
    return failure


def _explain_failed_start(failure: str, options: UpOptions, directory: str) -> str:
    """Return the message for a failed start: which ports are taken, or else `failure` with hints."""
    # Imported here, because only a failed start needs it.
    from pyredis_cluster.cli.taken_ports import describe_taken, taken
    from pyredis_cluster.cli.up.background.own_ports import describe_own_ports

    shape = options.shape
    for host in [client_host([address]) for address in options.addresses]:
        if not (missing := taken(host, sorted({shape.port, *shape.ports, *shape.bus_ports}))):
            continue
        advice = "`--port auto` finds free ports, `--port N` names others."
        if set(missing).issubset(shape.bus_ports):
            advice = "`--cluster-port N` names other ports for the cluster bus."
        elif not set(missing).isdisjoint(shape.bus_ports) and shape.cluster_port:
            advice += " The cluster bus needs another `--cluster-port`, too."
        if shape.sentinel_port and not set(missing).isdisjoint(shape.sentinel_ports):
            advice = "`--sentinel-port N` names other ports for the sentinels."
        if read_last_start(options.directory) is not None:
            advice = f"The nodes in {options.directory} need the ports of their last start."
        texts, foreign = describe_own_ports(missing)
        if foreign:
            texts.append(describe_taken(foreign, shape.bus_ports, host, shape.bus_offset))
        return "\n".join([*texts, f"Nothing was started. {advice}"])
    if "not ready" in failure or "become ready" in failure:
        failure = "\n".join([failure, *foreign_address_notes(options)])
    if options.directory is not None and not options.load:
        failure += f"\nThe logs are in {directory}/<port>/."
    return failure
