"""The events and logs of the servers of a failed test, for its report."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import Any

from pyredis_cluster.testing.hosted import Hosted
from pyredis_cluster.testing.loop_thread import LoopThread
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
            story, log = _texts(servers) if thread is None else thread.call(_texts, servers)
            name = type(servers).__name__
            yield from (
                (f"{name} {title}", text) for title, text in (("events", story), ("log", log)) if text
            )


def _texts(servers: Hosted[Any]) -> tuple[str, str]:
    return servers.story, servers.log
