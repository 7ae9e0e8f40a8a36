"""A lock that the test's paused call holds neither blocks its repetitions nor stops protecting them."""

from __future__ import annotations

import asyncio
import math
import threading

import pytest

from pyredis_cluster.finders.inject import schedule
from pyredis_cluster.finders.inject.held_locks import HeldLocks

pytest_plugins = "pytester"

RACES = "--redis-fault-kinds=concurrent_call"
APP = """
import collections
LOCK = asyncio.Lock()

class Tally:
    class_lock = asyncio.Lock()

    def __init__(self, r):
        self.r = r
        self.lock = self.same_lock = asyncio.Lock()
        self.semaphore = asyncio.Semaphore()
        self.locks = collections.defaultdict(asyncio.Lock)

    async def read(self):
        async with THE_LOCK:
            return int(await self.r.get("n") or 0)

    async def add(self):
        await self.r.set("n", await self.read() + 1)

    async def add_locked(self):
        async with self.lock:
            await self.r.set("n", int(await self.r.get("n") or 0) + 1)

    async def double_locked(self):
        async with self.same_lock:
            await self.r.set("n", int(await self.r.get("n") or 0) * 2)

class ThreadedTally:
    def __init__(self, r, lock):
        self.r = r
        self.lock = lock

    def read(self):
        with self.lock:
            return int(self.r.get("n") or 0)

    def add(self):
        self.r.set("n", self.read() + 1)

    async def add_in_thread(self):
        await asyncio.to_thread(self.add)
"""
SUITE = """
def test_it(redis_server):
    async def main():
        async with redis.asyncio.from_url(redis_server.url) as r:
            tally = app.Tally(r)
            CALLS
    asyncio.run(main())
"""


@pytest.mark.level(2)
@pytest.mark.parametrize(
    "lock", ["self.lock", "self.semaphore", "self.locks['n']", "self.class_lock", "LOCK"]
)
def test_a_race_is_found_in_a_call_that_holds_a_lock_only_for_its_first_request(search, lock):
    report = search(SUITE.replace("CALLS", "await tally.add()"), RACES, app=APP.replace("THE_LOCK", lock))
    assert [(each["level"], each["function"]) for each in report["findings"]] == [("error", "Tally.add")]


@pytest.mark.level(2)
@pytest.mark.parametrize("lock", ["Lock", "RLock"])
def test_a_race_is_found_if_a_thread_of_the_call_holds_the_lock(search, lock):
    suite = f"""
    def test_it(plain):
        async def main():
            await app.ThreadedTally(plain, threading.{lock}()).add_in_thread()
        asyncio.run(main())
    """
    report = search(suite, RACES, app=APP)
    assert [each["function"] for each in report["findings"]] == ["ThreadedTally.add"]


@pytest.mark.level(2)
def test_calls_that_hold_one_lock_from_their_read_to_their_write_are_checked_and_have_no_race(
    search, monkeypatch
):
    monkeypatch.setattr(schedule, "_STALL_S", math.inf)  # A call that waits for the lock must yield at once.
    calls = "await tally.add_locked(); await tally.double_locked()"
    report = search(SUITE.replace("CALLS", calls), RACES, app=APP)
    assert (report["findings"], report["unchecked"], report["tried"]) == ([], [], 3)


def test_a_held_lock_is_replaced_by_one_free_lock_in_all_places_and_is_put_back():
    lock = threading.Lock()
    state = {"lock": lock, "inner": {"lock": lock}}
    held_locks = HeldLocks([state], ())
    with lock, held_locks.replace():
        assert state["lock"] is state["inner"]["lock"]
        assert not state["lock"].locked()
    assert state == {"lock": lock, "inner": {"lock": lock}}


def test_a_lock_that_is_free_or_was_held_before_the_call_is_not_replaced():
    locks = {"free": threading.Lock(), "signal": asyncio.Semaphore(0)}
    state = locks.copy()
    with HeldLocks([state], ()).replace():
        assert state == locks
