"""DUMP does not crash a process whose threads have 128 KiB of stack, as they do with musl."""

import subprocess
import sys

import pytest

pytest.importorskip("lzf")

START = """
import asyncio, threading, redis
from pyredis_cluster import Server
threading.stack_size(128 * 1024)
"""
IN_OUR_THREAD = """
with Server() as server, redis.Redis.from_url(server.url) as client:
    client.set("key", "x" * 1000)
    assert len(client.dump("key")) < 100
assert threading.stack_size() == 128 * 1024
print("survived")
"""
IN_THE_USERS_THREAD = """
async def dump():
    async with Server() as server:
        server.run("SET", "key", "x" * 1000)
        server.run("RESTORE", "copy", 0, server.run("DUMP", "key"))
        print("survived")

threading.Thread(target=asyncio.run, args=(dump(),)).start()
"""


@pytest.mark.parametrize("code", [IN_OUR_THREAD, IN_THE_USERS_THREAD], ids=["ours", "users"])
def test_the_dump_command_does_not_crash_a_thread_with_a_small_stack(code):
    done = subprocess.run([sys.executable, "-c", START + code], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stdout) == (0, "survived\n"), done.stderr
