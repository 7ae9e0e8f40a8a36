"""Stops a test at one of its calls, and looks for a race between that call and a second one."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import partial
from types import FrameType
from typing import Any, Final

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.inject.invocations import invocation_of, rewinder_of
from pyredis_cluster.finders.judge.races import NOT_SERIAL, NotSerialError, find_race
from pyredis_cluster.finders.plan.sampling import Point
from pyredis_cluster.finders.record.client_hooks import GATE
from pyredis_cluster.finders.record.failures import Run
from pyredis_cluster.finders.record.runs import Call
from pyredis_cluster.finders.record.tracer import Tracer
from pyredis_cluster.finders.report.interleavings import report_of
from pyredis_cluster.testing.finding.interleavings import stage_for

_PATIENCE_S: Final = 1.5


class PairTracer(Tracer):
    """Waits for the calls that `point` names in the `normal` run. The result is in `run`.

    A blocking pair runs within the trace function. That cannot await, so for an asynchronous pair this is the
    `Gate` of the test's own call. Afterwards the test goes on with its earlier data.
    """

    def __init__(self, point: Point, normal: Run, *, keeps_stack: bool) -> None:
        super().__init__()
        calls = {sent.moment: sent.call for sent in normal.requests if sent.call is not None}
        self._pair = [calls[point.at], calls[point.since or point.at]]
        self._invocations: dict[Call, partial[Any]] = {}
        self._rewind: Callable[[], None] | None = None
        self._keeps_stack = keeps_stack
        self.run = Run(point, passwords=normal.passwords)
        self.stopped: BaseException | None = None
        """With `keeps_stack`, an exception from where the paused call was about to go on."""

    def watch(self, call: Call, frame: FrameType) -> Any:
        for wanted in self._pair:
            if (wanted.place, wanted.occurrence) == (call.place, call.occurrence):
                self._invocations[wanted] = invocation_of(frame)
        if not all(each in self._invocations for each in self._pair):
            return super().watch(call, frame)
        self.is_on, self._rewind = False, rewinder_of(self._invocations.values())
        if frame.f_code.co_flags & inspect.CO_COROUTINE:
            GATE.set(self)
        else:
            at_once(self._search(is_async=False))
        return None

    def wait(self, payload: bytes, caller: Caller) -> None:
        """Give up: other tasks cannot run while a coroutine waits for a blocking client."""
        GATE.set(None)
        self.run.obstacle = "a coroutine uses a blocking client"

    async def wait_in_task(self, payload: bytes, caller: Caller) -> None:
        """Search before the first request of the test's own call."""
        GATE.set(None)
        await self._search(is_async=True)

    async def _search(self, *, is_async: bool) -> None:
        rewind, self._rewind = self._rewind, None
        if rewind is None:
            return
        calls, run = [self._invocations[each] for each in self._pair], self.run
        resume, run.obstacle = rewinder_of(calls), NOT_SERIAL  # unless the search gets to its end
        patience_s = _PATIENCE_S + max(each.ended_s - each.began_s for each in self._pair)
        try:
            with stage_for(calls, is_async, patience_s, rewind) as stage:
                if race := await find_race(stage, [each.error is not None for each in self._pair]):
                    run.race = report_of(
                        race, [each.func.__qualname__.rpartition("<locals>.")[2] for each in calls]
                    )
                    if self._keeps_stack:
                        plan = [turn.actor for turn in race.play.turns]
                        self.stopped = (
                            (await stage.play(plan, stop_at=race.resumed)).actors[race.paused].error
                        )
            run.hit, run.obstacle = self._pair[0].requests[0], ""
        except NotSerialError as error:
            run.obstacle = str(error)
        except Exception as error:
            run.own_error = error
        finally:
            resume()
