"""A node of `up` and `run`, in the process in which it runs. Its files are in a directory."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.cli.up.config.layers import inherited_config, load_chosen_profile, node_config
from pyredis_cluster.cli.up.config.sentinels import sentinel_config
from pyredis_cluster.cli.up.nodes.logs import LogBuffer, RecentWarnings, start_log
from pyredis_cluster.cli.up.nodes.obstacles import StartStatus, find_obstacle
from pyredis_cluster.cli.up.nodes.progress import current_work
from pyredis_cluster.cli.up.nodes.up_server import UpServer
from pyredis_cluster.cli.up.options import NodePlan, UpOptions, relocate_paths
from pyredis_cluster.cli.up.report import NodeReport, cannot_save_message, make_node_report, not_saved_message
from pyredis_cluster.deployment.node import LocalNode
from pyredis_cluster.deployment.readiness import are_serving, read_state
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.system import Locate, unmoved

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.deployment.events.timeline import Timeline
    from pyredis_cluster.server.log import Log
    from pyredis_cluster.system import Clock


class SaveFailure(NamedTuple):
    """The message for a node that could not save its data at a shutdown, and whether it keeps running."""

    text: str
    keeps_running: bool


class UpNode(LocalNode):
    """A node whose files are in a directory. At each start, `make` creates a new server for it."""

    def __init__(
        self,
        options: UpOptions,
        plan: NodePlan,
        timeline: Timeline,
        make: Callable[[Config, Log], UpServer],
        clock: Clock | None = None,
    ) -> None:
        super().__init__(
            options.host, plan.port, load_chosen_profile(options) if options.shape.hosted else None
        )
        self._options = options
        self._plan = plan
        self._event_sink = timeline
        self._make = make
        self._clock = clock
        self.locate: Locate = unmoved
        """Gives the present path of a file of the node."""
        self._lines = LogBuffer()
        self._warnings = RecentWarnings()
        self._is_starting = True
        """Whether the start of all nodes is unfinished."""
        self._may_save = True

    def _new_server(self) -> UpServer:
        """Load the node's configuration, open its log, and create its server."""
        options, plan = relocate_paths(self._options, self._plan, self.locate)
        config = (sentinel_config if plan.is_sentinel else node_config)(options, plan)
        log, self._warnings = start_log(config, plan, self._lines, self._clock)
        wants_aof = config.flag("appendonly")
        server = self._make(config, log)
        if options.directory is not None and not config.is_sentinel:
            _protect_saved_keys(server)
        if config.config_file and not config.is_sentinel:
            server.inherited = inherited_config(options, plan)
            for name in {"masterauth", "masteruser"} - config.origins.keys():
                server.inherited.put(name, config.text(name))  # Each start chooses these anew.
        self._settings = self._settings or {**config.values, "appendonly": wants_aof}
        return server

    def _delete_files(self, *, only_snapshot: bool) -> None:
        with contextlib.suppress(FileNotFoundError):
            if only_snapshot:
                os.unlink(self.server.config.path("dbfilename"))
            else:
                shutil.rmtree(self._plan.directory)
        os.makedirs(self._plan.directory, exist_ok=True)

    def _explain_start(self) -> str:
        return start_failure_message(self.host, self.port, self._warnings.take())

    def hold_output(self) -> None:
        """Hold back log lines, and report no events, while all nodes start."""
        self._is_starting = True
        self._lines.hold()
        self.report_to(None)

    def release_output(self) -> None:
        """Print the log lines that were held back, and report events from now on."""
        self._is_starting = False
        if self._plan.is_sentinel:
            self._lines.keep_only(0)  # They name the servers, as the table of `up` does.
        self._lines.release()
        self.report_to(self._event_sink)

    def status(self) -> StartStatus:
        """Return how far the node is with its start."""
        server = self.server
        if server.loading.is_active:
            return StartStatus(work=current_work(server), is_loading=True)
        is_serving = are_serving([read_state(self)])
        warnings = [each for each in self._warnings.recent if not each.startswith("+monitor ")]
        return StartStatus(is_serving, current_work(server), find_obstacle(server), warnings)

    async def start_if_waiting(self) -> None:
        """Start the server if it was never started, like a sentinel whose servers were not ready."""
        if self._latest is None:
            await self.start()

    def will_save(self, signal_name: str) -> bool:
        """Whether the server has keys that `shut_down` will write to a snapshot."""
        server = self.server
        if not server.has_whole_dataset or not server.state.keyspace.key_count():
            return False
        save, _ = self._shutdown_options(signal_name)
        return bool(server.config.save_points) if save is None else save

    def disable_saving(self) -> None:
        """Make `shut_down` write no snapshot."""
        self._may_save = False

    def _shutdown_options(self, signal_name: str) -> tuple[bool | None, bool]:
        """Return the `save` and `force` arguments for `Server.shutdown` after the signal `signal_name`."""
        assert isinstance(self.server, UpServer)
        if not self._may_save or (self._is_starting and not self.server.has_changes):
            return False, True  # An unfinished start leaves the files as they are.
        return shutdown_options(self.server.config, signal_name, keeps=self._options.directory is not None)

    def save_initial_data(self) -> None:
        """Save a snapshot after --load if this is a primary with save points and no AOF.

        Raises StartError.
        """
        config = self.server.config
        if self.is_replica or config.is_sentinel or config.flag("appendonly") or not config.save_points:
            return
        if not self.server.persistence.save():
            raise StartError(self._explain_start())

    def can_keep_all_data(self) -> bool:
        """Whether a normal shutdown keeps all data."""
        return isinstance(self.server, UpServer) and self.server.can_keep_all_data

    def report(self) -> NodeReport:
        """Return the present role and slots."""
        assert isinstance(self.server, UpServer)
        return make_node_report(self.server, self.server.inherited)

    def shut_down(self, signal_name: str = "", force: bool = False) -> SaveFailure | None:
        """Save the data and stop the server. If saving fails, keep it running unless `force` is set."""
        self._cancel_restart()
        self.report_to(None)
        if not self.is_up:
            return None
        if self._options.directory is None:
            self.server.log.set_level("nothing")  # The user has just asked for the shutdown.
        self._warnings.take()
        save, is_forced = self._shutdown_options(signal_name)
        return self._save_and_end(save, force=force or is_forced)

    def _save_and_end(self, save: bool | None, *, force: bool) -> SaveFailure | None:
        """Shut the server down. Return the failure if its data could not be saved."""
        server = self.server
        # Redis exits even if its AOF lacks some writes, which the next start would then miss.
        aof_error = None if save is False else server.append_only.write_buffered()
        if aof_error is not None:
            reasons = [f"Error writing to the AOF file: {aof_error.strerror}"]
        # A save is not forced at first, because that would hide its failure.
        elif server.shutdown(save=save, now=True, force=force and save is False):
            return None
        else:
            reasons = self._warnings.take()
            save = False
        if not force:
            return SaveFailure(cannot_save_message(self.host, self.port, reasons), keeps_running=True)
        server.shutdown(save=save, now=True, force=True)
        return SaveFailure(not_saved_message(self.host, self.port, reasons), keeps_running=False)


def _protect_saved_keys(server: UpServer) -> None:
    """Keep a restart from losing keys that this server took over from another node.

    The server saves a snapshot when it is promoted to primary, and in a cluster it logs the keys that migrate
    to it.
    """

    def save_soon() -> None:
        # The next start would copy this server's older snapshot over that of the old primary.
        if server.config.save_points and not server.config.flag("appendonly"):
            server.persistence.schedule_save()

    server.replication_roles.on_promotion.append(save_soon)
    if server.config.flag("cluster-enabled"):
        # Imported here, because only a cluster with --dir needs it.
        from pyredis_cluster.cli.up.nodes.moved_keys import protect_moved_keys

        protect_moved_keys(server)


def start_failure_message(host: str, port: int, warnings: list[str]) -> str:
    """Return the message for a node that did not start, with the last warnings from its log."""
    return "\n  ".join([f"Node {host}:{port} cannot be started.", *warnings])


def shutdown_options(config: Config, signal_name: str, *, keeps: bool) -> tuple[bool | None, bool]:
    """Return the arguments `save` and `force` of `Server.shutdown`, from `shutdown-on-sigint` or `-sigterm`.

    Without a directory (`keeps` is False) nothing is saved unless these directives ask for it.
    """
    words = config.words(f"shutdown-on-{signal_name.lower()}") if signal_name in ("SIGINT", "SIGTERM") else ()
    save = None
    if "save" in words:
        save = True
    elif "nosave" in words or not keeps:
        save = False
    return save, "force" in words or not keeps
