"""Servers that are started once and then used by several tests, one after another."""

from __future__ import annotations

import contextlib
import warnings
from collections.abc import Callable, Coroutine, Iterator, Mapping
from typing import Any, Protocol, TypeVar

from pyredis_cluster.testing.hosted import Hosted
from pyredis_cluster.testing.loop_thread import SHARED, LoopThread
from pyredis_cluster.testing.node import RealFilesError
from pyredis_cluster.testing.server import Server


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
_MOST_IDLE_NODES = 18
"""A node has about five open files, and macOS allows a process 256."""


class Pool:
    """Keeps servers running for later tests that need the same kind of servers with the same options.

    At most four unused groups with 18 nodes in all are kept, and the last one whatever its size. Those unused
    for the longest time are stopped first.
    """

    def __init__(self, thread: LoopThread = SHARED) -> None:
        self.thread = thread
        self._idle: list[tuple[str, Lendable]] = []
        self._pinned: dict[str, Lendable] = {}

    def pin(self, kind: Callable[..., _LendableT], options: Mapping[str, Any]) -> _LendableT:
        """Start servers that run until `close`. `lend` then yields them for these options, without a reset.

        Errors from creating or starting the servers are propagated.
        """
        servers = self._pinned[_key(kind, options)] = self._start(kind, options)
        return servers

    @contextlib.contextmanager
    def lend(self, kind: Callable[..., _LendableT], options: Mapping[str, Any]) -> Iterator[_LendableT]:
        """A context manager that yields running servers made by `kind(**options)`, either new or reset.

        Errors from creating or starting the servers are propagated.
        """
        key = _key(kind, options)
        servers: Any = self._pinned.get(key)
        if servers is not None:
            yield servers
            return
        servers = self._again(key)
        if servers is None:
            self._keep(_MOST_IDLE)
            servers = self._start(kind, options)
        try:
            yield servers
        finally:
            self._keep(_MOST_IDLE - 1, _MOST_IDLE_NODES - _size(servers))
            self._idle.append((key, servers))

    def _start(self, kind: Callable[..., _LendableT], options: Mapping[str, Any]) -> _LendableT:
        servers = kind(**options)
        self.thread.start(servers)
        if isinstance(servers, Hosted):
            self.thread.call(servers.surroundings.timeline.begin)  # as a reset does
        return servers

    def reset(self, servers: Lendable) -> None:
        """Return servers to the state after their start. Errors are propagated."""
        if not (isinstance(servers, Server) and self.thread.visit(servers.reset_at_once)):
            self.thread.run(servers.reset())

    def _again(self, key: str) -> Lendable | None:
        """Reset and return unused servers of this kind and with these options; None if there are none.

        `key` describes the kind and the options.
        """
        for at in reversed(range(len(self._idle))):
            if self._idle[at][0] != key:
                continue
            servers = self._idle.pop(at)[1]
            try:
                self.reset(servers)
            except RealFilesError:
                self.thread.stop(servers)
            except Exception as error:
                self.thread.stop(servers)
                # This test is not at fault, so it gets new servers.
                warnings.warn(
                    f"the servers of an earlier test could not be reset, so new ones are started: {error!r}",
                    RuntimeWarning,
                    stacklevel=1,
                )
            except BaseException:
                self.thread.stop(servers)
                raise
            else:
                return servers
        return None

    def _keep(self, count: int, nodes: int = _MOST_IDLE_NODES) -> None:
        """Stop unused groups until at most `count` with at most `nodes` nodes are left."""
        while len(self._idle) > count or sum(_size(each) for _, each in self._idle) > max(nodes, 0):
            self.thread.stop(self._idle.pop(0)[1])

    def close(self) -> None:
        """Stop all servers. Call this only when no test uses any."""
        self._keep(0)
        while self._pinned:
            self.thread.stop(self._pinned.popitem()[1])


def _key(kind: object, options: Mapping[str, Any]) -> str:
    return f"{kind!r} {sorted(options.items())!r}"


def _size(servers: Lendable) -> int:
    return len(getattr(servers, "nodes", ()))
