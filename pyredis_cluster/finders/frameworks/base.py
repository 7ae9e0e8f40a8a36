"""The questions that the search asks about a framework."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, Final

from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.values import Response, Value, value_of

Outcome = tuple[Value, BaseException | None]
"""The result of a call, and any exception of the application that the framework has caught."""
ThreadSetUp = Callable[[], contextlib.AbstractContextManager[object]]
NO_ROW_LOCKS: Final = Obstacle(
    "their row locks have no effect in this test",
    "Use Django's TransactionTestCase and a database with select_for_update, or try_interleavings.",
)


class Framework:
    """A subclass overrides what applies to its framework."""

    packages: tuple[str, ...]
    result_class = ""
    client_class = ""
    transparent: tuple[str, ...] = ()
    """The functions that only pass a call on, and cannot be repeated."""
    dispatchers: tuple[str, ...] = ()
    """The functions that call hooks before and after a view, and are not to blame for what these do."""

    def defines(self, instance: object, name: str) -> bool:
        """Whether an object is an instance of the framework's class with this name."""
        for base in type(instance).__mro__:
            if base.__name__ != name:
                continue
            package, _, _ = base.__module__.partition(".")
            if package in self.packages:
                return True
        return False

    def outcome_of(self, result: Any) -> Outcome:
        """Read an instance of `result_class`."""
        raise NotImplementedError

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        """Copy an instance of `client_class`. With `blocks_loop`, the application blocks its event loop."""
        raise NotImplementedError

    def clean_up(self) -> None:
        """Reset global state that a run with a fault may have left behind."""

    @contextlib.contextmanager
    def overlapping(self) -> Iterator[ThreadSetUp]:
        """A context in which calls may overlap. It yields a context for each further thread.

        At its end, it raises NotReachedError if the calls could not overlap as they would in production.
        """
        yield contextlib.nullcontext


def http_outcome(status: int, headers: Any, body: object) -> Outcome:
    """The outcome for an HTTP response. A redirection has its target in place of the body."""
    if 300 <= status < 400:
        body = headers.get("Location", "").encode()
    response = Response(status, value_of(body), is_error=status >= 400, is_crash=status == 500)
    return response, None
