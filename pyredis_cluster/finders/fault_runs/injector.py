"""Records the application's requests during one run of a test, and injects the fault of that run."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.declarations.command import BLOCKING, READONLY, RUNS_COMMANDS, WRITE
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import caller_of, is_application
from pyredis_cluster.finders.fault_runs.outcomes import Run
from pyredis_cluster.finders.fault_runs.points import Fault, Moment, Point, Sent
from pyredis_cluster.finders.fault_runs.shard import Shard
from pyredis_cluster.finders.fault_runs.story import short_story
from pyredis_cluster.finders.fault_runs.traffic import Traffic
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.errors import MissingError, StartError, StateError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.cluster.slot_migration import MigrationSteps
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.deployment.shapes.single import Deployment
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_HOUSEKEEPING: Final = frozenset({"connection", "cluster", "sentinel", "server"})
"""The groups of the commands with which clients greet a server and ask for the topology."""
_OF_RESHARDING: Final = frozenset({"migrate", "restore-asking"})
_OBSTACLES: Final = (TimeoutError, MissingError, StateError, StartError, CommandError, hiredis.ReplyError)
"""Errors that mean that a fault cannot be injected, because the test has broken or stopped the servers."""


def is_counted(entry: Entry) -> bool:
    """Whether requests with this command get faults. Handshakes, topology queries and resharding do not."""
    command = entry.command
    is_work = command.group not in _HOUSEKEEPING or bool(command.flags & (WRITE | READONLY))
    return is_work and command.name not in _OF_RESHARDING


class _Arrival(NamedTuple):
    """A request of the application that a node has received, but not executed yet."""

    shard: Shard
    session: Session
    entry: Entry
    argv: Request
    proceed: Proceed

    def run(self) -> bool:
        """Execute the request. Returns whether it has changed data, or is a write that is blocked."""
        session, keyspace = self.session, self.session.server.keyspace
        dirty = keyspace.dirty
        self.proceed(session, self.argv)
        may_write = self.entry.may_write or self.entry.command.name == "exec"
        return keyspace.dirty != dirty or (may_write and session.blocked is not None)

    @property
    def may_reply_later(self) -> bool:
        """Whether the request may block, or run a script that goes on after the handler has returned."""
        if self.session.transaction is not None:
            return self.entry.command.name == "exec"
        return bool(self.entry.command.flags & (BLOCKING | RUNS_COMMANDS))

    @property
    def follows_ask(self) -> bool:
        """Whether the client has sent ASKING or MULTI, so that a slot migration must not end just now."""
        return self.session.is_asking or self.session.transaction is not None


class Injector:
    """Sees each request before a server executes it (an `Interceptor`), and injects the fault at `point`.

    With `point` None, it only records the requests. Use one injector for each run. The results are in `run`.
    """

    def __init__(
        self,
        point: Point | None,
        deployments: Callable[[], Iterable[Deployment[Any]]],
        stopped: Callable[[asyncio.Event], object] = lambda resumed: None,
    ) -> None:
        """`deployments` returns the deployments that the test uses at the moment.

        Some faults, such as a failover, take time, and all requests are held meanwhile. `stopped` is called
        when that begins, with an event that is set when it ends.
        """
        self.run = Run(point)
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop of the task that causes the fault; None while there is no such task."""
        self._deployments = deployments
        self._occurrences: Counter[str] = Counter()
        self._traffic = Traffic(stopped)
        self._shard: Shard | None = None
        self._task: asyncio.Task[None] | None = None
        self._prepared: Request | None = None
        """The request that was held for the fault. When it is intercepted again, it is not counted twice."""
        self._migration: MigrationSteps[LocalNode] | None = None
        self._is_over = False

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Do nothing: no fault can come between the commands of a script."""

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Record a request of the application, and execute it, with the fault if the point names it."""
        if argv is self._prepared:
            self._prepared = None
        elif is_application(session):
            if self._traffic.holds(session, argv):
                return
            entry = session.server.table.find(argv)
            if entry is not None and entry.takes(len(argv)) and is_counted(entry):
                self._at_request(_Arrival(self._shard_of(session), session, entry, argv, proceed))
                return
        proceed(session, argv)

    def _shard_of(self, session: Session) -> Shard:
        return next(
            Shard(deployment, node)
            for deployment in self._deployments()
            for node in deployment.nodes
            if node.is_up and node.server.state is session.server
        )

    def _at_request(self, arrival: _Arrival) -> None:
        """Execute a request, after any step of the fault that is due at it."""
        sent, point = self._count(arrival), self.run.point
        if point is None:
            sent.has_written = arrival.run()
        elif sent.moment == point.at and point.fault in sent.faults:
            self._inject(point.fault, arrival, sent)
        elif sent.moment == point.since:
            self._before(arrival, arrival.shard, self._fall_behind(arrival.shard))
        elif self._shard is not None and self._migration is not None and not arrival.follows_ask:
            migration, self._migration = self._migration, None
            self._before(arrival, self._shard, self._shard.finish_migration(migration))
        else:
            if self._shard is not None and point.since and sent.moment.command in ("wait", "waitaof"):
                self._shard.release_replication()  # The replica is only late, so the wait for it ends.
                self.run.obstacle = "the client waits for the replica"
            arrival.run()

    def _count(self, arrival: _Arrival) -> Sent:
        """Number a request, and add it to `run.requests`."""
        shard, session, entry, argv, _ = arrival
        command = entry.command.name.lower().replace("|", "-")
        self._occurrences[command] += 1
        requests = [argv]
        if command == "exec" and session.transaction is not None:
            requests = [[b"MULTI"], *(queued for _, queued in session.transaction.requests), argv]
        keys = routed_keys(session, entry, argv)
        sent = Sent(
            len(self.run.requests) + 1,
            Moment(command, self._occurrences[command]),
            request_text(*requests),
            hash(tuple(map(tuple, requests))),
            keys,
            tuple(shard.possible_faults(keys)),
        )
        self.run.requests.append(sent)
        return sent

    def _inject(self, fault: Fault, arrival: _Arrival, sent: Sent) -> None:
        """Cause the fault at the request that the point names."""
        shard, session = arrival.shard, arrival.session
        if fault is Fault.STALE_READ:
            if self._shard is not None and self._shard.is_behind(shard.node):
                self._note_hit(fault, arrival, sent)
                asyncio.get_running_loop().call_soon(self._shard.release_replication)
            arrival.run()
            return
        self._note_hit(fault, arrival, sent)
        if fault is Fault.LOST_REPLY and arrival.may_reply_later:
            self._before(arrival, shard, self._lose_later_reply(session))
        elif fault is Fault.LOST_REQUEST or fault is Fault.LOST_REPLY:
            self._shard, faults = shard, NodeFaults(shard.node.server)
            (faults.close if fault is Fault.LOST_REQUEST else faults.cut)(times=1)
            arrival.run()
        else:
            self._before(arrival, shard, self._change(fault, shard, sent, session))

    def _note_hit(self, fault: Fault, arrival: _Arrival, sent: Sent) -> None:
        self.run.hit, self.run.line = sent, caller_of(arrival.session.address)
        arrival.shard.note("request_hit", number=sent.number, fault=fault.name.lower(), request=sent.text)

    def _before(self, arrival: _Arrival, shard: Shard, work: Coroutine[Any, Any, None]) -> None:
        """Hold this request and all others until the coroutine `work` has finished changing `shard`."""
        self._shard, self._prepared = shard, arrival.argv
        self._traffic.stop()
        self._traffic.holds(arrival.session, arrival.argv)
        self.loop = asyncio.get_running_loop()
        self._task = self.loop.create_task(self._then_resume(work))

    async def _then_resume(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except _OBSTACLES as error:
            self.run.hit, self.run.obstacle = None, f"the servers could not take the fault ({error})"
        finally:
            self._traffic.suspended = None
            self._traffic.resume()

    async def _fall_behind(self, shard: Shard) -> None:
        await shard.catch_up()
        shard.hold_replication()

    async def _change(self, fault: Fault, shard: Shard, sent: Sent, session: Session) -> None:
        """Cause a fault that changes the topology: a kill, a failover or a slot migration."""
        await shard.catch_up()
        if fault is Fault.LOST_WRITE:
            shard.hold_replication()
            await self._run_alone(session)
            await shard.replace_primary()
        elif fault is Fault.KILL:
            await shard.replace_primary()
        elif fault is Fault.FAILOVER:
            await shard.fail_over()
        else:
            migration = await shard.begin_migration(key_slot(sent.keys[0]), sent.keys[0])
            if fault is Fault.RESHARD_MOVED:
                await shard.finish_migration(migration)
            else:
                self._migration = migration

    async def _lose_later_reply(self, session: Session) -> None:
        """Lose the reply of a command such as BLPOP, which may come long after the request."""
        session.set_reply_mode(off=True)
        await self._run_alone(session)
        if not session.is_closing:
            session.close(after_flush=False)

    async def _run_alone(self, session: Session) -> None:
        """Execute a client's held request, and wait until it completes. Its later requests stay held."""
        self._traffic.release(session)
        if session.blocked is not None:
            # The command may wait for another client.
            self._traffic.suspended = session
            self._traffic.resume()
            await until(lambda: session.blocked is None or self._is_over, math.inf, "")
            if self._is_over:
                raise MissingError("the request was still waiting at the end")
            self._traffic.stop()

    async def end(self) -> None:
        """Wait for a fault in progress, then resume replication and finish an open migration.

        Await this in `loop`, after the test has ended.
        """
        self._is_over = True
        if self._task is not None:
            await self._task
        if self._shard is not None:
            self._shard.release_replication()
            with contextlib.suppress(*_OBSTACLES):
                if self._migration is not None:
                    await self._shard.finish_migration(self._migration)

    def result(self) -> Run:
        """Return `run`, with the servers' events as its story. Call this after the test has ended."""
        self._is_over = True
        if self._shard is not None:
            self.run.story = short_story(list(self._shard.deployment.place.timeline.events))
        return self.run
