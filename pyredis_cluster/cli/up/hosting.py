"""Prepares and starts the nodes of `up` and `run`: directory, certificates, processes and event loop."""

from __future__ import annotations

import asyncio
import contextlib
import os
import tempfile
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.redis_server import run_loop
from pyredis_cluster.cli.up.load_directory import (
    finish_load,
    is_new,
    loading_into,
    undo_unfinished_load,
    unused_dump_notes,
)
from pyredis_cluster.cli.up.options import (
    NodePlan,
    UpOptions,
    UpRequest,
    foreign_addresses,
    has_secrets,
    node_config,
    plan,
    require_possible,
    require_same_data,
    shared_config,
    this_start,
    with_bind_of_file,
    with_options_of,
    without_refused,
)
from pyredis_cluster.cli.up.report import complain, notes_of
from pyredis_cluster.cli.up.saved_nodes import begin_first_start, end_first_start, saved_nodes
from pyredis_cluster.cli.up.scratch import scratch_directory
from pyredis_cluster.cli.up.sentinel_backup import (
    backing_up_sentinels,
    discard_sentinel_backup,
    restore_sentinels,
)
from pyredis_cluster.cli.up.sentinels import rename_master
from pyredis_cluster.cli.up.shape import LastStart, UpError, remember, remembered
from pyredis_cluster.config.bind import client_host
from pyredis_cluster.server.errors import InitialDataError, StartError
from pyredis_cluster.server.storage.installation import follow_installation

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.fleet import Fleet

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
    options = wanted.options
    # This imports the modules that the nodes need. It comes first: if an import fails, there is nothing to
    # clean up yet.
    launch = _processes() if wanted.processes else _here()
    follow_installation()
    try:
        options, unloaded = _with_files_to_load(options)
        if options.directory is not None:
            restore_sentinels(options.directory)
        last = remembered(options.directory)
        dropped: list[str] = []
        if last is not None:
            options, dropped = without_refused(
                last, with_options_of(last, options, wanted.given), options.directives
            )
        for note in dropped:
            complain(note)
        chosen, options = options, with_bind_of_file(options)
        with contextlib.ExitStack() as stack:
            stack.enter_context(loading_into(options))
            directory = stack.enter_context(_directory(options.directory))
            if options.tls:
                options = _with_certificates(options, directory)
            config = shared_config(options)
            require_possible(options, config)
            start = this_start(chosen, options.host, config)
            if last is None:
                plans, left_out = plan(options, directory), list[str]()
                begin_first_start(directory, plans, config.text("cluster-config-file"))
            else:
                require_same_data(last, options, config)
                ports, left_out = saved_nodes(options, directory, config)
                plans = plan(options, directory, ports)
                if start != last:
                    stack.enter_context(backing_up_sentinels(directory, plans))
                _update_files(last, options, plans)
            notes = left_out + notes_of(options, config, last)
            make_fleet = launch(options, plans)
            return run_loop(
                lambda loop: use(Nodes(make_fleet(loop), options, directory, notes, start, unloaded))
            )
    except UpError as error:
        complain(str(error))
    except OSError as error:
        complain(_text_of(error))
    return 1


def _with_files_to_load(options: UpOptions) -> tuple[UpOptions, list[str]]:
    """The options without --load if the nodes have data, and the notes on files that are not loaded."""
    if options.directory is not None:
        undo_unfinished_load(options.directory)
    if not options.load:
        return options, unused_dump_notes(options)
    if is_new(options):
        return options, []
    note = f"Not loaded, as {options.directory} has the data of an earlier start: {', '.join(options.load)}."
    return replace(options, load=()), [note]


@contextlib.contextmanager
def _directory(wanted: str | None) -> Iterator[str]:
    if wanted is not None:
        os.makedirs(wanted, exist_ok=True)
        yield os.path.abspath(wanted)
        return
    with scratch_directory() as directory:
        yield directory


def _with_certificates(options: UpOptions, directory: str) -> UpOptions:
    """The options with certificates in `directory`, which are created if they are missing.

    Raises UpError.
    """
    from pyredis_cluster.server.tls.certificates import (
        MissingLibraryError,
        certificates_in,
        create_certificates,
    )

    home = os.path.join(directory, "tls")
    if not all(os.path.exists(path) for path in certificates_in(home)):
        os.makedirs(home, exist_ok=True)
        names = [address.removeprefix("-") for address in options.addresses]
        names = [name for name in (*names, options.host, options.announce) if name and "*" not in name]
        try:
            create_certificates(home, names)
        except MissingLibraryError as error:
            raise UpError(f"--tls: {error}") from None
    return replace(options, certificates=home)


def _here() -> Launch:
    from pyredis_cluster.cli.up.local import LocalFleet

    return lambda options, plans: lambda loop: LocalFleet(loop, options, plans)


def _processes() -> Launch:
    from pyredis_cluster.cli.up.launch import import_all, launch_all
    from pyredis_cluster.cli.up.processes import ProcessFleet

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
    from pyredis_cluster.cli.up.data import mark_old_aof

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
    from pyredis_cluster.cli.up.own_ports import describe_own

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
