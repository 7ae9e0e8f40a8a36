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
    """A proxy for `time` or `asyncio` in a cluster client, which shortens the sleeps of its retry loops."""

    def __init__(self, module: Any, quick: Callable[[float], object]) -> None:
        self._module = module
        self._quick = quick

    def __getattr__(self, name: str) -> Any:
        return getattr(self._module, name)

    def sleep(self, seconds: float) -> object:
        # Other pauses wait for the real clock, for another client, or for a turn of the event loop.
        caller = sys._getframe(1).f_code.co_name
        is_backoff = seconds > 0 and ("execute" in caller or "send_cluster_commands" in caller)
        return self._quick(seconds) if is_backoff else self._module.sleep(seconds)


@contextlib.contextmanager
def skip_backoff(injector: Injector) -> Iterator[None]:
    """Make redis-py and valkey-py sleep between retries only as long as the servers need."""
    process_id = os.getpid()

    def pauses(seconds: float) -> Iterator[float]:
        if os.getpid() != process_id:  # A forked child has only a copy of the injector.
            return iter([seconds])
        return injector.backoff_pauses(seconds)

    def sleep(seconds: float) -> None:
        for pause_s in pauses(seconds):
            time.sleep(pause_s)

    async def sleep_in_task(seconds: float) -> None:
        for pause_s in pauses(seconds):
            await asyncio.sleep(pause_s)

    with pytest.MonkeyPatch.context() as patches:
        for library in ("redis", "valkey"):
            _replace_sleep(patches, library, time, sleep)
            _replace_sleep(patches, f"{library}.asyncio", asyncio, sleep_in_task)
        yield


def _replace_sleep(
    patches: pytest.MonkeyPatch, package: str, sleep_module: Any, quick_sleep: Callable[[float], object]
) -> None:
    """Let the retry loops of a client `package` call `quick_sleep` instead of `sleep_module.sleep`.

    A module is left alone if it has not been imported, or if the test has patched that name itself.
    """
    retry = sys.modules.get(f"{package}.retry")
    if getattr(retry, "sleep", None) is sleep_module.sleep:
        patches.setattr(retry, "sleep", quick_sleep)
    module_name = sleep_module.__name__
    cluster = sys.modules.get(f"{package}.cluster")
    if getattr(cluster, module_name, None) is sleep_module:
        patches.setattr(cluster, module_name, _WithQuickSleep(sleep_module, quick_sleep))
