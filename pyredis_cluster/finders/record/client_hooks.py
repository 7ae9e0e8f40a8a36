"""Makes the connections of redis-py and valkey-py ask before they send the application's requests."""

from __future__ import annotations

import contextlib
import inspect
import re
import sys
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, Final, Protocol

from pyredis_cluster.finders.callers import Caller, caller_among
from pyredis_cluster.finders.senders import frames_from

_is_handshake = re.compile(
    rb"\*\d+\r\n\$\d+\r\n(hello|auth|client|select|ping|info|command|cluster|readonly|asking|sentinel)\r",
    re.I,
).match


class Gate(Protocol):
    """Returns when the request may be sent."""

    def wait(self, payload: bytes, caller: Caller) -> None:
        """Block the thread."""

    async def wait_in_task(self, payload: bytes, caller: Caller) -> None:
        """Suspend the task."""


GATE: Final[ContextVar[Gate | None]] = ContextVar("gate", default=None)
"""The gate for the requests of the current thread or task."""


@contextlib.contextmanager
def gates_in_place() -> Iterator[None]:
    """A context in which the imported client libraries obey `GATE`."""
    packages = [library + part for library in ("redis", "valkey") for part in ("", ".asyncio")]
    with contextlib.ExitStack() as undoing:
        for package in filter(sys.modules.__contains__, packages):
            connections, clients = (
                vars(sys.modules[f"{package}.{name}"]) for name in ("connection", "client")
            )
            connection = connections.get("AbstractConnection") or connections["Connection"]
            for owner, name, payload_of in (
                (connection, "send_packed_command", _packed),
                (clients[package.partition(".")[0].title()], "execute_command", _of_single_connection),
            ):
                undoing.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, _gated(getattr(owner, name), payload_of))
        yield


def _gated(send: Any, payload_of: Callable[..., bytes]) -> Any:
    def in_thread(*args: Any, **options: Any) -> Any:
        if (gate := GATE.get()) is None or not (payload := payload_of(*args)):
            return send(*args, **options)
        gate.wait(payload, _caller())
        with _passed():
            return send(*args, **options)

    async def in_task(*args: Any, **options: Any) -> Any:
        if (gate := GATE.get()) is None or not (payload := payload_of(*args)):
            return await send(*args, **options)
        await gate.wait_in_task(payload, _caller())
        with _passed():
            return await send(*args, **options)

    return in_task if inspect.iscoroutinefunction(send) else in_thread


@contextlib.contextmanager
def _passed() -> Iterator[None]:
    token = GATE.set(None)
    try:
        yield
    finally:
        GATE.reset(token)


def _packed(connection: object, command: Any = (), *_: object) -> bytes:
    payload = b"".join(command) if isinstance(command, list | tuple) else repr(command).encode()
    return b"" if _is_handshake(payload) else payload


def _of_single_connection(client: object, *words: object) -> bytes:
    """Such a client must wait before it takes the lock of its connection."""
    is_single = vars(client).get("connection") or vars(client).get("single_connection_client")
    return repr(words).encode() if is_single else b""


def _caller() -> Caller:
    """The call site within the scheduled call, which begins at a frame of the stage."""
    stack = frames_from(sys._getframe(2))
    ours = (
        at
        for at, frame in enumerate(stack)
        if frame.f_globals.get("__name__") == "pyredis_cluster.finders.inject.stage"
    )
    return caller_among([stack[: next(ours, None)]])
