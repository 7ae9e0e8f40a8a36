"""Watches the event loops that do their I/O in compiled code: uvloop, and asyncio's loop on Windows."""

from __future__ import annotations

import contextlib
import gc
import sys
from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.guard.boundary import Boundary
from pyredis_cluster.finders.guard.files import PROCESSES
from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.points import Obstacle

_Checks = dict[str, Callable[..., None]]
"""For the name of a method, a function that first gets its arguments."""


class LoopWatch:
    """Passes the effects of these loops on to the watches that would see them on asyncio's selector loop."""

    def __init__(self, boundary: Boundary, network: NetworkWatch, handovers: HandoverWatch) -> None:
        self._boundary = boundary
        self._network = network
        self._handovers = handovers

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """A context in which all such loops are watched."""
        with contextlib.ExitStack() as patches:
            if uvloop := sys.modules.get("uvloop"):
                _add_checks(uvloop.Loop, self._checks_of_uvloop(), patches)
            if windows_events := sys.modules.get("asyncio.windows_events"):
                _add_checks(windows_events.IocpProactor, self._checks_of_proactor(), patches)
            yield

    def unwatched_transport(self) -> Obstacle | None:
        """The obstacle if uvloop has a way out already, since its writes cannot be seen. O(objects)."""
        if "uvloop" not in sys.modules:
            return None
        transport_class = sys.modules["uvloop.loop"].UVBaseTransport
        process_class = sys.modules["uvloop.loop"].UVProcessTransport
        for instance in gc.get_objects():
            kind = type(instance)
            if kind is process_class and instance.get_returncode() is None:
                return PROCESSES
            if issubclass(kind, transport_class) and not instance.is_closing() and self._leads_out(instance):
                return Obstacle(
                    "uvloop has a connection or pipe to the outside, whose use cannot be seen",
                    "Replace it with a mock in the test, or run the test on asyncio's own loop.",
                )
        return None

    def _leads_out(self, transport: Any) -> bool:
        """Whether a transport of uvloop can write to anything but a socket of this process."""
        kind = type(transport).__name__
        if kind == "ReadUnixTransport":
            return False
        peer = transport.get_extra_info("peername")
        if not peer:
            return kind not in ("UnixTransport", "TCPTransport")
        return not self._network.is_own(peer)

    def _checks_of_uvloop(self) -> _Checks:
        return {
            "create_connection": self._connects,
            "create_unix_connection": self._connects_to_path,
            "create_datagram_endpoint": self._opens_datagram_endpoint,
            "sock_connect": self._network.uses,
            "sock_sendall": self._sends,
            **dict.fromkeys(
                ("subprocess_exec", "subprocess_shell", "connect_write_pipe"), self._uses_process
            ),
            **dict.fromkeys(("create_task", "call_later", "call_at"), self._hands_over),
        }

    def _checks_of_proactor(self) -> _Checks:
        return {
            "connect": self._network.uses,
            "send": self._sends,
            "sendfile": self._sends,
            "sendto": self._sends_to,
            "connect_pipe": self._uses_process,
        }

    def _connects(self, protocol_factory: object, host: Any = None, port: Any = None, **options: Any) -> None:
        if options.get("sock") is not None:
            self._network.uses(options["sock"])
        else:
            self._network.reaches((host or "", int(port) if str(port).isdigit() else port))

    def _connects_to_path(self, protocol_factory: object, path: Any = None, **options: Any) -> None:
        if options.get("sock") is not None:
            self._network.uses(options["sock"])
        else:
            self._network.reaches(str(path))

    def _opens_datagram_endpoint(self, *_: object, **options: object) -> None:
        if self._boundary.sees_effects:
            advice = "Replace that with a mock in the test, or run the test on asyncio's own loop."
            self._boundary.cross(Obstacle("their tests send datagrams with uvloop", advice))

    def _sends(self, sock: Any, *_: object, **options: object) -> None:
        if hasattr(sock, "getpeername"):
            self._network.uses(sock)
        else:  # a pipe
            self._uses_process()

    def _sends_to(self, conn: Any, buf: object, flags: int = 0, addr: Any = None) -> None:
        self._network.uses(conn, addr)

    def _uses_process(self, *_: object, **options: object) -> None:
        if self._boundary.sees_effects:
            self._boundary.cross(PROCESSES)

    def _hands_over(self, *_: object, **options: object) -> None:
        if self._boundary.sees_effects:
            self._handovers.check(sys._getframe(2))


def _add_checks(kind: type, checks: _Checks, patches: contextlib.ExitStack) -> None:
    for name, check in checks.items():
        patches.enter_context(patch.object(kind, name, _checked(getattr(kind, name), check)))


def _checked(method: Any, check: Callable[..., None]) -> Any:
    @wraps(method)
    def checked(loop: object, /, *args: Any, **options: Any) -> Any:
        check(*args, **options)
        return method(loop, *args, **options)

    return checked
