"""Assembles the calls of a run from the frames that the tracer has watched."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from pyredis_cluster.finders.project import Role, SourceLocation
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.handlers import find_handlers
from pyredis_cluster.finders.record.runs import Call, ConnectionFailure, SentRequest

_FATAL_WITHIN_S: Final = 0.1
"""A thread or task that stops within this time after a connection error has stopped because of it."""


@dataclass(eq=False, slots=True)
class Span:
    """The trace of one function call at which control passes between test, application and Redis client.

    The first function of a thread or task has a span, too. After the run, spans are combined into `Call`s.
    """

    facts: dict[str, Any]
    """The fields of its `Call` that are known so far."""
    role: Role
    location: SourceLocation
    is_project_code: bool
    runner: object
    """The ids of the thread and the task in which it runs."""
    parent: Span | None
    """The span that has called it, or has started its thread or task."""
    during: Span | None
    """The test's call that was running when this span began.

    That call may have caused the span indirectly, through a socket or a queue.
    """
    ended: float = math.inf
    """The value of `Tracer.ticks` at its end. `ended_s` is the time. Both are infinite while it runs."""
    ended_s: float = math.inf

    @property
    def is_root(self) -> bool:
        """Whether this is the outermost traced function of its thread or task."""
        return self.parent is None or self.parent.runner != self.runner

    @property
    def is_from_test(self) -> bool:
        """Whether test code has called into the application, or into a helper function, here."""
        return self.parent is not None and self.parent.role < self.role < Role.CLIENT

    @property
    def is_view(self) -> bool:
        """Whether installed code, such as a web framework, has called into the project here."""
        return self.is_project_code and self.parent is not None and not self.parent.is_project_code

    def operation(self) -> Span:
        """Return the span of the Redis client's method that this span is a part of.

        This is usually the span itself. For a task that the client has started and awaited internally, it is
        the method that has started the task.
        """
        parent = self.parent
        if parent is None or not self.is_root:
            return self
        is_task_of_client = self.role is Role.CLIENT and parent.role is Role.CLIENT
        if is_task_of_client and self.ended <= parent.ended:
            return parent.operation()
        return self

    def call(self) -> Span:
        """Return the span of the application call that this span is a part of.

        Background work that goes on after its call has returned counts as a call of its own.
        """
        parent = self.parent
        if parent is None:
            return self._surrounding_call(default=self)
        if self.is_from_test or parent.role is Role.TEST:
            return self
        outlives_parent = self.is_root and self.ended > parent.ended
        if outlives_parent:
            if self.role is Role.CLIENT:  # An operation that nobody has awaited still has a caller.
                return self._surrounding_call(default=parent.call())
            return self._surrounding_call(default=self)
        parents_call = parent.call()
        is_direct_operation = self.role is Role.CLIENT and not self.is_root
        if parents_call.is_from_test or is_direct_operation:
            return parents_call
        # The parent is background work, such as a server that handles a request of the test.
        return self._surrounding_call(default=parents_call)

    def _surrounding_call(self, default: Span) -> Span:
        """Return the test's call that was running during the whole of this span, or else `default`."""
        if self.during is not None and self.ended < self.during.ended:
            return self.during
        return default


def assemble_calls(
    senders: Mapping[SentRequest, Span], errors: Sequence[tuple[Span, BaseException]]
) -> tuple[tuple[Call, ...], tuple[ConnectionFailure, ...]]:
    """Build the calls and the connection errors of a run from its traced spans.

    `senders` maps each request to the span that has sent it. `errors` has the connection errors of the Redis
    client and the exceptions of views, each with the span that has raised it.
    """
    requests: dict[Span, list[SentRequest]] = defaultdict(list)
    operations: dict[Span, list[Span]] = defaultdict(list)
    for sent, span in senders.items():
        operation = span.operation()
        call = span.call()
        operations[call].append(operation)
        requests[call].append(sent)
        if operation is not call:
            requests[operation].append(sent)

    view_errors: dict[Span, Failure] = {}
    connection_errors = []
    for span, error in errors:
        if span.role is not Role.CLIENT:
            view_errors[span.call()] = span.facts["error"]
        elif span.operation() is span:  # The client may still handle an error in a task of its own.
            operations[span.call()].append(span)
            connection_errors.append((span, error))

    calls = {}
    for call, spans in operations.items():
        distinct_spans = dict.fromkeys(spans)
        records = tuple(_build_call(span, requests[span]) for span in distinct_spans if span is not call)
        calls[call] = replace(
            _build_call(call, requests[call]),
            operations=records,
            view_error=view_errors.get(call),
            blocks_loop=any(record.blocks_loop for record in records),
        )
    connection_failures = tuple(
        _build_connection_failure(span, error, calls[span.call()]) for span, error in connection_errors
    )
    return tuple(calls.values()), connection_failures


def _build_call(span: Span, requests: Sequence[SentRequest]) -> Call:
    """Return the `Call` for a span, without its `operations`."""
    is_detached = span.is_root and span.parent is not None and span.parent.role >= span.role
    return Call(
        tuple(requests),
        role=span.role,
        location=span.location,
        ended=span.ended,
        is_root=span.is_root,
        is_detached=is_detached,
        **span.facts,
    )


def _build_connection_failure(operation: Span, error: BaseException, call: Call) -> ConnectionFailure:
    """Return the record of a connection error that `operation`, a client's method, raised during `call`."""
    handler, missed_handler = find_handlers(error, call.role)
    return ConnectionFailure(
        call,
        Failure.from_exception(error),
        handler=handler,
        missed_handler=missed_handler,
        is_fatal=_is_fatal(operation),
    )


def _is_fatal(operation: Span) -> bool:
    """Return whether the connection error of `operation`, a client's method, stopped its thread or task."""
    if operation.is_root:
        return True
    call = operation.call()
    if not call.is_root:
        return False
    if "error" in call.facts and call.facts["error"].is_connection_error:
        return True
    return call.ended_s < operation.ended_s + _FATAL_WITHIN_S
