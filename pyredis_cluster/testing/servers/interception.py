"""Lets a tool, such as the cluster check, see the requests of all test servers in this process."""

from __future__ import annotations

import contextlib
import os
from collections import deque
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.loops import current_loop
from pyredis_cluster.testing.servers.history import RecentGroups

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.interfaces.interceptor import Interceptor
    from pyredis_cluster.testing.servers.base import ServerGroup


_UNFIRED_FAULTS_KEPT: Final = 10_000


def call_in_server_thread(group: ServerGroup[Any], function: Callable[..., object], *args: object) -> None:
    """Call `function(*args)` in the thread that runs the servers of `group`, and wait for it."""
    loop = group.surroundings.real_loop
    if SHARED.runs(loop) and current_loop() is not loop:
        SHARED.call(function, *args)
    else:
        function(*args)


class Interception:
    """Tracks the running server groups, and installs the active interceptors in all their servers.

    An interceptor is an object, such as a bug finder, to which a server shows each request.
    """

    def __init__(self) -> None:
        self.groups: WeakSet[ServerGroup[Any]] = WeakSet()
        self.recent = RecentGroups()
        """The groups that the current test has started, for its report."""
        self.on_start: list[Callable[[ServerGroup[Any]], None]] = []
        """Callbacks for each group that starts. They get the group, and run in its event loop."""
        self.interceptors: tuple[Interceptor, ...] = ()
        self.is_order_fixed = False
        self.unfired_faults: deque[str] = deque(maxlen=_UNFIRED_FAULTS_KEPT)
        """A sentence for each fault of a test that has never fired, for pytest's summary."""

    @property
    def is_injecting(self) -> bool:
        """Whether a bug finder is repeating a test with a fault of its own."""
        return bool(self.interceptors) and any(getattr(each, "point", None) for each in self.interceptors)

    def find_test(self) -> str | None:
        """The running test of pytest. None if a bug finder repeats it with a fault of its own."""
        if self.is_injecting:
            return None
        return os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" (")[0]

    def finish_unfired_faults(self) -> None:
        """Add the faults that are still active and have not fired to `unfired_faults`."""
        for group in list(self.groups):
            if not SHARED.has_inherited(group):
                call_in_server_thread(group, at_once, group.surroundings.unfired_faults.finish(group.nodes))

    @property
    def checked_profile(self) -> Profile | None:
        """The profile of the managed service that a running provider check tests against; or None."""
        for interceptor in self.interceptors:
            profile: Profile | None = getattr(interceptor, "profile", None)
            if profile:
                return profile
        return None

    @contextlib.contextmanager
    def intercept_with(self, interceptor: Interceptor) -> Iterator[None]:
        """During the block, pass the requests of all servers to `interceptor`, including new servers."""
        try:
            # This waits for the servers' thread, where Ctrl-C or a timeout may interrupt it.
            self._set_interceptors((*self.interceptors, interceptor))
            yield
        finally:
            remaining = tuple(other for other in self.interceptors if other is not interceptor)
            self._set_interceptors(remaining)

    @contextlib.contextmanager
    def fix_hash_order(self) -> Iterator[None]:
        """During the block, give all servers one order of hash tables, so that a test can be repeated."""
        was_fixed = self.is_order_fixed
        try:
            self._set_order_fixed(True)
            yield
        finally:
            self._set_order_fixed(was_fixed)

    def _set_order_fixed(self, is_fixed: bool) -> None:
        if is_fixed != self.is_order_fixed:
            self.is_order_fixed = is_fixed
            for group in list(self.groups):
                call_in_server_thread(group, group.renew_hash_orders)

    def _set_interceptors(self, interceptors: tuple[Interceptor, ...]) -> None:
        """Replace the active interceptors, also in all servers that are already running."""
        self.interceptors = interceptors
        for group in list(self.groups):
            call_in_server_thread(group, self._install, group)

    def _install(self, group: ServerGroup[Any]) -> None:
        for server in group.surroundings.servers:
            server.state.set_interceptors(self.interceptors)


EVERYWHERE: Final = Interception()
"""The one instance for this process. It is global, because an unmodified test suite can start any servers."""
