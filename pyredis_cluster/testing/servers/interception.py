"""Shows a tool, such as the cluster check, the requests of all test servers of this process."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet

from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.loops import current_loop

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.execution.interfaces.interceptor import Interceptor
    from pyredis_cluster.testing.servers.base import ServerGroup


def call_in_thread_of(group: ServerGroup[Any], function: Callable[..., object], *args: object) -> None:
    """Call a function that changes these servers. If they run in the shared thread, it is called there."""
    loop = group.surroundings.real_loop
    if SHARED.runs(loop) and current_loop() is not loop:
        SHARED.call(function, *args)
    else:
        function(*args)


class Interception:
    """The running groups of servers, and the interceptors that each of their servers has."""

    def __init__(self) -> None:
        self.groups: WeakSet[ServerGroup[Any]] = WeakSet()
        self.on_start: list[Callable[[ServerGroup[Any]], None]] = []
        """These are called with each group that has started, in its event loop."""
        self.interceptors: tuple[Interceptor, ...] = ()

    @property
    def checked_profile(self) -> Profile | None:
        """The service for which a check is running, if any."""
        return next(filter(None, (getattr(each, "profile", None) for each in self.interceptors)), None)

    @contextlib.contextmanager
    def by(self, interceptor: Interceptor) -> Iterator[None]:
        """A context in which `interceptor` gets the requests of all servers, also of those started later."""
        self._set((*self.interceptors, interceptor))
        try:
            yield
        finally:
            self._set(tuple(each for each in self.interceptors if each is not interceptor))

    def _set(self, interceptors: tuple[Interceptor, ...]) -> None:
        self.interceptors = interceptors
        for group in list(self.groups):
            call_in_thread_of(group, self._install, group)

    def _install(self, group: ServerGroup[Any]) -> None:
        for server in group.surroundings.servers:
            server.state.set_interceptors(self.interceptors)


EVERYWHERE: Final = Interception()
"""For all servers of this process: a suite that runs unchanged does not say which ones it starts."""
