"""One server of a test: an object that stays valid while the server ends and starts again."""

from __future__ import annotations

import asyncio
import math
import os
import random
from collections import deque
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from pyredis_cluster.config.bind import client_host
from pyredis_cluster.config.config import Config
from pyredis_cluster.server import real_time
from pyredis_cluster.server.groups.restart import Restart
from pyredis_cluster.server.log import FileWriter, Log
from pyredis_cluster.server.net.network import Network
from pyredis_cluster.server.server import Server as RunningServer
from pyredis_cluster.testing.clearing import clear
from pyredis_cluster.testing.clock import Clock
from pyredis_cluster.testing.direct.loop import OpenLoop
from pyredis_cluster.testing.direct.network import DirectNetwork
from pyredis_cluster.testing.environment import url_of
from pyredis_cluster.testing.events import Event, Timeline, observe
from pyredis_cluster.testing.faults import NodeFaults
from pyredis_cluster.testing.interception import EVERYWHERE
from pyredis_cluster.testing.local_client import LocalClient
from pyredis_cluster.testing.movable_loop import MovableClock, MovableLoop
from pyredis_cluster.testing.open_clients import OpenClients
from pyredis_cluster.testing.settings import (
    DirectiveValue,
    directive_text,
    password_in,
    refuse_process_directives,
    set_directives,
    with_real_names,
)
from pyredis_cluster.testing.simulation.disk import SimulatedDisk
from pyredis_cluster.testing.simulation.loop import VirtualLoop
from pyredis_cluster.testing.simulation.program_loop import ProgramLoop
from pyredis_cluster.testing.simulation.programs import NoPrograms
from pyredis_cluster.testing.snapshot import Data, put_back, take

if TYPE_CHECKING:
    from redis.asyncio import Redis

    from pyredis_cluster.execution.interfaces.server_group import Control, ServerGroup
    from pyredis_cluster.server.tls.certificates import Certificates
    from pyredis_cluster.system import Clock as ServerClock
    from pyredis_cluster.system import Disk, Programs

_LINES_KEPT = 1000
HOST = "127.0.0.1"
_QUICK_TURNS = 4
_POLL_S = 0.002
_VIRTUAL_POLL_S = 0.05


class RealFilesError(RuntimeError):
    """A server cannot return to its first state, because its files are in a directory of the user."""


class Surroundings:
    """What the servers of one test share: event loop, network, clock, random numbers and log."""

    def __init__(self, loop: asyncio.AbstractEventLoop, *, seed: int | None = None) -> None:
        self.loop = self.real_loop = loop
        self.random = random.Random(seed)
        self.servers: list[RunningServer] = []
        """The servers that were started. Stopped servers may have been removed from the list."""
        self.programs: Programs | None = None
        """Runs the scripts of sentinels. If this is None, they run as real processes."""
        self._movable: MovableLoop | None = None
        if isinstance(loop, ProgramLoop):
            self.network: Network = loop.network
            self.clock: ServerClock = loop.clock
            self.servers = loop.servers
            self.programs = NoPrograms()
            self.time = Clock(loop, self.clock, self.servers)
            if seed is None:
                self.random = loop.random
        else:
            self._movable = movable = MovableLoop(loop)
            self.network = DirectNetwork(loop, self._crash) if isinstance(loop, OpenLoop) else Network(loop)
            # Network faults, such as latency, also use the servers' clock.
            self.loop = self.network.loop = movable.for_servers
            self.clock = MovableClock(movable)
            self.time = Clock(movable, self.clock, self.servers)
        self.log: deque[str] = deque(maxlen=_LINES_KEPT)
        """The latest lines of the logs of all servers. Each line begins with the port of its server."""
        self.certificates: Certificates | None = None
        """The certificates for TLS on all connections; None if the connections do not use TLS."""
        self.server_group: ServerGroup | None = None
        """The group of servers that the command FAULT can kill, pause, start or partition."""
        self.control: Control | None = None
        """What FAULT RESET, WAIT, MIGRATE and EVENTS use."""
        self.clients = OpenClients()
        self.command_replies: dict[object, dict[str, Any]] = {}
        """The reply to COMMAND, as each kind of cluster client has parsed it."""
        self.timeline = Timeline(self.loop.time)

    @property
    def is_time_moved(self) -> bool:
        """Whether the servers' time differs from that of the event loop."""
        return self._movable is not None and self._movable.was_moved

    def _crash(self, error: BaseException) -> None:
        """End all servers, so that no client sees what an interrupted command has left behind."""
        for server in list(self.servers):
            server.log.failure("A command was interrupted. Exiting, because its data may be damaged", error)
            server.stopping.fail()

    def set_time_back(self) -> None:
        """Set the servers' time back to that of the event loop. Call this only while no server runs."""
        if self._movable is not None:
            self._movable.set_back()

    def close(self) -> None:
        """Close the network and reset the servers' time. Call this after all servers have ended."""
        self.network.close()
        self.set_time_back()


class Node:
    """One server in the test's own process.

    The object stays valid when the server is killed and started again. The server's files are kept in memory,
    even while it is down. If `directives` has `dir`, they are in that directory of the file system instead.
    """

    def __init__(
        self,
        surroundings: Surroundings,
        port: int,
        directives: Mapping[str, DirectiveValue],
        *,
        disk: Disk | None = None,
    ) -> None:
        self.port = port
        self.directives = {"port": port, "bind": HOST, "save": "", **with_real_names(directives)}
        if surroundings.certificates is not None:
            self.directives = {
                **_tls_directives(surroundings.certificates, port),
                **self.directives,
                "port": 0,
            }
        directory = ""
        if "dir" in self.directives:
            self.directives["dir"] = directory = os.path.abspath(directive_text(self.directives["dir"]))
        self.host = client_host(directive_text(self.directives["bind"]).split())
        self.log: deque[str] = deque(maxlen=_LINES_KEPT)
        """The latest lines of the server's log."""
        self.surroundings = surroundings
        self._disk = disk
        if isinstance(surroundings.loop, ProgramLoop) and "dir" in self.directives:
            raise ValueError("in virtual time files are in memory: there is no `dir` to set")
        if disk is None and "dir" not in self.directives:
            self._disk = SimulatedDisk(surroundings.loop, sync_s=0)
        self._directory = directory or os.getcwd()
        self._log_file: FileWriter | None = None
        self._server: RunningServer | None = None
        self._settings: dict[str, object] = {}
        self._restart = Restart(self.start)

    def __repr__(self) -> str:
        return f"<Node {self.address}{'' if self.is_up else ' (down)'}>"

    @property
    def address(self) -> str:
        """The address for clients, as `host:port`."""
        return f"{self.host}:{self.port}"

    @property
    def url(self) -> str:
        """The URL for clients, with the server's password if it has one: `redis://:password@host:port`.

        With TLS, it begins with `rediss`.
        """
        return url_of(self.host, self.port, "", self.password or "", tls=self.certificates is not None)

    @property
    def certificates(self) -> Certificates | None:
        """The paths of the certificates for clients: `ca`, `client` and `client_key`; None without TLS."""
        return self.surroundings.certificates

    @property
    def password(self) -> str | None:
        """The password with which clients sign in; None if they need none.

        This is the present value of `requirepass`, or the password in a `user default` line.
        """
        config = self._server.config if self._server is not None else self._configured()
        changed = config.text("requirepass")
        if self._server is not None and changed != self._settings["requirepass"]:
            return changed or None
        return password_in(config)

    @property
    def clock(self) -> Clock:
        """The clock of this server and of all servers that were started with it. A test can move it."""
        return self.surroundings.time

    @property
    def is_up(self) -> bool:
        """Whether the server is running. A paused server counts as running."""
        return self._server is not None and not self._server.stopped.is_set()

    @property
    def is_paused(self) -> bool:
        """Whether the server is paused, by `pause` or by DEBUG SLEEP."""
        return self.is_up and self.server.freezer.is_paused

    @property
    def server(self) -> RunningServer:
        """The running server object. Raises RuntimeError if the server is down."""
        if self._server is None:
            raise RuntimeError(f"the server on {self.address} is not running")
        return self._server

    @property
    def is_replica(self) -> bool:
        """Whether the server sees itself as a replica; False while it is down."""
        return self.is_up and self.server.replication_roles.primary is not None

    def prepare(self) -> RunningServer:
        """Create the server object, which `start` then starts.

        Raises RuntimeError if the server already runs, and ValueError for directives that are refused.
        """
        if self.is_up:
            raise RuntimeError(f"the server on {self.address} is running")
        config = self._configured()
        refuse_process_directives(config)
        self._settings = dict(config.values)
        log_file = config.text("logfile")
        self._log_file = FileWriter(os.path.join(self._directory, log_file)) if log_file else None
        surroundings = self.surroundings
        clock = surroundings.clock
        self._server = RunningServer(
            config,
            surroundings.loop,
            network=surroundings.network,
            log=Log(clock, self._keep),
            clock=clock,
            random_source=random.Random(surroundings.random.getrandbits(64)),
            disk=self._disk,
            programs=surroundings.programs,
            may_fail=True,
        )
        server = self._server
        self._restart.cancel()
        server.stopping.start_again = self._restart.after
        server.shows_logo = config.flag("always-show-logo")
        for warning in config.warnings:
            server.log.warning(warning)
        observe(server, surroundings.timeline, self.address)
        server.state.set_interceptors(EVERYWHERE.interceptors)
        if server.state.faults is not None:
            server.state.faults.server_group = surroundings.server_group
            server.state.faults.control = surroundings.control
        servers = surroundings.servers
        servers[:] = [server for server in servers if not server.stopped.is_set()]
        servers.append(server)
        return server

    def _configured(self) -> Config:
        config = Config()
        set_directives(config, self.directives)
        return config

    def _keep(self, data: bytes) -> None:
        line = data.decode("utf-8", "replace").rstrip("\n")
        self.log.append(line)
        if self._log_file is not None:
            self._log_file(data)
        self.surroundings.log.append(f"{self.port} {line}")

    async def start(self) -> None:
        """Start the server with the files on its disk, and wait until it accepts clients.

        Raises StartError if it cannot start (`log` then says why), and RuntimeError if it already runs.
        """
        if isinstance(self._disk, SimulatedDisk):
            self._disk.begin_process()
        server = self.prepare()
        self._note("starts")
        await server.start()

    @property
    def faults(self) -> NodeFaults:
        """An object that injects faults into this server. Raises RuntimeError if the server is down.

        For example, after `node.faults.error("BUSY later")`, requests get this error as their reply.
        """
        return NodeFaults(self.server)

    @property
    def events(self) -> list[Event]:
        """The latest events of this server, oldest first, such as failures, votes and error replies."""
        return [event for event in self.surroundings.timeline.events if event.node == self.address]

    def _note(self, what: str) -> None:
        self.surroundings.timeline.note(self.address, what)

    def run(self, *words: str | bytes | int) -> Any:
        """Run a command inside the server and return its reply as hiredis does, with bytes for strings.

        This needs no connection, and does not follow redirections. Raises `hiredis.ReplyError` for an error
        reply, and RuntimeError for a command that has to wait, or if the server is down.
        """
        client = LocalClient(self.server)
        try:
            return client.run(*words)
        finally:
            client.leave()

    def snapshot(self) -> Data:
        """Copy all keys with their remaining time to live. Pass the result to `restore`. O(data).

        Raises RuntimeError if the server is down.
        """
        return take(self.server)

    def restore(self, snapshot: Data) -> None:
        """Replace all data with that of a snapshot, which may come from another server. O(data).

        Keys get the remaining time to live that they had when the snapshot was taken. Replicas get the data,
        too. Raises RuntimeError if the server is a replica, is down, or has fewer databases than the snapshot
        needs.
        """
        put_back(self.server, snapshot)

    def clear(self) -> None:
        """Delete all data and faults, and reset the configuration, the users and the statistics.

        Clients stay connected, unless a user other than `default` has changed. Raises RuntimeError if the
        server is down.
        """
        self.faults.heal()
        clear(self.server, self._settings)
        config = self.server.config
        if self._disk is not None and self._disk.exists(config.path("dbfilename")):
            self._disk.remove(config.path("dbfilename"))

    def forget(self) -> None:
        """Kill the server and delete its files. Raises RuntimeError if the files are not in memory."""
        if not isinstance(self._disk, SimulatedDisk):
            raise RealFilesError(f"the files of the server on {self.address} are real ones")
        self.kill()
        self._disk = SimulatedDisk(self.surroundings.loop, sync_s=0)

    def kill(self) -> None:
        """End the server at once, as `kill -9` does: it saves nothing and tells no other node."""
        self._restart.cancel()
        if self.is_up:
            if isinstance(self._disk, SimulatedDisk):
                self._disk.end_process()
            self.server.stopping.kill()
            self._note("is killed")
        self._server = None

    def stop(self, *, save: bool | None = None) -> None:
        """End the server as SHUTDOWN NOW does.

        It saves its data if it has save points. `save` overrides that: True saves, False does not.
        """
        self._restart.cancel()
        if self.is_up:
            self._note("is stopped")
            self.server.shutdown(save=save, now=True, force=True)
        self._server = None

    async def restart(self) -> None:
        """Stop the server if it runs, and start it again. Raises StartError if it cannot start."""
        self.stop()
        await self.start()

    async def replace(self, *, pause_s: float = 0, grace_s: int = 5) -> int:
        """Simulate the replacement of this server by a hosted Redis service, with maintenance notifications.

        Clients get the notifications MIGRATING, MIGRATED and MOVING; the server keeps its address and data.
        Writes are paused for `pause_s` seconds. Then clients have `grace_s` seconds to reconnect, after which
        their old connections are closed. Returns the number of connections closed in this way. Raises
        CommandError if the directive `maint-notifications` is off, and RuntimeError if the server is down or
        in a cluster.
        """
        from pyredis_cluster.execution.maintenance.replacement import Schedule
        from pyredis_cluster.testing.membership import replace_standalone

        if self.server.cluster is not None:
            raise RuntimeError("a node of a cluster is replaced with `replace_node` of the cluster")
        return await replace_standalone(self, Schedule(round(1000 * pause_s), grace_s))

    def pause(self, seconds: float = math.inf) -> None:
        """Suspend the server as SIGSTOP does, for some seconds or until `resume`. Connections stay open.

        Raises RuntimeError if the server is down.
        """
        self.server.freeze(seconds * 1000)
        self._note("pauses" if math.isinf(seconds) else f"pauses for {seconds:g} s")

    def resume(self) -> None:
        """End a pause. Raises RuntimeError if the server is down."""
        if self.is_paused:
            self._note("resumes")
        self.server.freezer.thaw()

    def client(self, **options: Any) -> Redis:
        """An asynchronous redis-py client of this server.

        Takes the options of `redis.asyncio.Redis`. The password is set already: that of `username` if given,
        otherwise that of the default user.
        """
        from redis.asyncio import Redis

        return Redis(host=self.host, port=self.port, **self.client_options(options))

    def client_options(self, options: Mapping[str, Any]) -> Mapping[str, Any]:
        """Add the password and the certificates to the options of a redis-py client, unless they are given.

        The password of a `username` is taken from its `user` line in the directives. Certificates are added
        only with TLS.
        """
        needed: dict[str, Any] = {}
        if options.keys().isdisjoint(("password", "credential_provider")):
            user = options.get("username") or "default"
            password = self.password if user == "default" else password_in(self._configured(), user)
            if password is not None:
                needed["password"] = password
        return {**needed, **self.tls_options(options), **options}

    def tls_options(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """The TLS options for a redis-py client; none without TLS, or if `options` already has some."""
        files = self.certificates
        if files is None or any(name.startswith("ssl") for name in options):
            return {}
        return {
            "ssl": True,
            "ssl_ca_certs": files.ca,
            "ssl_certfile": files.client,
            "ssl_keyfile": files.client_key,
        }


def _tls_directives(certificates: Certificates, port: int) -> dict[str, DirectiveValue]:
    """The directives with which a server uses TLS for everything."""
    return {"tls-port": port, "tls-cluster": True, "tls-replication": True, **certificates.directives}


async def until(holds: Callable[[], bool], limit_s: float, what: str) -> None:
    """Wait until `holds()` is true. Raises TimeoutError with the text `what` after `limit_s` seconds."""
    loop = asyncio.get_running_loop()
    now_s = loop.time if isinstance(loop, VirtualLoop) else real_time.monotonic
    end_s = now_s() + limit_s
    # Check the condition less often in virtual time, where sleeping takes no real time but each check does.
    poll_s = _VIRTUAL_POLL_S if isinstance(loop, ProgramLoop) else _POLL_S
    # Much is done after a few turns of the loop, such as replication within this process.
    for _ in range(0 if isinstance(loop, ProgramLoop) else _QUICK_TURNS):
        if holds():
            return
        await asyncio.sleep(0)
    while not holds():
        if now_s() > end_s:
            raise TimeoutError(f"not within {limit_s} s: {what}")
        await real_time.sleep(poll_s)
