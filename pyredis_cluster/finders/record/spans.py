"""Assembles the calls of a run from the frames that the tracer has watched."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from pyredis_cluster.finders.project import Place, Role
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.handlers import handlers_of
from pyredis_cluster.finders.record.runs import Break, Call, Sent

_AT_ONCE_S: Final = 0.1


@dataclass(eq=False, slots=True)
class Span:
    """The life of a frame with which a `Role`, a view, a thread or a task begins."""

    facts: dict[str, Any]
    """The fields of its `Call` that are known so far."""
    role: Role
    place: Place
    is_users: bool
    runner: object
    """Its thread and task."""
    parent: Span | None
    """The span that has called it, or has started its thread or task."""
    during: Span | None
    """The test's call that was running when it began. That may have caused it through a socket or a queue."""
    ended: float = math.inf
    ended_s: float = math.inf

    @property
    def is_root(self) -> bool:
        """Whether a thread or task begins with it."""
        return self.parent is None or self.parent.runner != self.runner

    @property
    def is_from_test(self) -> bool:
        """Whether the test, or a function beside it, has called into the application here."""
        return self.parent is not None and self.parent.role < self.role < Role.CLIENT

    def operation(self) -> Span:
        """This span, or the operation of a client that has waited for this task of its own."""
        parent = self.parent
        is_own_task = parent and self.is_root and parent.role is self.role is Role.CLIENT
        return parent.operation() if parent and is_own_task and self.ended <= parent.ended else self

    def call(self) -> Span:
        """The span of the call to which this one belongs. What outlives a call is no part of it."""
        parent, during = self.parent, self.during
        if self.is_from_test or (parent is not None and parent.role is Role.TEST):
            return self
        is_within = parent is not None and (not self.is_root or self.ended <= parent.ended)
        outer = parent.call() if parent is not None and (is_within or self.role is Role.CLIENT) else self
        if is_within and (outer.is_from_test or (self.role is Role.CLIENT and not self.is_root)):
            return outer
        return during if during is not None and self.ended < during.ended else outer


def assemble(
    senders: Mapping[Sent, Span], errors: Sequence[tuple[Span, BaseException]]
) -> tuple[tuple[Call, ...], tuple[Break, ...]]:
    """The calls that have sent these requests or met these exceptions, and their connection errors."""
    requests: dict[Span, list[Sent]] = defaultdict(list)
    operations: dict[Span, dict[Span, None]] = defaultdict(dict)
    broken = [
        (span, error) for span, error in errors if span.role is Role.CLIENT and span.operation() is span
    ]
    for sent, span in senders.items():
        operation, call = span.operation(), span.call()
        operations[call][operation] = None
        for each in {operation, call}:
            requests[each].append(sent)
    for span, _ in broken:
        operations[span.call()][span] = None
    view_errors = {span.call(): span.facts["error"] for span, _ in errors if span.role is not Role.CLIENT}

    def record(span: Span) -> Call:
        is_detached = span.is_root and span.parent is not None and span.parent.role >= span.role
        known = {"role": span.role, "place": span.place, "is_root": span.is_root, "ended": span.ended}
        return Call(tuple(requests[span]), is_detached=is_detached, **span.facts | known)

    calls = {}
    for span, inner in operations.items():
        own = tuple(record(each) for each in inner if each is not span)
        blocks_loop = any(each.blocks_loop for each in own)
        calls[span] = replace(
            record(span), operations=own, view_error=view_errors.get(span), blocks_loop=blocks_loop
        )
    breaks = [
        Break(calls[span.call()], Failure.of(error), *handlers_of(error, span.call().role), _is_fatal(span))
        for span, error in broken
    ]
    return tuple(calls.values()), tuple(breaks)


def _is_fatal(operation: Span) -> bool:
    call = operation.call()
    has_raised = "error" in call.facts and call.facts["error"].is_of_connection
    return operation.is_root or (
        call.is_root and (has_raised or call.ended_s < operation.ended_s + _AT_ONCE_S)
    )
