"""Servers that are started once and then used by several tests, one after another."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Coroutine, Iterator, Mapping
from typing import Any, Protocol, TypeVar

from pyredis_cluster.testing.loop_thread import SHARED, LoopThread


class Lendable(Protocol):
    """Servers that `Pool` can start, reset and stop."""

    def start(self) -> Coroutine[Any, Any, None]:
        """Start the servers."""

    def reset(self) -> Coroutine[Any, Any, None]:
        """Return to the state after `start`."""

    def stop(self) -> Coroutine[Any, Any, None]:
        """Stop the servers."""


_LendableT = TypeVar("_LendableT", bound=Lendable)


_MOST_IDLE = 4


class Pool:
    """Keeps servers running for later tests that need the same kind of servers with the same options.

    At most four unused ones are kept. If there are more, those unused for the longest time are stopped.
    """

    def __init__(self, thread: LoopThread = SHARED) -> None:
        self.thread = thread
        self._idle: list[tuple[str, Lendable]] = []

    @contextlib.contextmanager
    def lend(self, kind: Callable[..., _LendableT], options: Mapping[str, Any]) -> Iterator[_LendableT]:
        """A context manager that yields running servers made by `kind(**options)`, either new or reset.

        Errors from creating or starting the servers are propagated.
        """
        key = f"{kind!r} {sorted(options.items())!r}"
        servers: Any = self._again(key)
        if servers is None:
            servers = kind(**options)
            self.thread.start(servers)
        try:
            yield servers
        finally:
            self._idle.append((key, servers))
            self._keep(_MOST_IDLE)

    def _again(self, key: str) -> Lendable | None:
        """Reset and return unused servers of this kind and with these options; None if there are none.

        `key` describes the kind and the options.
        """
        for at in reversed(range(len(self._idle))):
            if self._idle[at][0] != key:
                continue
            servers = self._idle.pop(at)[1]
            try:
                self.thread.run(servers.reset())
            except Exception:
                # The previous test left the servers in a state that cannot be reset. New ones are started
                # instead.
                self.thread.stop(servers)
            except BaseException:
                self.thread.stop(servers)
                raise
            else:
                return servers
        return None

    def _keep(self, count: int) -> None:
        """Stop all unused servers except for the `count` that were used last."""
        while len(self._idle) > count:
            self.thread.stop(self._idle.pop(0)[1])

    def close(self) -> None:
        """Stop all servers. Call this only when no test uses any."""
        self._keep(0)
