"""Skips the pauses between a client's retries. An outage ends earlier by the time that they would take."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import time
from collections.abc import Iterator

import pytest

from pyredis_cluster.finders.inject.injector import Injector


@contextlib.contextmanager
def without_backoff(injector: Injector) -> Iterator[None]:
    """A context in which redis-py and valkey-py pause only as long as the servers need."""
    process_id = os.getpid()

    def pauses(seconds: float) -> Iterator[float]:
        return injector.pauses_for(seconds) if os.getpid() == process_id else iter([seconds])

    def sleep(seconds: float) -> None:
        for pause_s in pauses(seconds):
            time.sleep(pause_s)

    async def sleep_in_task(seconds: float) -> None:
        for pause_s in pauses(seconds):
            await asyncio.sleep(pause_s)

    with pytest.MonkeyPatch.context() as patches:
        for library in ("redis", "valkey"):
            for name, usual, quick in (
                ("retry", time.sleep, sleep),
                ("asyncio.retry", asyncio.sleep, sleep_in_task),
            ):
                if getattr(module := sys.modules.get(f"{library}.{name}"), "sleep", None) is usual:
                    patches.setattr(module, "sleep", quick)
        yield
