"""Records the application's requests during one run of a test, and begins the fault of that run."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.execution.declarations.command import READONLY, WRITE
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import caller_of, is_application
from pyredis_cluster.finders.fault_runs.arrival import Arrival
from pyredis_cluster.finders.fault_runs.kinds import OUTAGE_S, Fault, When
from pyredis_cluster.finders.fault_runs.outcomes import Run
from pyredis_cluster.finders.fault_runs.points import Moment, Point, Sent
from pyredis_cluster.finders.fault_runs.shard import Shard
from pyredis_cluster.finders.fault_runs.story import short_story
from pyredis_cluster.finders.fault_runs.strike import NotReachedError, Strike
from pyredis_cluster.finders.fault_runs.traffic import Traffic
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server.errors import MissingError, StartError, StateError

if TYPE_CHECKING:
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


class Injector:
    """Sees each request before a server executes it (an `Interceptor`), and injects the fault at `point`.

    With `point` None, it only records the requests. Use one injector for each run. The results are in `run`.
    """

    def __init__(
        self,
        point: Point | None,
        deployments: Callable[[], Iterable[Deployment[Any]]],
        stopped: Callable[[asyncio.Event], object] = lambda resumed: None,
        *,
        outage_s: float = OUTAGE_S,
        finds_lines: bool = False,
    ) -> None:
        """`deployments` returns the deployments that the test uses at the moment.

        Some faults, such as a failover, take time, and the servers are of no use meanwhile. `stopped` is
        called when that begins, with an event that is set when it ends. With `finds_lines`, a run without a
        fault notes which line of this process has sent each request.
        """
        self.run = Run(point)
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop of the task that causes the fault; None while there is no such task."""
        self._deployments = deployments
        self._outage_s = outage_s
        self._finds_lines = finds_lines
        self._occurrences: Counter[str] = Counter()
        self._traffic = Traffic(stopped)
        self._shard: Shard | None = None
        self._strike: Strike | None = None
        self._task: asyncio.Task[None] | None = None
        self._prepared: Request | None = None
        """The request that was held for the fault. When it is intercepted again, it is not counted twice."""

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Do nothing: no fault can come between the commands of a script."""

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Record a request of the application, and execute it, with the fault if the point names it."""
        if argv is self._prepared:
            self._prepared = None
        elif is_application(session):
            if self._traffic.holds(session, argv):
                return
            entry, arrival = session.server.table.find(argv), None
            if entry is not None and entry.takes(len(argv)) and is_counted(entry):
                keys = routed_keys(session, entry, argv)
                arrival = Arrival(self._shard_of(session), session, entry, argv, keys, proceed)
            if self._strike is not None:
                self._strike.hear(session, arrival)
            if arrival is not None:
                self._at_request(arrival)
                return
        proceed(session, argv)

    def _shard_of(self, session: Session) -> Shard:
        return next(
            Shard(deployment, node)
            for deployment in self._deployments()
            for node in deployment.nodes
            if node.is_up and node.server.state is session.server
        )

    def _at_request(self, arrival: Arrival) -> None:
        """Execute a request, after any step of the fault that is due at it."""
        sent, point, strike = self._count(arrival), self.run.point, self._strike
        if point is None:
            sent.line = caller_of(arrival.session.address) if self._finds_lines else ""
            sent.has_written = arrival.run()
            sent.ending = arrival.ending
        elif sent.moment == point.at and point.fault in sent.faults:
            self._inject(point, arrival, sent)
        elif sent.moment == point.since:
            self._before(arrival, arrival.shard, self._fall_behind(arrival.shard))
        elif self._shard and strike and strike.migration is not None and strike.ends_migration(arrival):
            migration, strike.migration = strike.migration, None
            self._before(arrival, self._shard, self._shard.finish_migration(migration))
        else:
            if self._shard is not None and point.since and sent.moment.command in ("wait", "waitaof"):
                self._shard.release_replication()  # The replica is only late, so the wait for it ends.
                self.run.obstacle = "the client waits for the replica"
            arrival.run()
            for waiter in strike.waiters if strike is not None else ():
                waiter.hear(arrival)

    def _count(self, arrival: Arrival) -> Sent:
        """Number a request, and add it to `run.requests`."""
        session, argv = arrival.session, arrival.argv
        command = arrival.entry.command.name.lower().replace("|", "-")
        self._occurrences[command] += 1
        requests = [argv]
        if command == "exec" and session.transaction is not None:
            requests = [[b"MULTI"], *(queued for _, queued in session.transaction.requests), argv]
        sent = Sent(
            len(self.run.requests) + 1,
            Moment(command, self._occurrences[command]),
            request_text(*requests),
            hash(tuple(map(tuple, requests))),
            arrival.keys,
            tuple(arrival.possible_faults()),
            connection=(arrival.shard.node.port, session.id),
        )
        self.run.requests.append(sent)
        return sent

    def _inject(self, point: Point, arrival: Arrival, sent: Sent) -> None:
        """Cause the fault at the request that the point names."""
        shard, fault = arrival.shard, point.fault
        if fault is Fault.STALE_READ:
            if self._shard is not None and self._shard.is_behind(shard.node):
                self._note_hit(point, arrival, sent)
                asyncio.get_running_loop().call_soon(self._shard.release_replication)
            arrival.run()
            return
        self._note_hit(point, arrival, sent)
        if fault is Fault.LOST_REQUEST or (fault is Fault.LOST_REPLY and not arrival.may_reply_later):
            self._shard, faults = shard, NodeFaults(shard.node.server)
            (faults.close if fault is Fault.LOST_REQUEST else faults.cut)(times=1)
            arrival.run()
        else:
            self._strike = Strike(arrival, self._traffic, self._outage_s)
            self._before(arrival, shard, self._strike.cause(fault, point.when))

    def _note_hit(self, point: Point, arrival: Arrival, sent: Sent) -> None:
        self.run.hit, self.run.line = sent, caller_of(arrival.session.address)
        fault = point.fault.name.lower() + (" afterwards" if point.when is not When.BEFORE else "")
        arrival.shard.note("request_hit", number=sent.number, fault=fault, request=sent.text)

    def _before(self, arrival: Arrival, shard: Shard, work: Coroutine[Any, Any, None]) -> None:
        """Hold this request and all others until the coroutine `work` has finished changing `shard`."""
        self._shard, self._prepared = shard, arrival.argv
        self._traffic.stop()
        self._traffic.holds(arrival.session, arrival.argv)
        self.loop = asyncio.get_running_loop()
        self._task = self.loop.create_task(self._then_resume(work))

    async def _then_resume(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except NotReachedError as error:
            self.run.hit, self.run.obstacle, self.run.is_void = None, str(error), True
        except _OBSTACLES as error:
            if not (self._strike and self._strike.has_happened):
                self.run.hit, self.run.obstacle = None, f"the servers could not take the fault ({error})"
        finally:
            self._traffic.suspended = None
            self._traffic.resume()

    async def _fall_behind(self, shard: Shard) -> None:
        await shard.catch_up()
        shard.hold_replication()

    def cut_short(self) -> None:
        """Let a fault that lasts, such as an outage, end now. Any thread may call this."""
        if self._strike is not None and self.loop is not None and not self.loop.is_closed():
            self.loop.call_soon_threadsafe(self._strike.end)

    async def end(self) -> None:
        """End the fault and wait until it is undone. Resume replication, and finish an open migration.

        Await this in `loop`, after the test has ended.
        """
        self.cut_short()
        if self._task is not None:
            await self._task
        if self._shard is not None:
            self._shard.release_replication()
            with contextlib.suppress(*_OBSTACLES):
                if self._strike is not None and self._strike.migration is not None:
                    await self._shard.finish_migration(self._strike.migration)

    def result(self) -> Run:
        """Return `run`, with the servers' events as its story. Call this after the test has ended."""
        if self._shard is not None:
            events = self._strike and self._strike.events
            self.run.story = short_story(events or list(self._shard.deployment.place.timeline.events))
        if self._strike is not None:
            self.run.when, self.run.waiters = self._strike.when, self._strike.waiters
        return self.run
