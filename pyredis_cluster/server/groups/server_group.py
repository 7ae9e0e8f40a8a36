"""Lets the command FAULT on one server stop, start and pause other servers of the same process."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Collection, Iterable
from typing import TYPE_CHECKING, Any, Protocol

from pyredis_cluster.execution.faults.wire import WireTrouble
from pyredis_cluster.execution.interfaces.server_group import ServerGroup, replacement_reply
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.server.groups.work import Work
from pyredis_cluster.server.net.network import BUS, REPLICATION, SENTINEL
from pyredis_cluster.server.server import Server

if TYPE_CHECKING:
    from pyredis_cluster.execution.maintenance.replacement import Schedule

_BETWEEN_SERVERS = frozenset((BUS, REPLICATION, SENTINEL))
_NO_TIME = CommandError("ERR the time of these nodes cannot be moved")
_NO_REPLACEMENT = CommandError("ERR these nodes cannot be replaced")
_MAY_NOT_FAIL = CommandError("ERR not all of these nodes may have faults")


class Member(Protocol):
    """One server of the group, which can be stopped and started again."""

    @property
    def host(self) -> str:
        """The address of the server."""

    @property
    def port(self) -> int:
        """The port of the server."""

    @property
    def is_up(self) -> bool:
        """Whether the server is running."""

    @property
    def server(self) -> Server:
        """The running server."""

    def kill(self) -> None:
        """End the server immediately, without saving."""

    async def start(self) -> None:
        """Start the server again, with the data on its disk. Raises StartError."""

    def pause(self, seconds: float = math.inf) -> None:
        """Freeze the server for `seconds`, so that it neither reads nor sends anything."""

    def resume(self) -> None:
        """Let the server continue after `pause`."""


class Advancing(Protocol):
    """A clock that can be moved forward. All servers of the group use it."""

    async def advance(self, seconds: float) -> None:
        """Move the clock forward. Raises RuntimeError if that is not possible now."""


class LocalServerGroup(ServerGroup):
    """The servers that the command FAULT can stop, start, pause and disconnect.

    `members` returns the current servers. `time` is their clock, or None if it cannot be advanced.
    `replace` replaces a member, and returns its successor and the number of connections that were closed.
    """

    def __init__(
        self,
        members: Callable[[], Iterable[Member]],
        time: Advancing | None = None,
        replace: Callable[[Any, Schedule], Awaitable[tuple[Member, int]]] | None = None,
    ) -> None:
        self._replace = replace
        self._members = members
        self._time = time
        self.work = Work()

    def _member(self, port: int, *, is_up: bool) -> Member:
        for member in self._members():
            if member.port == port:
                if member.is_up != is_up:
                    raise CommandError(f"ERR the node on port {port} is {'down' if is_up else 'running'}")
                return member
        raise CommandError(f"ERR there is no node on port {port} in this process")

    def kill(self, port: int) -> None:
        self._member(port, is_up=True).kill()

    def start(self, port: int, done: Callable[[Reply], object]) -> None:
        self.work.begin(self._member(port, is_up=False).start(), done)

    def pause(self, port: int, duration_ms: float) -> None:
        self._member(port, is_up=True).pause(duration_ms / 1000)

    def resume(self, port: int) -> None:
        self._member(port, is_up=True).resume()

    def replace(self, port: int, schedule: Schedule, done: Callable[[Reply], object]) -> None:
        if self._replace is None:
            raise _NO_REPLACEMENT
        self.work.begin(_report(self._replace(self._member(port, is_up=True), schedule)), done)

    def partition(self, ports: Collection[int], *, one_way: bool) -> None:
        some = [self._member(port, is_up=True) for port in ports]
        others = [member for member in self._members() if member.is_up and member not in some]
        cut(some, others, one_way=one_way)

    def advance(self, duration_ms: float, done: Callable[[Reply], object]) -> None:
        if self._time is None:
            raise _NO_TIME
        self.work.begin(self._time.advance(duration_ms / 1000), done)

    def heal(self) -> int:
        count = 0
        for member in self._members():
            if member.is_up:
                faults = member.server.state.faults
                count += faults.heal_all() if faults is not None else 0
                member.resume()
        return count


async def _report(replacement: Awaitable[tuple[Member, int]]) -> Reply:
    successor, closed = await replacement
    return replacement_reply(successor.port, closed)


def cut(some: Collection[Member], others: Collection[Member], *, one_way: bool = False) -> None:
    """Block the connections between two sets of servers; with `one_way`, only data from `some` to `others`.

    Clients are not affected. Raises CommandError, without any change, if faults are disabled on a server.
    """
    if any(member.is_up and member.server.state.faults is None for member in (*some, *others)):
        raise _MAY_NOT_FAIL
    for one in some:
        for other in others:
            _block(one, other, blocks_in=not one_way, blocks_out=True)
            _block(other, one, blocks_in=True, blocks_out=not one_way)


def _block(member: Member, peer: Member, *, blocks_in: bool, blocks_out: bool) -> None:
    """Block traffic on the connections that `member` opens to `peer`. Does nothing if `member` is down.

    `blocks_in` blocks the data that `member` receives, and `blocks_out` the data that it sends.
    """
    faults = member.server.state.faults if member.is_up else None
    if faults is not None:
        trouble = WireTrouble(
            wires=_BETWEEN_SERVERS,
            peer=(peer.host, peer.port),
            blocks_in=blocks_in,
            blocks_out=blocks_out,
        )
        faults.begin(faults.wire_fault(trouble))
