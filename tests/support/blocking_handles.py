"""Writes `testing/handles/blocking.py` from `awaitable.py`, so that editors see real methods in both.

Usage: python -m tests.support.blocking_handles
"""

import subprocess
import sys
from pathlib import Path

from pyredis_cluster.testing.handles import awaitable

SOURCE = Path(awaitable.__file__)
TARGET = SOURCE.with_name("blocking.py")
_HEAD = '''"""Handles for tests without an event loop: each method returns when it is done.

Do not edit: `python -m tests.support.blocking_handles` writes this file from `awaitable.py`.
"""'''
_CHANGES = {
    "await self._thread.wait(": "self._thread.run(",
    "async def ": "def ",
    "Awaitable": "Blocking",
    "awaitable": "blocking",
    "redis.asyncio": "redis",
    "An asynchronous redis-py": "A redis-py",
    "the asynchronous `RedisCluster`": "the `RedisCluster`",
    "for asynchronous tests": "for tests without an event loop",
    "`async_redis_": "`redis_",
}


def blocking_source():
    """The content of `TARGET`, apart from its formatting."""
    text = SOURCE.read_text("utf-8").split('"""', 2)[2]
    for old, new in _CHANGES.items():
        text = text.replace(old, new)
    return _HEAD + text


if __name__ == "__main__":
    TARGET.write_text(blocking_source(), "utf-8")
    subprocess.run([sys.executable, "-m", "ruff", "format", "-q", TARGET], check=True)
