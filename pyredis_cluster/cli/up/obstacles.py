"""Finds out why a node of `up` does not become ready, long before the time for the start is over."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.cli.up.shape import UpError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_POLL_S = 0.1
_POLLS = 30
"""How many looks must find the same obstacle, plus one for each node.

They are counted instead of seconds, so that a busy machine gets more time.
"""


class Obstacle(NamedTuple):
    """What keeps a node from being ready, such as `gets no answer from …`, and its last warnings."""

    text: str = ""
    warnings: Sequence[str] = ()


def obstacle_of(server: Server) -> str:
    """What fails for `server` now; empty if nothing does, or if it only has to wait, as for a full sync."""
    # Imported here, because most starts are over before anybody asks.
    from pyredis_cluster.deployment.surveying import facts_of
    from pyredis_cluster.diagnosis.reasons import hindrance

    return hindrance(facts_of(server))


async def unless_hindered(
    ready: Awaitable[None], host: str, obstacles: Callable[[], Awaitable[Mapping[int, Obstacle]]]
) -> None:
    """Wait for `ready`, but raise UpError if an obstacle lasts. `obstacles` gives each node's, by port."""
    waiting = asyncio.ensure_future(ready)
    counts: Counter[tuple[int, str]] = Counter()
    try:
        while not (await asyncio.wait([waiting], timeout=_POLL_S))[0]:
            found = await obstacles()
            seen = Counter((port, each.text) for port, each in found.items() if each.text)
            # An obstacle that a look misses keeps most of its count: each new attempt hides it briefly.
            counts = counts + seen - Counter(dict.fromkeys(counts.keys() - seen.keys(), 3))
            if lasting := [port for port, text in seen if counts[port, text] > _POLLS + len(found)]:
                port = max(lasting, key=lambda port: bool(found[port].warnings))
                text, warnings = found[port]
                raise UpError("\n  ".join([f"Node {host}:{port} is not ready: it {text}.", *warnings]))
        waiting.result()
    finally:
        waiting.cancel()
