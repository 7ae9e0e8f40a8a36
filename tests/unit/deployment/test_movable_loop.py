"""An event loop whose time can follow real time, be moved by tests, or stand still."""

from __future__ import annotations

import asyncio

import pytest

from pyredis_cluster.deployment.time.movable_loop import MovableClock, MovableLoop
from pyredis_cluster.deployment.waiting import until


def make_movable_loop() -> MovableLoop:
    return MovableLoop(asyncio.get_running_loop())


async def test_timers_fire_in_real_time_if_the_clock_is_not_moved() -> None:
    loop, fired = make_movable_loop(), asyncio.Event()
    loop.call_later(0.002, fired.set)
    async with asyncio.timeout(5):
        await fired.wait()


async def test_pass_until_fires_the_due_timers_in_order() -> None:
    loop = make_movable_loop()
    began_s = loop.time()
    fired: list[tuple[str, float]] = []

    def fire(name: str) -> None:
        fired.append((name, round(loop.time() - began_s)))
        if name == "a":
            loop.call_later(5, fire, "after a")

    for name, delay_s in (("late", 3000), ("c", 30), ("a", 10), ("b", 20)):
        loop.call_later(delay_s, fire, name)
    with loop.moving():
        await loop.pass_until(began_s + 100)
        assert loop.time() - began_s == pytest.approx(100)
    assert fired == [("a", 10), ("after a", 15), ("b", 20), ("c", 30)]
    assert loop.time() - began_s >= 100


async def test_moving_the_clock_shortens_the_wait_for_a_later_timer() -> None:
    loop, fired = make_movable_loop(), asyncio.Event()
    began_s = loop.time()
    loop.call_later(60.002, fired.set)
    with loop.moving():
        await loop.pass_until(began_s + 60)
    async with asyncio.timeout(5):
        await fired.wait()


@pytest.mark.parametrize("gap_s", [1, 0.001])
async def test_callbacks_scheduled_by_a_timer_run_before_the_next_timer_fires(gap_s: float) -> None:
    """Messages that one timer causes are processed before the next timer fires."""
    loop = make_movable_loop()
    order: list[str] = []

    def hop(left: int) -> None:
        if left:
            asyncio.get_running_loop().call_soon(hop, left - 1)
        else:
            order.append("message")

    due_s = loop.time() + 10
    loop.call_at(due_s, hop, 5)
    loop.call_at(due_s + gap_s, order.append, "timer")
    with loop.moving():
        await loop.pass_until(loop.time() + 20)
    assert order == ["message", "timer"]


async def test_a_stopped_clock_fires_only_timers_that_are_already_due() -> None:
    loop = make_movable_loop()
    fired: list[str] = []
    loop.stand_still()
    before_s = loop.time()
    loop.call_later(0.001, fired.append, "later")
    loop.call_later(0, fired.append, "now")
    await asyncio.sleep(0.02)
    assert fired == ["now"]
    assert loop.time() == before_s
    loop.stand_still()
    assert loop.time() == before_s
    loop.go_on()
    await until(lambda: len(fired) == 2, 5, "the timer fired")
    assert loop.time() > before_s


async def test_unix_time_moves_forward_and_back_with_the_clock_of_the_loop() -> None:
    loop = make_movable_loop()
    clock = MovableClock(loop)
    before_ns = clock.unix_ns()
    with loop.moving():
        await loop.pass_until(loop.time() + 3600)
        assert clock.unix_ns() - before_ns == pytest.approx(3600e9, rel=1e-3)
    assert clock.unix_ns() - before_ns == pytest.approx(3600e9, rel=1e-3)
    loop.set_back()
    assert 0 <= clock.unix_ns() - before_ns < 60e9


async def test_cancelled_timers_do_not_fire_and_are_removed() -> None:
    loop = make_movable_loop()
    fired: list[int] = []
    for number in range(10_000):
        loop.call_later(3600, fired.append, number).cancel()
    kept = loop.call_later(3600, fired.append, -1)
    assert len(loop._timers) < 3000
    with loop.moving():
        await loop.pass_until(loop.time() + 3601)
    assert fired == [-1]
    assert not kept.cancelled()


async def test_the_clock_cannot_be_advanced_frozen_or_unfrozen_while_it_is_advancing() -> None:
    loop = make_movable_loop()
    with loop.moving():
        for call in (loop.moving().__enter__, loop.stand_still, loop.go_on):
            with pytest.raises(RuntimeError, match="already being advanced"):
                call()


async def test_next_long_timer_ignores_short_and_cancelled_timers() -> None:
    loop = make_movable_loop()
    began_s = loop.time()
    loop.call_later(0.1, print)
    loop.call_later(50, print).cancel()
    assert loop.next_long_timer_s() == float("inf")
    loop.call_later(100, print)
    assert loop.next_long_timer_s() == pytest.approx(began_s + 100, abs=1)


@pytest.mark.parametrize(("is_frozen", "passed_s"), [(False, 5), (True, 1)])
async def test_real_time_that_passes_during_an_advance_is_added_only_if_the_clock_is_not_frozen(
    is_frozen: bool, passed_s: int
) -> None:
    loop = make_movable_loop()
    loop.patched_ns = 100 * 10**9
    if is_frozen:
        loop.stand_still()
    with loop.moving():
        await loop.pass_until(loop.time() + 1)
        loop.patched_ns += 5 * 10**9
        assert loop.data_unix_ns() / 1e9 == pytest.approx(100 + passed_s)
    assert loop.data_unix_ns() / 1e9 == pytest.approx(100 + passed_s)
