"""Passes each request of one run to the recording, the listeners and the fault."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import Locate, is_application
from pyredis_cluster.finders.faults import OUTAGE_S, Trait, When
from pyredis_cluster.finders.inject.active_fault import FaultSettings
from pyredis_cluster.finders.inject.fault_driver import OBSTACLES, FaultDriver, PendingRequest
from pyredis_cluster.finders.inject.kinds import DECLARATIONS, possible_faults
from pyredis_cluster.finders.inject.listeners import Listeners
from pyredis_cluster.finders.inject.own_errors import OwnErrors
from pyredis_cluster.finders.inject.shard import find_shard
from pyredis_cluster.finders.inject.traffic import Traffic
from pyredis_cluster.finders.inject.waiters import Waiter
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.arrival import IncomingRequest
from pyredis_cluster.finders.record.caller_finder import CallerFinder
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.recording import Recording
from pyredis_cluster.finders.record.runs import Run, SecondCall, SentRequest

if TYPE_CHECKING:
    from pyredis_cluster.deployment.shapes.single import Deployment
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.finders.inject.declaration import FaultKind
    from pyredis_cluster.finders.record.tracer import Tracer


class Injector:
    """An `Interceptor` that records each request of a run, and injects the fault at `point`.

    With `point` None, it only records the requests. Use one injector for each run.
    """

    def __init__(
        self,
        point: Point | None,
        deployments: Callable[[], Iterable[Deployment[Any]]],
        stopped: Callable[[asyncio.Event], object] = lambda resumed: None,
        *,
        outage_s: float = OUTAGE_S,
        finds_callers: bool = False,
        locate: Locate | None = None,
        is_detailed: bool = False,
        is_follow_up: bool = False,
    ) -> None:
        """Create an injector.

        `deployments` returns the deployments that the test currently uses. `stopped` is called when a fault
        makes the servers unusable for a while, with an event that is set when they are back. With
        `finds_callers`, the call site of each request is recorded, using `locate` if the application runs in
        another process. `is_detailed` also records replies and key contents. For `is_follow_up`, see
        `FollowUp`.
        """
        self.point = point
        self.timeout: Failure | None = None
        """Set when the time limit ends the run."""
        self._deployments = deployments
        self._recording = Recording(
            CallerFinder(locate, finds_callers=finds_callers), is_detailed=is_detailed
        )
        self._listeners = Listeners(is_search=is_detailed, is_follow_up=is_follow_up)
        self._traffic = Traffic(stopped)
        self._own_errors = OwnErrors(point)
        settings = FaultSettings(outage_s, is_follow_up)
        self._driver = FaultDriver(self._traffic, self._listeners, self._own_errors, settings)
        self._fault: FaultKind | None = None
        if point is not None:
            self._fault = DECLARATIONS[point.fault](point, self._driver)
        self._later_connections: set[object] = set()
        """The connections that were used after the test had ended."""
        self._final: Run | None = None

    @property
    def tracer(self) -> Tracer | None:
        """The tracer whose calls become a part of the record, if one is set."""
        return self._recording.tracer

    @tracer.setter
    def tracer(self, tracer: Tracer | None) -> None:
        self._recording.tracer = tracer

    @property
    def deployment(self) -> Deployment[Any] | None:
        """The deployment that has got the fault."""
        shard = self._driver.shard
        return shard.deployment if shard is not None else None

    @property
    def loop(self) -> asyncio.AbstractEventLoop | None:
        """The event loop of the task that causes the fault; None while there is no such task."""
        return self._driver.loop

    @property
    def own_error(self) -> Exception | None:
        """The exception with which our own code has failed during the fault."""
        return self._own_errors.first

    def record_own_errors(self) -> contextlib.AbstractContextManager[None]:
        """Return a context manager that records an exception as our bug, and not the test's."""
        return self._own_errors.record()

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Note the keys of a script's command. No fault can come between those commands."""
        if is_application(caller):
            self._recording.recorder.note_keys(routed_keys(caller, entry, argv))

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Record a request of the application, and execute it, with the fault if the point names it."""
        with self._own_errors.record():
            held = self._driver.take_held(argv)
            if held is not None:  # It was recorded when it first arrived.
                held.execute()
            elif is_application(session):
                self._intercept_application(session, argv, proceed)
            else:
                proceed(session, argv)

    def _intercept_application(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Handle a request of the application: delay it if necessary, or else record and run it.

        It is delayed while the fault is being injected, or while a disconnected subscriber or consumer gets
        time to reconnect.
        """
        if self._traffic.hold_if_stopped(session, argv):
            return
        arrival = IncomingRequest.from_request(session, argv, proceed)
        if arrival is not None:
            self._listeners.before_request(arrival)
            if self._listeners.must_postpone(arrival):
                self._traffic.postpone(session, argv)
                return
        self._recording.passwords.read_request(argv)
        if self._driver.active is not None:
            self._driver.active.note_request(session, arrival)
        if arrival is None:  # A handshake or a topology query is not recorded.
            proceed(session, argv)
        elif self._recording.has_ended:
            self._later_connections.add(arrival.connection)
            arrival.run()
            self._listeners.after_request(arrival)
        else:
            self._record_and_run(arrival)

    def _record_and_run(self, arrival: IncomingRequest) -> None:
        """Record a request, and run it. If it is the request that `point` names, inject the fault."""
        shard = find_shard(arrival.session, self._deployments())
        sent = self._recording.recorder.add(arrival, possible_faults(arrival, shard))
        is_hit = self.point is not None and sent.is_at(self.point)
        self._recording.note_context(arrival, sent, is_hit=is_hit)
        if self._fault is None:
            self._recording.own_faults.watch(shard.deployment)
            self._execute(arrival, sent)
            return
        request = PendingRequest(arrival, sent, shard, execute=partial(self._execute, arrival, sent))
        if not is_hit:
            is_held = self._fault.intercept_other(request)
            if not is_held:
                request.execute()
                self._listeners.after_request(arrival)
        elif self._fault.is_prepared_for(request):
            self._note_hit(self._fault.point, request)
            self._fault.inject(request)
        else:
            request.execute()

    def _execute(self, arrival: IncomingRequest, sent: SentRequest) -> None:
        self._recording.execute(arrival, sent, faulted_request=self._driver.injection.faulted_request)

    def _note_hit(self, point: Point, request: PendingRequest) -> None:
        """Note in the record and in the timeline that this request gets the fault."""
        arrival = request.arrival
        self._recording.before_fault()
        self._driver.note(faulted_request=request.sent)
        fault_name = point.fault.name.lower()
        if point.when is not When.BEFORE:
            fault_name += " afterwards"
        text = request_text(*arrival.requests)
        request.shard.note("request_hit", number=request.sent.number, fault=fault_name, request=text)
        # In a search, a client whose SUBSCRIBE is lost with its connection counts as a listener, too.
        is_lost = point.when is When.BEFORE and point.fault.has(Trait.CUTS)
        if self._recording.recorder.is_detailed and arrival.channels and is_lost:
            self._listeners.add([Waiter(arrival.argv, set(arrival.channels))])

    def end_early(self, *, only_temporary: bool = False) -> None:
        """End the fault now. With `only_temporary`, keep a permanent one. Any thread may call this."""
        self._driver.end_early(only_temporary=only_temporary)

    def injection_time_s(self) -> float:
        """Return how long the test has waited for the fault to be injected. Any thread may call this."""
        return self._traffic.stopped_s()

    def time_out(self, text: str) -> None:
        """Fail the run because it takes too long, and end its fault. Any thread may call this."""
        self.timeout = Failure(Verdict.NO_END, text)
        if self.tracer is not None:
            self.tracer.notes_errors = False  # The end of the fault may close a silent connection.
        # The test may swallow its exception, and go on to wait for a thread that hangs in the fault.
        self.end_early()

    def backoff_pauses(self, seconds: float) -> Iterator[float]:
        """Yield the real pauses that replace a client's backoff. Any thread may call this."""
        return self._driver.backoff_pauses(seconds)

    async def wait_until_recovered(self) -> None:
        """Wait until a temporary fault is over. A permanent one, such as `dead`, stays.

        Await this in the servers' loop, after `end_early(only_temporary=True)`.
        """
        await self._driver.wait_until_over()
        await self._listeners.settle()
        await self._clean_up()

    async def end(self) -> None:
        """End the fault and wait until it is undone. Await this in `loop`, after the test has ended."""
        await self._driver.end()
        await self._clean_up()

    async def _clean_up(self) -> None:
        """Resume replication, and undo what the fault has left, such as an open migration."""
        if self._fault is None or self._driver.shard is None:
            return
        self._driver.shard.release_replication()
        with self._own_errors.record(), contextlib.suppress(*OBSTACLES):
            await self._fault.clean_up()

    def record(self) -> Run:
        """Return the record of the run.

        Call this after the test has ended: later requests are not recorded.
        """
        if self._final is not None:
            return self._final
        run = self._recording.finish()
        injection = self._driver.record()._replace(point=self.point, expired=self._recording.expiries.expired)
        if self.point is not None and injection.faulted_request is not None:
            # The driver has the request as it arrived, without its caller and its effect.
            injection = injection._replace(faulted_request=run.request_at(self.point))
        return replace(run, injection=injection, failure=self.timeout)

    def close(self) -> None:
        """Freeze the record, so that later changes to the servers do not affect it."""
        self._final = self.record()

    def second_call(self, failure: Failure | None) -> SecondCall:
        """Return the outcome of calling the test again after the fault, to see whether its clients recover.

        `failure` is how that second call failed, or None if it passed.
        """
        first_run = self._recording.finish()
        return SecondCall(
            failure,
            has_lost_listener=self._listeners.is_any_absent,
            keeps_connections=any(sent.connection in self._later_connections for sent in first_run.requests),
        )
