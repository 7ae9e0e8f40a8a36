"""Makes redis-py and valkey-py pass a gate before they send, in whichever thread or task they run."""

from __future__ import annotations

import contextlib
import inspect
import sys
from collections.abc import Iterator
from contextvars import ContextVar
from functools import wraps
from typing import Any, Final, Protocol
from unittest.mock import patch

CLIENTS: Final = ("redis", "valkey")
_METHODS: Final = (
    # A client must wait before it takes a connection that another call may need.
    ("client", "{}", "execute_command"),
    ("connection", "BlockingConnectionPool", "get_connection"),
    ("connection", "ConnectionPool", "get_connection"),
    ("connection", "Connection", "send_packed_command"),
    ("connection", "AbstractConnection", "send_packed_command"),
)


class Gate(Protocol):
    """Returns when a request may be sent. One request may pass a gate several times."""

    def wait(self) -> None:
        """Block the thread."""

    async def wait_in_task(self) -> None:
        """Suspend the task."""


GATE: Final[ContextVar[Gate | None]] = ContextVar("gate", default=None)
"""The gate for the current thread or task, if it has its own."""


@contextlib.contextmanager
def gated(default: Gate) -> Iterator[None]:
    """A context in which the imported client libraries pass `GATE`, or else `default`."""
    with contextlib.ExitStack() as patches:
        for library, flavour in ((library, flavour) for library in CLIENTS for flavour in ("", ".asyncio")):
            for module, kind, name in _METHODS:
                owner = getattr(
                    sys.modules.get(f"{library}{flavour}.{module}"), kind.format(library.title()), None
                )
                if isinstance(owner, type) and inspect.isfunction(method := vars(owner).get(name)):
                    patches.enter_context(patch.object(owner, name, _behind_gate(method, default)))
        yield


def _behind_gate(method: Any, default: Gate) -> Any:
    def in_thread(*args: Any, **options: Any) -> Any:
        (GATE.get() or default).wait()
        return method(*args, **options)

    async def in_task(*args: Any, **options: Any) -> Any:
        await (GATE.get() or default).wait_in_task()
        return await method(*args, **options)

    return wraps(method)(in_task if inspect.iscoroutinefunction(inspect.unwrap(method)) else in_thread)
