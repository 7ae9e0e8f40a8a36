"""Skips the pauses between a client's retries, and shortens an injected outage by the skipped time."""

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
from pyredis_cluster.finders.private_names import Part, missing_names
from pyredis_cluster.interpreter.threads import unpatched


class _WithQuickSleep:
    """Replaces the module `time` or `asyncio` in a cluster client, to shorten its pauses between retries."""

    def __init__(self, module: Any, quick_sleep: Callable[[float], object]) -> None:
        self._module = module
        self._quick_sleep = quick_sleep

    def __getattr__(self, name: str) -> Any:
        return getattr(self._module, name)

    def sleep(self, seconds: float) -> object:
        """Call `quick_sleep` if the caller is one of the client's retry loops, or else the real `sleep`."""
        # The client's other sleeps must stay: they wait for real time, another client, or the event loop.
        caller_name = sys._getframe(1).f_code.co_name
        is_backoff = seconds > 0 and ("execute" in caller_name or "send_cluster_commands" in caller_name)
        return self._quick_sleep(seconds) if is_backoff else self._module.sleep(seconds)


@contextlib.contextmanager
def skip_backoff(injector: Injector) -> Iterator[None]:
    """Shorten the pauses between the retries of redis-py and valkey-py during the block.

    Once the injector's fault has begun, a client sleeps only while the servers recover.
    """
    if missing_names(Part.PAUSES):
        yield
        return
    process_id = os.getpid()
    has_paused = False

    def real_pauses(seconds: float) -> Iterator[float]:
        nonlocal has_paused
        if os.getpid() != process_id:  # A forked child has only a copy of the injector.
            return iter([seconds])
        has_paused = True
        return injector.backoff_pauses(seconds)

    def sleep(seconds: float) -> None:
        for pause_s in real_pauses(seconds):
            time.sleep(pause_s)

    async def sleep_in_task(seconds: float) -> None:
        for pause_s in real_pauses(seconds):
            await asyncio.sleep(pause_s)

    with pytest.MonkeyPatch.context() as patches:
        for library in ("redis", "valkey"):
            _replace_sleep(patches, library, time, sleep)
            _replace_sleep(patches, f"{library}.asyncio", asyncio, sleep_in_task)
        for package in ("redis", "redis.asyncio"):
            _allow_early_refreshes(patches, package, lambda: has_paused)
        yield


def _allow_early_refreshes(patches: pytest.MonkeyPatch, package: str, is_allowed: Callable[[], bool]) -> None:
    """Let the cluster clients of `package` reload their slot table at any time, while `is_allowed()` is true.

    Since version 8.2, redis-py does that at most once a second. With its pauses skipped, a client would use
    up all its retries within that second, and never find the new primary.
    """
    manager_class = getattr(sys.modules.get(f"{package}.cluster"), "NodesManager", None)
    original = getattr(manager_class, "_refresh_due", None)
    if original is None:
        return

    def is_refresh_due(*arguments: Any, **options: Any) -> bool:
        return is_allowed() or original(*arguments, **options)

    patches.setattr(manager_class, "_refresh_due", is_refresh_due)


def _replace_sleep(
    patches: pytest.MonkeyPatch, package: str, sleep_module: Any, quick_sleep: Callable[[float], object]
) -> None:
    """Make the retry loops of a client `package` call `quick_sleep` instead of `sleep_module.sleep`.

    This patches the package's modules `retry` and `cluster`. A module is skipped if it has not been imported,
    or if the test has already patched its `sleep`, `time` or `asyncio`.
    """
    retry = sys.modules.get(f"{package}.retry")
    module_name = sleep_module.__name__
    # The client may have been imported before gevent's patch, or after it.
    if getattr(retry, "sleep", None) in (sleep_module.sleep, unpatched(module_name, "sleep")):
        patches.setattr(retry, "sleep", quick_sleep)
    cluster = sys.modules.get(f"{package}.cluster")
    if getattr(cluster, module_name, None) is sleep_module:
        patches.setattr(cluster, module_name, _WithQuickSleep(sleep_module, quick_sleep))
