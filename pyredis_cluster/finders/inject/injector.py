"""Records the application's requests during one run of a test, and begins the fault of that run."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Callable, Coroutine, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.declarations.command import READONLY, WRITE
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import Locate, is_application
from pyredis_cluster.finders.faults import AT_ANY_TIME, OUTAGE_S, Fault, When
from pyredis_cluster.finders.inject.active_fault import ActiveFault, NotReachedError
from pyredis_cluster.finders.inject.shard import Shard
from pyredis_cluster.finders.inject.traffic import Traffic
from pyredis_cluster.finders.inject.waiters import Waiter
from pyredis_cluster.finders.plan.sampling import Point
from pyredis_cluster.finders.record.arrival import Arrival
from pyredis_cluster.finders.record.failures import OUR_FAILURE, WAITS_FOR_REPLICA, Run
from pyredis_cluster.finders.record.recorder import Ledger
from pyredis_cluster.finders.record.secrets import passwords_in, passwords_of
from pyredis_cluster.finders.report.timeline import short_story
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server import real_time
from pyredis_cluster.server.errors import MissingError, StartError, StateError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event, Timeline
    from pyredis_cluster.deployment.shapes.single import Deployment
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_HOUSEKEEPING: Final = frozenset({"connection", "cluster", "sentinel", "server"})
"""The groups of the commands with which clients greet a server and ask for the topology."""
_OF_RESHARDING: Final = frozenset({"migrate", "restore-asking"})
_OBSTACLES: Final = (TimeoutError, MissingError, StateError, StartError, CommandError, hiredis.ReplyError)
"""The errors of a fault that does not come about. Only MissingError is known to be caused by the test."""
_CUTTING: Final = AT_ANY_TIME | {Fault.LOST_REQUEST, Fault.LOST_REPLY, Fault.KILL}
_OF_FAULTS: Final = (
    *("killed", "stopped", "paused", "started", "fault_began"),
    *("became_primary", "endpoint_moved", "slot_migrating", "slots_gained", "+switch-master"),
)
"""The kinds of events, and a channel of sentinels, that show a fault or a change of the topology."""
_RECONNECT_S: Final = 4.0
"""The time that listeners get in a follow-up run. It is below the usual timeouts of clients."""
_PAUSE_S: Final = 0.002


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
        locate: Locate | None = None,
        copies_keys: bool = False,
        is_follow_up: bool = False,
    ) -> None:
        """`deployments` returns the deployments that the test uses at the moment.

        Some faults, such as a failover, take time, and the servers are of no use meanwhile. `stopped` is
        called when that begins, with an event that is set when it ends. With `finds_lines`, each request gets
        its caller. `Ledger` describes `locate` and `copies_keys`, and `Trial` describes `is_follow_up`.
        """
        self.run = Run(point, has_keys=copies_keys)
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop of the task that causes the fault; None while there is no such task."""
        self._deployments = deployments
        self._outage_s = outage_s
        self._finds_lines = finds_lines
        self._is_follow_up = is_follow_up
        self._listeners_due_s: float | None = None
        self._ledger: Ledger | None = Ledger(self.run, locate, copies_keys=copies_keys)
        """None once the test has ended."""
        self._connections: set[object] = set()
        self._watched: dict[Timeline, Callable[[Event], None]] = {}
        self._traffic = Traffic(stopped)
        self._shard: Shard | None = None
        self._subscribers: list[Waiter] = []
        """In a search, the client whose SUBSCRIBE is lost with its connection."""
        self._strike: ActiveFault | None = None
        self._task: asyncio.Task[None] | None = None
        self._prepared: tuple[Request, Callable[[], object]] | None = None
        """The request that was held for the fault, and the function that runs it when it comes again."""

    @property
    def deployment(self) -> Deployment[Any] | None:
        """The deployment that has got the fault."""
        return self._shard.deployment if self._shard is not None else None

    @property
    def _waiters(self) -> list[Waiter]:
        return self._subscribers + (self._strike.waiters if self._strike is not None else [])

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Note the keys of a script's command. No fault can come between those commands."""
        if self._ledger is not None and is_application(caller):
            self._ledger.note_keys(routed_keys(caller, entry, argv))

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Record a request of the application, and execute it, with the fault if the point names it."""
        with self.noting_own_errors():
            self._intercept(session, argv, proceed)

    @contextlib.contextmanager
    def noting_own_errors(self) -> Iterator[None]:
        """A context whose exception becomes `run.own_error`, so that it is not blamed on the test."""
        try:
            yield
        except Exception as error:
            if self.run.own_error is None:
                error.add_note(f"This is a bug in pyredis-cluster, at the injection point {self.run.point}.")
                self.run.own_error = error
            raise

    def _intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        if self._prepared is not None and argv is self._prepared[0]:
            (_, execute), self._prepared = self._prepared, None
            execute()
            return
        if is_application(session):
            if self._traffic.holds(session, argv):
                return
            entry, arrival = session.server.table.find(argv), None
            if entry is not None and entry.takes(len(argv)) and is_counted(entry):
                keys = routed_keys(session, entry, argv)
                arrival = Arrival(self._shard_of(session), session, entry, argv, keys, proceed)
                for waiter in self._waiters:
                    waiter.check_before(arrival)
                if self._awaits_listeners(arrival):
                    self._traffic.postpone(session, argv)
                    return
            self.run.passwords.update(passwords_of(argv))
            if self._strike is not None:
                self._strike.hear(session, arrival)
            if arrival is not None:
                if self._ledger is not None:
                    self._at_request(arrival, self._ledger)
                else:
                    self.run.keeps_connections |= arrival.connection in self._connections
                    self._run_plainly(arrival, arrival.run)
                return
        proceed(session, argv)

    def _awaits_listeners(self, arrival: Arrival | None = None) -> bool:
        """In a follow-up run, whether there is time left for an absent listener; for one of this request."""
        waiters = self._waiters if self._is_follow_up else ()
        if not any(each.missing and (arrival is None or each.is_fed_by(arrival)) for each in waiters):
            return False
        self._listeners_due_s = self._listeners_due_s or real_time.monotonic() + _RECONNECT_S
        return real_time.monotonic() < self._listeners_due_s

    def _shard_of(self, session: Session) -> Shard:
        return next(
            Shard(deployment, node)
            for deployment in self._deployments()
            for node in deployment.nodes
            if node.is_up and node.server.state is session.server
        )

    def _at_request(self, arrival: Arrival, ledger: Ledger) -> None:
        """Execute a request, after any step of the fault that is due at it."""
        sent, point, strike = ledger.count(arrival), self.run.point, self._strike
        execute = partial(ledger.execute, arrival, sent)
        is_hit = point is not None and point.is_at(sent)
        if self._finds_lines or is_hit:
            ledger.find_caller(arrival, sent, is_needed=is_hit)
        if sent.number == 1 or is_hit:
            self.run.passwords.update(passwords_in(arrival.session.server.config))
        if point is None:
            self._watch(arrival.shard.deployment)
            execute()
        elif is_hit:
            if point.fault is not Fault.STALE_READ or self._is_behind(arrival):
                ledger.note_hit(arrival, sent)
                fault = point.fault.name.lower() + (" afterwards" if point.when is not When.BEFORE else "")
                arrival.shard.note("request_hit", number=sent.number, fault=fault, request=sent.text)
            if (
                self.run.has_keys
                and arrival.channels
                and point.when is When.BEFORE
                and point.fault in _CUTTING
            ):
                self._subscribers.append(Waiter(sent.text, set(arrival.channels)))
            self._inject(point, arrival, execute)
        elif sent.moment == point.since:
            self._before(arrival, execute, arrival.shard, self._fall_behind(arrival.shard))
        elif self._shard and strike and strike.migration is not None and strike.ends_migration(arrival):
            migration, strike.migration = strike.migration, None
            self._before(arrival, execute, self._shard, self._shard.finish_migration(migration))
        else:
            if self._shard is not None and point.since and sent.moment.command in ("wait", "waitaof"):
                self._shard.release_replication()  # The replica is only late, so the wait for it ends.
                self.run.obstacle = WAITS_FOR_REPLICA
            self._run_plainly(arrival, execute)

    def _watch(self, deployment: Deployment[Any]) -> None:
        timeline = deployment.place.timeline
        if timeline not in self._watched:
            self.run.has_own_faults |= any(NodeFaults(node.server).active for node in deployment.running)
            self._watched[timeline] = partial(self._note_event, deployment)
            timeline.listeners.append(self._watched[timeline])

    def _note_event(self, deployment: Deployment[Any], event: Event) -> None:
        if not deployment.has_ended:  # The end of a `with` block stops the nodes, too.
            self.run.has_own_faults |= event.fields.get("channel", event.kind) in _OF_FAULTS

    def _run_plainly(self, arrival: Arrival, execute: Callable[[], object]) -> None:
        execute()
        for waiter in self._waiters:
            waiter.hear(arrival)

    def _is_behind(self, arrival: Arrival) -> bool:
        return self._shard is not None and self._shard.is_behind(arrival.shard.node)

    def _inject(self, point: Point, arrival: Arrival, execute: Callable[[], object]) -> None:
        """Cause the fault at the request that the point names."""
        shard, fault = arrival.shard, point.fault
        if fault is Fault.STALE_READ:
            if self._shard is not None and self._is_behind(arrival):
                asyncio.get_running_loop().call_soon(self._shard.release_replication)
            execute()
        elif fault is Fault.LOST_REQUEST or (fault is Fault.LOST_REPLY and not arrival.may_reply_later):
            self._shard, faults = shard, NodeFaults(shard.node.server)
            (faults.close if fault is Fault.LOST_REQUEST else faults.cut)(times=1)
            execute()
        else:
            self._strike = ActiveFault(
                arrival, self._traffic, self._outage_s, scans_repeat=not self._is_follow_up
            )
            self._before(arrival, execute, shard, self._strike.cause(fault, point.when))

    def _before(
        self, arrival: Arrival, execute: Callable[[], object], shard: Shard, work: Coroutine[Any, Any, None]
    ) -> None:
        """Hold this request and all others until the coroutine `work` has finished changing `shard`."""
        self._shard, self._prepared = shard, (arrival.argv, execute)
        self._traffic.stop()
        self._traffic.hold(arrival.session, arrival.argv)
        self.loop = asyncio.get_running_loop()
        self._task = self.loop.create_task(self._then_resume(work))

    async def _then_resume(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except NotReachedError as error:
            self.run.hit, self.run.obstacle, self.run.is_void = None, str(error), True
        except _OBSTACLES as error:
            if not (self._strike and self._strike.has_happened):
                self.run.hit, self.run.is_void = None, not isinstance(error, MissingError)
                self.run.obstacle = (
                    f"{OUR_FAILURE} ({type(error).__name__}: {error})"
                    if self.run.is_void
                    else f"the servers could not take the fault ({error})"
                )
        except Exception:
            with self.noting_own_errors():
                raise
        finally:
            self._traffic.suspended = None
            self._traffic.resume()

    async def _fall_behind(self, shard: Shard) -> None:
        await shard.catch_up()
        shard.hold_replication()

    def cut_short(self, *, only_passing: bool = False) -> None:
        """Let a fault that lasts end now; with `only_passing`, not one for good. Any thread may call this."""
        if self._strike is not None and self.loop is not None and not self.loop.is_closed():
            self.loop.call_soon_threadsafe(self._strike.hurry if only_passing else self._strike.end)

    def pauses_for(self, seconds: float) -> Iterator[float]:
        """Yield the real pauses that stand for a client's backoff. Any thread may call this."""
        strike, task = self._strike, self._task
        if self.run.hit is None:
            yield seconds
        while seconds > 0 and strike and task and not (task.done() or strike.lasts_for_good):
            seconds -= strike.fast_forward(seconds) + _PAUSE_S
            yield _PAUSE_S

    async def subside(self) -> None:
        """Stop recording, and wait until a passing fault is over. One for good, such as `dead`, stays.

        Await this in the servers' loop, after `cut_short(only_passing=True)`.
        """
        self._close_ledger()
        strike, task = self._strike, self._task
        if strike is not None and task is not None:
            await until(lambda: task.done() or strike.lasts_for_good, math.inf, "")
        await until(lambda: not self._awaits_listeners(), math.inf, "")
        # These are copies, because a second call of the test may start new listeners.
        self.run.waiters = [Waiter(each.request, set(each.missing)) for each in self._waiters]
        await self._catch_up()

    async def end(self) -> None:
        """End the fault and wait until it is undone. Resume replication, and finish an open migration.

        Await this in `loop`, after the test has ended.
        """
        self.cut_short()
        if self._task is not None:
            await self._task
        await self._catch_up()

    async def _catch_up(self) -> None:
        if self._shard is not None:
            self._shard.release_replication()
            with self.noting_own_errors(), contextlib.suppress(*_OBSTACLES):
                if self._strike is not None and self._strike.migration is not None:
                    migration, self._strike.migration = self._strike.migration, None
                    await self._shard.finish_migration(migration)

    def _close_ledger(self) -> None:
        ledger, self._ledger = self._ledger, None
        if ledger is not None:
            ledger.close()
            for timeline, listener in self._watched.items():
                if listener in timeline.listeners:  # `run` removes all of them when it stops the nodes.
                    timeline.listeners.remove(listener)
            self._connections = {sent.connection for sent in self.run.requests}

    def result(self) -> Run:
        """Return `run`, with the servers' events as its story. Call this after the test has ended."""
        self._close_ledger()
        if self._shard is not None:
            events = self._strike and self._strike.events
            self.run.story = short_story(events or list(self._shard.deployment.place.timeline.events))
        self.run.waiters = self.run.waiters or self._waiters
        self.run.has_lost_waiter = any(each.missing for each in self._waiters)
        if self._strike is not None:
            self.run.when, self.run.was_only_slow = self._strike.when, self._strike.was_only_slow
        return self.run
