"""Records the application's requests during one run of a test, and begins the fault of that run."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Callable, Coroutine, Iterable, Iterator
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import Locate, caller_among, is_application
from pyredis_cluster.finders.faults import OUTAGE_S, Fault, Trait, When
from pyredis_cluster.finders.inject.active_fault import ActiveFault
from pyredis_cluster.finders.inject.shard import Shard
from pyredis_cluster.finders.inject.traffic import Traffic
from pyredis_cluster.finders.inject.waiters import Waiter
from pyredis_cluster.finders.points import WAITS_FOR_REPLICA, NotReachedError, Obstacle, Point
from pyredis_cluster.finders.record.arrival import Arrival
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.recorder import Recorder
from pyredis_cluster.finders.record.runs import Injection, Listener, Run, SecondCall, Sent
from pyredis_cluster.finders.record.secrets import passwords_in, passwords_of
from pyredis_cluster.finders.senders import senders_of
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
    from pyredis_cluster.finders.record.tracer import Tracer
    from pyredis_cluster.keyspace.database import Database

_MOST_LOCATED: Final = 5000
"""The later requests of a run are known only by their shape, because finding a caller takes long."""
_OBSTACLES: Final = (TimeoutError, MissingError, StateError, StartError, CommandError, hiredis.ReplyError)
"""The errors of a fault that does not come about. Only MissingError is known to be caused by the test."""
_OF_FAULTS: Final = (
    *("killed", "stopped", "paused", "started", "fault_began"),
    *("became_primary", "endpoint_moved", "slot_migrating", "slots_gained", "+switch-master"),
)
"""The kinds of events, and a channel of sentinels, that show a fault or a change of the topology."""
_RECONNECT_S: Final = 4.0
"""The time that listeners get in a follow-up run. It is below the usual timeouts of clients."""
_PAUSE_S: Final = 0.002


class Injector:
    """Sees each request before a server executes it (an `Interceptor`), and injects the fault at `point`.

    With `point` None, it only records the requests. Use one injector for each run.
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
        is_detailed: bool = False,
        is_follow_up: bool = False,
    ) -> None:
        """`deployments` returns the deployments that the test uses at the moment.

        Some faults, such as a failover, take time, and the servers are of no use meanwhile. `stopped` is
        called when that begins, with an event that is set when it ends. With `finds_lines`, each request gets
        its caller, from `locate` if that is in another process. See `Recorder` and `Trial` for the rest.
        """
        self.point = point
        self.tracer: Tracer | None = None
        self.timeout: Failure | None = None
        """Set when the time limit ends the run."""
        self.own_error: Exception | None = None
        """The exception with which our own code has failed during the fault."""
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop of the task that causes the fault; None while there is no such task."""
        self._deployments = deployments
        self._outage_s = outage_s
        self._finds_lines, self._locate = finds_lines, locate
        self._is_follow_up = is_follow_up
        self._listeners_due_s: float | None = None
        self._recorder, self._began_s = Recorder(is_detailed=is_detailed), real_time.monotonic()
        self._injection = Injection(point)
        self._passwords: set[bytes] = set()
        self._has_own_faults = self._has_ended = False
        self._later_connections: set[object] = set()
        """The connections that were used after the test had ended."""
        self._final: Run | None = None
        self._listeners: tuple[Listener, ...] | None = None
        self._homes: dict[bytes, Database] = {}
        """The database in which each key was last used."""
        self._due_ms: dict[bytes, int] = {}
        """The expiry times at the moment of the fault, until the next request runs."""
        self._watched: dict[Timeline, Callable[[Event], None]] = {}
        self._traffic = Traffic(stopped)
        self._shard: Shard | None = None
        self._subscribers: list[Waiter] = []
        """In a search, the client whose SUBSCRIBE is lost with its connection."""
        self._active: ActiveFault | None = None
        self._task: asyncio.Task[None] | None = None
        self._prepared: tuple[Request, Callable[[], object]] | None = None
        """The request that was held for the fault, and the function that runs it when it comes again."""

    @property
    def deployment(self) -> Deployment[Any] | None:
        """The deployment that has got the fault."""
        return self._shard.deployment if self._shard is not None else None

    @property
    def _waiters(self) -> list[Waiter]:
        return self._subscribers + (self._active.waiters if self._active is not None else [])

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Note the keys of a script's command. No fault can come between those commands."""
        if is_application(caller):
            self._recorder.note_keys(routed_keys(caller, entry, argv))

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Record a request of the application, and execute it, with the fault if the point names it."""
        with self.noting_own_errors():
            self._intercept(session, argv, proceed)

    @contextlib.contextmanager
    def noting_own_errors(self) -> Iterator[None]:
        """A context whose exception becomes `own_error`, so that it is not blamed on the test."""
        try:
            yield
        except Exception as error:
            if self.own_error is None:
                error.add_note(f"This is a bug in pyredis-cluster, at the injection point {self.point}.")
                self.own_error = error
            raise

    def _intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        if self._prepared is not None and argv is self._prepared[0]:
            (_, execute), self._prepared = self._prepared, None
            execute()
            return
        if is_application(session):
            if self._traffic.holds(session, argv):
                return
            if arrival := Arrival.of(session, argv, proceed):
                for waiter in self._waiters:
                    waiter.check_before(arrival)
                if self._awaits_listeners(arrival) or self._has_undecided_listener(arrival):
                    self._traffic.postpone(session, argv)
                    return
            self._passwords.update(passwords_of(argv))
            if self._active is not None:
                self._active.hear(session, arrival)
            if arrival is not None:
                if self._has_ended:
                    self._later_connections.add(arrival.connection)
                    self._run_plainly(arrival, arrival.run)
                else:
                    self._at_request(arrival, self._shard_of(session))
                return
        proceed(session, argv)

    def _awaits_listeners(self, arrival: Arrival | None = None) -> bool:
        """In a follow-up run, whether there is time left for an absent listener; for one of this request."""
        waiters = self._waiters if self._is_follow_up else ()
        if not any(each.missing and (arrival is None or each.is_fed_by(arrival)) for each in waiters):
            return False
        self._listeners_due_s = self._listeners_due_s or real_time.monotonic() + _RECONNECT_S
        return real_time.monotonic() < self._listeners_due_s

    def _has_undecided_listener(self, arrival: Arrival) -> bool:
        """In a search, whether the verdict would depend on which of two threads is faster."""
        return self._recorder.is_detailed and any(each.is_undecided_at(arrival) for each in self._waiters)

    def _shard_of(self, session: Session) -> Shard:
        return next(
            Shard(deployment, node)
            for deployment in self._deployments()
            for node in deployment.nodes
            if node.is_up and node.server.state is session.server
        )

    def _at_request(self, arrival: Arrival, shard: Shard) -> None:
        """Execute a request, after any step of the fault that is due at it."""
        sent = self._recorder.add(arrival, shard.possible_faults(arrival))
        point, active, execute = self.point, self._active, partial(self._execute, arrival, sent)
        is_hit = point is not None and sent.is_at(point)
        # A client does not wait for the reply to SUBSCRIBE, so its line would vary.
        if is_hit or (self._finds_lines and sent.number <= _MOST_LOCATED and not arrival.channels):
            self._find_caller(arrival, sent)
        if sent.number == 1 or is_hit:
            self._passwords.update(passwords_in(arrival.session.server.config))
        self._homes.update(dict.fromkeys(sent.keys, arrival.session.call.db))
        if point is None:
            self._watch(shard.deployment)
            execute()
        elif is_hit:
            if point.since is None or self._is_behind(shard):
                self._note_hit(point, arrival, shard, sent)
            self._inject(point, arrival, shard, execute)
        elif sent.moment == point.since:
            self._before(arrival, execute, shard, self._fall_behind(shard))
        elif self._shard and active and active.migration and active.ends_migration(arrival, shard.node):
            migration, active.migration = active.migration, None
            self._before(arrival, execute, self._shard, self._shard.finish_migration(migration))
        else:
            if self._shard is not None and point.since and sent.command in ("wait", "waitaof"):
                self._shard.release_replication()  # The replica is only late, so the wait for it ends.
                self._note(obstacle=WAITS_FOR_REPLICA)
            self._run_plainly(arrival, execute)

    def _find_caller(self, arrival: Arrival, sent: Sent) -> None:
        previous, tracer = self._recorder.requests[max(sent.number - 2, 0)], self.tracer
        if arrival.is_queued and previous.connection == sent.connection and previous.caller.source:
            caller = previous.caller
            if tracer is not None and previous.number in tracer.senders:
                tracer.senders[sent.number] = tracer.senders[previous.number]
        elif self._locate is not None:
            caller = self._locate(arrival.session.address)
        else:
            caller = caller_among(stacks := senders_of(arrival.session.address))
            if tracer is not None:
                tracer.note_sender(sent.number, stacks)
        self._recorder.update(sent.number, caller=caller)

    def _note(self, **fields: Any) -> None:
        self._injection = self._injection._replace(**fields)

    def _note_hit(self, point: Point, arrival: Arrival, shard: Shard, sent: Sent) -> None:
        self._recorder.finish()
        self._note(hit=sent)
        self._note_expiry_times(self._homes)
        fault = point.fault.name.lower() + (" afterwards" if point.when is not When.BEFORE else "")
        shard.note("request_hit", number=sent.number, fault=fault, request=request_text(*arrival.requests))
        is_lost = point.when is When.BEFORE and point.fault.has(Trait.CUTS)
        if self._recorder.is_detailed and arrival.channels and is_lost:
            self._subscribers.append(Waiter(arrival.argv, set(arrival.channels)))

    def _note_expiry_times(self, keys: Iterable[bytes]) -> None:
        for key in keys:
            if key in (db := self._homes[key]).expires and db.peek_only(key) is not None:
                self._due_ms.setdefault(key, db.expires[key])

    def _execute(self, arrival: Arrival, sent: Sent) -> None:
        hit, now_ms = self._injection.hit, arrival.session.server.keyspace.now_ms
        if self._due_ms and sent is not hit:
            self._note(expired=frozenset(key for key, due_ms in self._due_ms.items() if due_ms < now_ms))
            self._due_ms = {}
        self._recorder.execute(arrival, sent.number, is_exact=hit is not None and hit.digest == sent.digest)
        if sent is hit:  # The fault may come after it.
            self._note_expiry_times(sent.keys)

    def _watch(self, deployment: Deployment[Any]) -> None:
        timeline = deployment.place.timeline
        if timeline not in self._watched:
            self._has_own_faults |= any(NodeFaults(node.server).active for node in deployment.running)
            self._watched[timeline] = partial(self._note_event, deployment)
            timeline.listeners.append(self._watched[timeline])

    def _note_event(self, deployment: Deployment[Any], event: Event) -> None:
        if not deployment.has_ended:  # The end of a `with` block stops the nodes, too.
            self._has_own_faults |= event.fields.get("channel", event.kind) in _OF_FAULTS

    def _run_plainly(self, arrival: Arrival, execute: Callable[[], object]) -> None:
        execute()
        for waiter in self._waiters:
            waiter.hear(arrival)

    def _is_behind(self, shard: Shard) -> bool:
        return self._shard is not None and self._shard.is_behind(shard.node)

    def _inject(self, point: Point, arrival: Arrival, shard: Shard, execute: Callable[[], object]) -> None:
        """Cause the fault at the request that the point names."""
        fault = point.fault
        if fault is Fault.STALE_READ:
            if self._shard is not None and self._is_behind(shard):
                asyncio.get_running_loop().call_soon(self._shard.release_replication)
            execute()
        elif fault is Fault.LOST_REQUEST or (fault is Fault.LOST_REPLY and not arrival.may_reply_later):
            self._shard, faults = shard, NodeFaults(shard.node.server)
            (faults.close if fault is Fault.LOST_REQUEST else faults.cut)(times=1)
            execute()
        else:
            self._active = ActiveFault(
                arrival, shard, self._traffic, self._outage_s, scans_repeat=not self._is_follow_up
            )
            self._before(arrival, execute, shard, self._active.cause(fault, point.when))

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
            self._note(hit=None, obstacle=error.obstacle, is_void=True)
        except _OBSTACLES as error:
            if not (self._active and self._active.has_happened):
                obstacle = _obstacle_of(error)
                self._note(hit=None, obstacle=obstacle, is_void=obstacle.is_our_failure)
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
        if self._active is not None and self.loop is not None and not self.loop.is_closed():
            self.loop.call_soon_threadsafe(self._active.hurry if only_passing else self._active.end)

    def own_time_s(self) -> float:
        """For how long the test had to wait while the fault was brought about. Any thread may call this."""
        return self._traffic.stopped_s()

    def time_out(self, text: str) -> None:
        """Fail the run because it takes too long, and end its fault. Any thread may call this."""
        self.timeout = Failure(Verdict.NO_END, text)
        if self.tracer is not None:
            self.tracer.notes_errors = False  # The end of the fault may close a silent connection.
        # The test may swallow its exception, and go on to wait for a thread that hangs in the fault.
        self.cut_short()

    def pauses_for(self, seconds: float) -> Iterator[float]:
        """Yield the real pauses that stand for a client's backoff. Any thread may call this."""
        active, task = self._active, self._task
        if self._injection.hit is None:
            yield seconds
        while seconds > 0 and active and task and not (task.done() or active.lasts_for_good):
            seconds -= active.fast_forward(seconds) + _PAUSE_S
            yield _PAUSE_S

    async def subside(self) -> None:
        """Wait until a passing fault is over. One for good, such as `dead`, stays.

        Await this in the servers' loop, after `cut_short(only_passing=True)`.
        """
        active, task = self._active, self._task
        if active is not None and task is not None:
            await until(lambda: task.done() or active.lasts_for_good, math.inf, "")
        await until(lambda: not self._awaits_listeners(), math.inf, "")
        self._listeners = tuple(map(Waiter.record, self._waiters))  # A second call may start new ones.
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
                if self._active is not None and self._active.migration is not None:
                    migration, self._active.migration = self._active.migration, None
                    await self._shard.finish_migration(migration)

    @cached_property
    def _recording(self) -> Run:
        self._has_ended = True
        self._recorder.finish()
        for timeline, listener in self._watched.items():
            if listener in timeline.listeners:  # `run` removes all of them when it stops the nodes.
                timeline.listeners.remove(listener)
        requests = tuple(self._recorder.requests)
        return Run(
            requests,
            *self.tracer.calls(requests) if self.tracer else ((), ()),
            duration_s=real_time.monotonic() - self._began_s,
            passwords=frozenset(self._passwords),
            has_own_faults=self._has_own_faults,
        )

    def record(self) -> Run:
        """The record of the run. Call this after the test has ended: later requests are not recorded."""
        if self._final is not None:
            return self._final
        run, injection, active = self._recording, self._injection, self._active
        events = (active and active.events) or (self.deployment and self.deployment.place.timeline.events)
        injection = injection._replace(
            hit=injection.hit and self.point and run.request_at(self.point),
            events=tuple(events or ()),
            listeners=self._listeners or tuple(map(Waiter.record, self._waiters)),
        )
        if active is not None:
            injection = injection._replace(when=active.when, was_only_slow=active.was_only_slow)
        return replace(run, injection=injection, failure=self.timeout)

    def close(self) -> None:
        """Keep the record as it is now, whatever happens to the servers afterwards."""
        self._final = self.record()

    def second_call(self, failure: Failure | None) -> SecondCall:
        """The record of a call of the test that was made after `record`, and has ended with `failure`."""
        is_kept = any(sent.connection in self._later_connections for sent in self._recording.requests)
        return SecondCall(failure, any(each.missing for each in self._waiters), is_kept)


def _obstacle_of(error: Exception) -> Obstacle:
    if isinstance(error, MissingError):
        return Obstacle(f"the servers could not take the fault ({error})")
    reason = f"pyredis-cluster failed to cause the fault ({type(error).__name__}: {error})"
    return Obstacle(reason, is_our_failure=True)
