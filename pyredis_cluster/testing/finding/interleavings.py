"""`try_interleavings`: a regression test for a race condition."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.finders.inject.stage import Play, Stage
from pyredis_cluster.finders.plan.interleavings import Exploration
from pyredis_cluster.finders.points import NotReachedError
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.gates import gated
from pyredis_cluster.finders.report.interleavings import columns_of, outcomes_of
from pyredis_cluster.printable import printable
from pyredis_cluster.testing.finding.saved_data import saved_data
from pyredis_cluster.testing.servers.interception import EVERYWHERE

Errors = type[Exception] | tuple[type[Exception], ...]


def try_interleavings(
    *calls: Callable[[], object],
    check: Callable[[list[Any]], object],
    interruptions: int = 2,
    allow_errors: Errors = (),
    timeout_s: float = 5,
) -> str:
    """Run two or more calls concurrently, once for each order of their Redis requests.

    Every order starts from the current data of the servers, which is also restored at the end. State outside
    Redis is not restored. The first call runs in this thread, and each other in a thread of its own. They
    must use redis-py or valkey-py. A pipeline counts as one request.

    After each order, `check` gets the list of the calls' results. It fails by raising, or by returning
    a false value other than None.
    An exception of a call is a failure, too, unless it is one of `allow_errors`: then it is the result. So is
    a wait of `timeout_s` in which no call makes progress.

    All orders are tried in which a call is interrupted at most `interruptions` times in total. Returns a line
    that says how many those were. Raises AssertionError with the shortest failing order, and ValueError for
    a wrong argument.
    """
    __tracebackhide__ = True
    return at_once(_explore(calls, _Claim(check, allow_errors), interruptions, timeout_s, is_async=False))


async def async_try_interleavings(
    *calls: Callable[[], Awaitable[object]],
    check: Callable[[list[Any]], object],
    interruptions: int = 2,
    allow_errors: Errors = (),
    timeout_s: float = 5,
) -> str:
    """Like `try_interleavings`, for functions that return awaitables. `check` may be asynchronous, too."""
    __tracebackhide__ = True
    return await _explore(calls, _Claim(check, allow_errors), interruptions, timeout_s, is_async=True)


class _Claim(NamedTuple):
    check: Callable[[list[Any]], object]
    allowed: Errors

    async def error_of(self, play: Play, *, is_async: bool) -> BaseException | None:
        """Why a play is bad; None if it is not. Raises ValueError."""
        if play.is_stuck:
            return TimeoutError("the calls wait without making progress")
        results = [actor.error or actor.value for actor in play.actors]
        if not is_async and (started := list(filter(inspect.iscoroutine, results))):
            for coroutine in started:
                coroutine.close()
            raise ValueError("the calls are asynchronous: use async_try_interleavings")
        errors = [
            each.error for each in play.actors if each.error and not isinstance(each.error, self.allowed)
        ]
        if errors:
            return errors[0]
        if not any(turn.caller and turn.requests for turn in play.schedule.turns):
            raise ValueError(
                "the calls sent no request with redis-py or valkey-py to a server of this process"
            )
        try:
            verdict = self.check(results)
            verdict = await verdict if inspect.isawaitable(verdict) else verdict
        except Exception as error:
            return error
        return None if verdict is None or verdict else AssertionError(f"the check returned {verdict!r}")


def _accepts(function: Any, *arguments: object) -> bool:
    try:
        inspect.signature(function).bind(*arguments)
    except (TypeError, ValueError) as error:
        return isinstance(error, ValueError)  # Some built-in functions have no signature.
    return True


async def _explore(
    calls: Sequence[Callable[[], Any]], claim: _Claim, bound: int, timeout_s: float, *, is_async: bool
) -> str:
    __tracebackhide__ = True
    if len(calls) < 2 or not all(map(_accepts, calls)):
        raise ValueError("pass two or more functions without arguments, such as `lambda: buy(client)`")
    if not _accepts(claim.check, []):
        raise ValueError("check must be a function with one parameter, the list of results")
    if bound < 0 or timeout_s <= 0:
        raise ValueError("interruptions must be at least 0, and timeout_s above 0")
    exploration, count = Exploration(bound), 0
    bad: list[tuple[int, Play, BaseException]] = []
    stage = Stage(calls, timeout_s, is_async=is_async)
    with saved_data() as stage.reset, gated(stage), EVERYWHERE.by(stage):
        try:
            for plan in exploration:
                if bad and (bad[0][0] < exploration.interruptions or bad[-1][1].is_stuck):
                    break
                async with stage.played(plan) as play:
                    if error := await claim.error_of(play, is_async=is_async):
                        bad.append((exploration.interruptions, play, error))
                exploration.add(plan, [(turn.actor, turn.ready) for turn in play.schedule.turns])
                count += 1
        except NotReachedError as refusal:
            raise ValueError(
                f"these functions cannot overlap, because {refusal}. {refusal.obstacle.advice}"
            ) from None
        finally:
            stage.reset()
    if not bad:
        return f"{counted(count, 'order')} passed, with up to {counted(bound, 'interruption')}"
    needed, play, error = min(bad, key=lambda each: len(each[1].schedule.turns))
    order, names = range(len(calls)), [getattr(getattr(x, "func", x), "__name__", "call") for x in calls]
    lines = [
        f"this order fails, with {counted(needed, 'interruption')}:",
        *columns_of(play.run, order, names, play.run.requests),
        "",
    ]
    changed = [key for key, state in play.run.whole.after.items() if state != play.run.whole.before[key]]
    lines += [*outcomes_of([play.run], order, changed), Failure.of(error).text]
    raise AssertionError(printable("\n".join(lines))) from error
