"""Runs a uniform pipeline, one that repeats a single command, with one call of a special handler.

That takes half the time of running each request alone, but only pays for commands that do very little. Such a
handler gets one tuple for each argument, with its values in all requests:

    @for_uniform_pipelines(get, words=2, least=12)
    def get_many(call: Call, out: list[bytes], keys: Column) -> int: ...

It runs requests from the first one on, adds their encoded replies to `out`, and returns their number. It
stops at the first request that is unusual in any way: an error, an expired key, a reply of 1 KiB or more.
That one and all that follow are left to the ordinary handler.

Each write that it runs must change data, and be fit to propagate as it came. It counts `keyspace.dirty`, but
need not report changes, because it is only called while nothing observes them.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from pyredis_cluster.execution.gate import is_imported
from pyredis_cluster.execution.table import Entry, Uniform
from pyredis_cluster.keyspace.keyspace import RECORDING
from pyredis_cluster.protocol.slots import ServedSlots, slots_of

if TYPE_CHECKING:
    from pyredis_cluster.execution.command import Handler
    from pyredis_cluster.execution.session import Session

Column = tuple[bytes, ...]
_Declared = TypeVar("_Declared", bound=Callable[..., int])

LEAST_REQUESTS: Final = 4
"""Shorter pipelines are not even checked for being uniform."""


def for_uniform_pipelines(handler: Handler, *, words: int, least: int) -> Callable[[_Declared], _Declared]:
    """Declare a replacement of `handler` for at least `least` requests, each of `words` words and one key.

    It belongs to `handler`, not to its command, so versions with another handler do not use it.
    """

    def declare(run: _Declared) -> _Declared:
        cast("Any", handler).uniform = Uniform(run, words, least)
        return run

    return declare


def run_uniform(
    session: Session, entry: Entry, uniform: Uniform, requests: list[list[bytes]], started_ns: int
) -> int:
    """Run as many leading `requests` together as possible, and return their number.

    `entry` is the command of the first request, and `uniform` its handler for uniform pipelines.
    """
    server, call = session.server, session.call
    keyspace, propagation = server.keyspace, server.propagation
    if (
        len(requests) < uniform.least
        or session.gate
        or keyspace.observer is not None
        or len(requests[0]) != uniform.words
        or requests[0][0] != requests[-1][0]
    ):
        return 0
    try:
        names, *columns = zip(*requests, strict=True)
    except ValueError:
        return 0
    if names.count(names[0]) != len(names):
        return 0
    served = server.served_slots
    if served is not None and not session.obeys and not _is_served(session, entry, served, columns[0]):
        return 0
    # Check this last, because looking for a key in a migrating slot can expire it, which is propagated.
    if keyspace.unsettled and (keyspace.unsettled != RECORDING or call.db is not propagation.db):
        return 0
    dirty = keyspace.dirty
    count = uniform.run(call, session.out, *columns)
    if count:
        if keyspace.recording and keyspace.dirty != dirty:
            propagation.settled_dirty = keyspace.dirty
            propagation.batch += requests[:count]
        if propagation.batch:
            propagation.writers[session] = None
        session.last_entry = entry
        argv = session.running_argv = requests[count - 1]
        server.account(session, entry, argv, server.unix_ns() - started_ns, count)
    return count


def _is_served(session: Session, entry: Entry, served: ServedSlots, keys: Column) -> bool:
    """Whether this node runs the command for all `keys` instead of redirecting the client."""
    if all(map(served.known_keys.__contains__, keys)):
        return True
    slots = slots_of(keys)
    if all(map(served.__getitem__, slots)):
        served.remember(keys[-1])
        return True
    # The first key stands for all, unless the slot is migrating to another node. Then RESTORE-ASKING is only
    # allowed for a key that exists, at which its handler stops.
    return entry.is_asking and len(slots) == 1 and is_imported(session, entry, keys[0])
