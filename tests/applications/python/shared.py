"""What the Python applications share: worker processes, waiting for results, and texts to search."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
import zlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, TypeVar

LIMIT_S = 30.0

DIMENSIONS = 64
ARTICLES = [
    ("cats chase mice", "pets", 2020),
    ("dogs chase cats", "pets", 2021),
    ("rockets reach orbit", "space", 2022),
    ("moons orbit planets", "space", 2023),
]

Value = TypeVar("Value")


def embedding(text: str) -> list[float]:
    """Stands in for a model: it counts words, so texts with the same words are near each other."""
    places = [zlib.crc32(word.encode()) % DIMENSIONS for word in text.split()]
    return [float(places.count(place)) for place in range(DIMENSIONS)]


def client_for(addresses: list[str]) -> Any:
    """A client of redis-py for one server, or for the cluster with these primaries."""
    from redis import Redis, RedisCluster

    url = f"redis://{addresses[0]}"
    # From a cluster client, RedisVL can read the reply of FT.INFO only in RESP2.
    return Redis.from_url(url) if len(addresses) == 1 else RedisCluster.from_url(url, protocol=2)


def wait_for(value: Callable[[], Value], what: str) -> Value:
    """Call `value` until its result is true, and return the result. A TimeoutError names `what`."""
    deadline_s = time.monotonic() + LIMIT_S
    while not (found := value()):
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"waited in vain: {what}")
        time.sleep(0.02)
    return found


async def wait_for_async(value: Callable[[], Awaitable[Value]], what: str) -> Value:
    """Call `value` until its result is true, and return the result. A TimeoutError names `what`."""
    deadline_s = time.monotonic() + LIMIT_S
    while not (found := await value()):
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"waited in vain: {what}")
        await asyncio.sleep(0.02)
    return found


@contextlib.contextmanager
def worker(*command: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run a worker during the with-block: `python -m` with the arguments `command`.

    The end of the worker's output is printed if the block fails or the worker ends by itself.
    """
    with tempfile.TemporaryFile() as log:
        process = subprocess.Popen(
            [sys.executable, "-m", *command], stdout=log, stderr=subprocess.STDOUT, start_new_session=True
        )
        try:
            yield process
            if process.poll() is not None:
                raise ChildProcessError(f"the worker ended with {process.returncode}")
        except BaseException:
            log.seek(0)
            print(log.read()[-6000:].decode(errors="replace"))
            raise
        finally:
            _end(process)


def _end(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
    try:
        process.wait(2)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
