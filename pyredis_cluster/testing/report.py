"""The state, events and logs of the servers of a failed test, for its report."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import Any

from pyredis_cluster.testing.hosted import Hosted
from pyredis_cluster.testing.loop_thread import LoopThread
from pyredis_cluster.testing.obstacles import troubles
from pyredis_cluster.testing.remote import RemoteHosted


def sections(
    lent: Iterable[tuple[Hosted[Any], LoopThread]], fixtures: Iterable[object]
) -> Iterator[tuple[str, str]]:
    """Yield title and text of each section for the report of a failed test.

    `lent` are the servers of this package's fixtures, `fixtures` the values of all fixtures of the test.
    """
    told: dict[Hosted[Any], LoopThread | None] = dict(lent)
    for value in fixtures:
        if isinstance(value, RemoteHosted):
            told.setdefault(*value.behind)
        elif isinstance(value, Hosted):
            told.setdefault(value, None)
    for servers, thread in told.items():
        # Skip servers that have been stopped: reading their events and logs raises RuntimeError.
        with contextlib.suppress(RuntimeError):
            texts = _texts(servers) if thread is None else thread.call(_texts, servers)
            yield from ((f"{type(servers).__name__} {title}", text) for title, text in texts.items() if text)


def _texts(servers: Hosted[Any]) -> dict[str, str]:
    return {"state": "\n".join(troubles(servers.nodes)), "events": servers.story, "log": servers.log}
