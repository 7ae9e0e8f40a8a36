"""What the commands share that ask every shard of a cluster, and reply when all have answered."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeVar

from pyredis_cluster.execution.waiting.later_reply import LaterReply
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call
    from pyredis_cluster.execution.interfaces.cluster import Cluster

_T = TypeVar("_T")
Rounds = Generator[tuple[Sequence[str], list[bytes]], list[Any], _T]
"""Yields nodes and a request for them, and gets their replies."""

MOST_ATTEMPTS: Final = 50
"""How often a command asks while keys or slots move, before it replies with UNSETTLED."""
UNSETTLED: Final = "TRYAGAIN Could not distribute command: slots or keys are changing their node"
_UNCOVERED: Final = "CLUSTERDOWN Could not distribute command: some slots have no node"
_MOVING: Final = (b"migrate", b"restore-asking")


def primaries_of(call: Call) -> list[str]:
    """The ids of the nodes to ask. Raises CommandError if some slots have no node."""
    assert call.server.cluster is not None
    if (primaries := call.server.cluster.primaries()) is None:
        raise CommandError(_UNCOVERED)
    return primaries


def coordinate(call: Call, argv: list[bytes], rounds: Rounds[Reply]) -> Reply:
    """Let the client wait until `rounds` returns its reply or raises CommandError. Returns NO_REPLY."""
    host, later = call.server.host, LaterReply(call, argv, call.server.monotonic_ns())

    def go_on(replies: Any) -> None:
        try:
            try:
                host.ask_nodes(*rounds.send(replies), go_on)
            except StopIteration as end:
                later.finish(end.value)
            except CommandError as error:
                later.finish(error)
        except Exception as failure:
            host.handler_failed(later.session, failure)

    go_on(None)
    return NO_REPLY


def asked_cluster(call: Call, name: bytes) -> Cluster:
    """The cluster of a node that gets the internal command `name`. Raises CommandError for other callers."""
    cluster = call.server.cluster
    if cluster is None or (cluster.internal_secret and not call.session.is_internal):
        raise CommandError(b"ERR %b is only for the other nodes of a cluster" % name.upper())
    return cluster


def move_count(call: Call) -> int:
    """A number that changes whenever MIGRATE takes keys from this node, or brings some."""
    return sum(entry.calls for name in _MOVING if (entry := call.server.table.find_declared([name])))
