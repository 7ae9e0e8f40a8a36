"""Skips the pauses between a client's retries. An outage ends earlier by the time that they would take."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from pyredis_cluster.finders.inject.injector import Injector


class _WithQuickSleep:
    """Stands for the module `time` or `asyncio` in a cluster client, which has retry loops of its own."""

    def __init__(self, module: Any, quick: Callable[[float], object]) -> None:
        self._module, self._quick = module, quick

    def __getattr__(self, name: str) -> Any:
        return getattr(self._module, name)

    def sleep(self, seconds: float) -> object:
        # Other pauses wait for the real clock, for another client, or for a turn of the event loop.
        caller = sys._getframe(1).f_code.co_name
        is_backoff = seconds > 0 and ("execute" in caller or "send_cluster_commands" in caller)
        return self._quick(seconds) if is_backoff else self._module.sleep(seconds)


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
            for package, usual, quick in (
                (library, time, sleep),
                (f"{library}.asyncio", asyncio, sleep_in_task),
            ):
                if getattr(module := sys.modules.get(f"{package}.retry"), "sleep", None) is usual.sleep:
                    patches.setattr(module, "sleep", quick)
                if getattr(module := sys.modules.get(f"{package}.cluster"), usual.__name__, None) is usual:
                    patches.setattr(module, usual.__name__, _WithQuickSleep(usual, quick))
        yield
