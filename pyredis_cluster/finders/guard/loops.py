"""Watches the event loops that do their I/O in compiled code: uvloop, and asyncio's loop on Windows."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.guard.files import PROCESSES
from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.guard.network import NetworkWatch, TrafficWatch
from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.guard.references import find_instances
from pyredis_cluster.finders.points import Obstacle

Checks = dict[str, Callable[..., None]]
"""Maps the name of a method to a check, which is called with the method's arguments before it runs."""


class LoopTrafficWatch:
    """Shows `traffic` the connections and sends of event loops that are written in C."""

    def __init__(self, traffic: TrafficWatch) -> None:
        self._traffic = traffic

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Watch uvloop and the Windows proactor loop during the block."""
        with contextlib.ExitStack() as patches:
            if uvloop := sys.modules.get("uvloop"):
                _add_checks(uvloop.Loop, self._uvloop_checks(), patches)
            if windows_events := sys.modules.get("asyncio.windows_events"):
                _add_checks(windows_events.IocpProactor, self._proactor_checks(), patches)
            yield

    def _uvloop_checks(self) -> Checks:
        """Map methods of uvloop's loop to the checks that must run before them."""
        return {
            "create_connection": self._check_connection,
            "create_unix_connection": self._check_unix_connection,
            "sock_connect": self._traffic.check_socket,
            "sock_sendall": self._check_send,
        }

    def _proactor_checks(self) -> Checks:
        """Map methods of the Windows proactor to the checks that must run before them."""
        return {
            "connect": self._traffic.check_socket,
            "send": self._check_send,
            "sendfile": self._check_send,
            "sendto": self._check_sendto,
        }

    def _check_connection(
        self, protocol_factory: object, host: Any = None, port: Any = None, **options: Any
    ) -> None:
        """Check the destination of a `create_connection` of uvloop."""
        if options.get("sock") is not None:
            self._traffic.check_socket(options["sock"])
        else:
            if str(port).isdigit():  # The port may be a string, or the name of a service.
                port = int(port)
            self._traffic.check_address((host or "", port))

    def _check_unix_connection(self, protocol_factory: object, path: Any = None, **options: Any) -> None:
        """Check the destination of a `create_unix_connection` of uvloop."""
        if options.get("sock") is not None:
            self._traffic.check_socket(options["sock"])
        else:
            self._traffic.check_address(str(path))

    def _check_send(self, sock: Any, *_: object, **options: object) -> None:
        if hasattr(sock, "getpeername"):  # Otherwise it is a pipe.
            self._traffic.check_socket(sock)

    def _check_sendto(self, conn: Any, buf: object, flags: int = 0, addr: Any = None) -> None:
        self._traffic.check_socket(conn, addr)


class LoopWatch(LoopTrafficWatch):
    """Detects the connections, subprocesses and tasks of event loops that are written in C.

    Their I/O raises no audit events, so their methods are patched to run the checks of `network` and
    `handovers` first.
    """

    def __init__(self, policy: SideEffectPolicy, network: NetworkWatch, handovers: HandoverWatch) -> None:
        super().__init__(network)
        self._policy = policy
        self._network = network
        self._handovers = handovers

    def find_unwatched_transport(self) -> Obstacle | None:
        """Look for a running subprocess of uvloop, or an open uvloop connection to the outside.

        We cannot see their use, so return the first as a reason not to repeat calls, or None if there is
        none. This scans all objects of the process.
        """
        if "uvloop" not in sys.modules:
            return None
        transport_class = sys.modules["uvloop.loop"].UVBaseTransport
        process_class = sys.modules["uvloop.loop"].UVProcessTransport
        for instance in find_instances(transport_class, process_class):
            cls = type(instance)
            if cls is process_class and instance.get_returncode() is None:
                return PROCESSES
            if issubclass(cls, transport_class) and not instance.is_closing() and self._is_external(instance):
                return Obstacle(
                    "uvloop has an external connection or pipe that cannot be monitored",
                    "Replace it with a mock in the test, or run the test on asyncio's own loop.",
                )
        return None

    def _is_external(self, transport: Any) -> bool:
        """Return whether a uvloop transport can write to something outside this process."""
        class_name = type(transport).__name__
        if class_name == "ReadUnixTransport":
            return False
        peer = transport.get_extra_info("peername")
        if not peer:  # A socket without a peer address is harmless, but a pipe or UDP transport is not.
            return class_name not in ("UnixTransport", "TCPTransport")
        return not self._network.is_own_address(peer)

    def _uvloop_checks(self) -> Checks:
        """Map methods of uvloop's loop to the checks that must run before them."""
        return super()._uvloop_checks() | {
            "create_datagram_endpoint": self._report_datagram_endpoint,
            **dict.fromkeys(
                ("subprocess_exec", "subprocess_shell", "connect_write_pipe"), self._report_process_use
            ),
            **dict.fromkeys(("create_task", "call_later", "call_at"), self._check_handover),
        }

    def _proactor_checks(self) -> Checks:
        """Map methods of the Windows proactor to the checks that must run before them."""
        return super()._proactor_checks() | {"connect_pipe": self._report_process_use}

    def _report_datagram_endpoint(self, *_: object, **options: object) -> None:
        if self._policy.sees_effects:
            advice = "Replace that with a mock in the test, or run the test on asyncio's own loop."
            self._policy.report_effect(Obstacle("the tests send datagrams with uvloop", advice))

    def _check_send(self, sock: Any, *_: object, **options: object) -> None:
        """Report data that is sent to a pipe, or to a socket outside this process."""
        if hasattr(sock, "getpeername"):
            super()._check_send(sock)
        else:
            self._report_process_use()

    def _report_process_use(self, *_: object, **options: object) -> None:
        if self._policy.sees_effects:
            self._policy.report_effect(PROCESSES)

    def _check_handover(self, *_: object, **options: object) -> None:
        """Check the code that creates a task or timer on uvloop, since that starts background work."""
        if self._policy.sees_effects:
            caller = sys._getframe(2)  # Frame 1 is the wrapper from `wrap_with_check`.
            self._handovers.check(caller)


def _add_checks(cls: type, checks: Checks, patches: contextlib.ExitStack) -> None:
    """Patch each named method of a class to call its check first, until `patches` is closed."""
    for name, check in checks.items():
        patches.enter_context(patch.object(cls, name, wrap_with_check(getattr(cls, name), check)))


def wrap_with_check(method: Any, check: Callable[..., None]) -> Any:
    """Return a method that passes its arguments to `check`, and then calls `method`."""

    @wraps(method)
    def checked(loop: object, /, *args: Any, **options: Any) -> Any:
        check(*args, **options)
        return method(loop, *args, **options)

    return checked
