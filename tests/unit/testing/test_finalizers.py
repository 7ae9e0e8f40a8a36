"""The guard against finalizers endangers no other code, and keeps the user's settings of the collector."""

import gc
import os
import subprocess
import sys
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest

from pyredis_cluster.interpreter import finalizers
from pyredis_cluster.testing.loop_thread import LoopThread
from tests.support.program import wait_until


class Cycle:
    def __init__(self):
        self.cycle = self


@pytest.fixture(autouse=True)
def _restore_collector(_nothing_frozen):
    thresholds = gc.get_threshold()
    yield
    gc.set_threshold(*thresholds)
    gc.unfreeze()
    gc.enable()


@pytest.fixture
def thread(request, monkeypatch):
    """A running `LoopThread`. The parameter is the time until its first full collection."""
    monkeypatch.setattr(finalizers, "_MIN_INTERVAL_S", getattr(request, "param", 1000))
    thread = LoopThread()
    thread.hold()
    yield thread
    thread.release()


def run_inline(thread, function):
    if thread.open_loop is None:
        pytest.skip("needs direct connections")
    wait_until(lambda: thread.run_inline(lambda: [function()]))


def run_program(program):
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr


SCRIPTS_WITH_EAGER_COLLECTIONS = """
import gc
from pyredis_cluster import Server

records = []
gc.callbacks.append(lambda phase, info: records.append({"phase": phase, "info": info}))
SCRIPT = "for i = 1, 3 do redis.call('incr', 'a') end"
with Server() as server:
    server.client().eval(SCRIPT, 0)
    for threshold in (1, 2, 1, 2):
        server.restart()
        client = server.client()
        client.ping()
        gc.set_threshold(threshold, 10, 10**6)
        client.eval(SCRIPT, 0)
        gc.set_threshold(700, 10, 10)
"""


@pytest.mark.level(2)
def test_a_collection_while_a_script_creates_its_greenlet_does_not_crash_python():
    pytest.importorskip("lupa")
    run_program(SCRIPTS_WITH_EAGER_COLLECTIONS)


TUPLES_DURING_COLLECTIONS = """
import gc, sys, threading
from concurrent.futures import ThreadPoolExecutor
from pyredis_cluster.testing.loop_thread import SHARED

def items(started, go_on):
    started.set()
    yield go_on.wait(30)  # Python then shrinks the tuple, which fails if it has a second reference.

def finish_a_tuple(*_):
    if half_built:
        go_on, future = half_built.pop()
        go_on.set()
        errors.append(future.exception())

half_built, errors = [], []
gc.disable()
SHARED.hold()
pool = ThreadPoolExecutor(8)
for _ in range(8):
    started, go_on = threading.Event(), threading.Event()
    half_built.append((go_on, pool.submit(tuple, items(started, go_on))))
    started.wait()
gc.collect()
sys.addaudithook(lambda event, _: event.startswith("gc.") and finish_a_tuple())
gc.callbacks.append(finish_a_tuple)
while half_built:
    SHARED.call(gc.collect)
SHARED.release()
assert not any(errors), errors
"""


@pytest.mark.level(2)
def test_a_thread_can_build_tuples_while_hooks_interrupt_a_collection_in_the_server_thread():
    run_program(TUPLES_DURING_COLLECTIONS)


@pytest.mark.level(2)
def test_garbage_survives_inline_work_and_is_then_freed_by_automatic_collections(thread):
    heap, freed, freed_inline = [], [], []

    def allocate():
        heap.extend([] for _ in range(20_000))

    def work():
        weakref.finalize(Cycle(), freed.append, True)
        allocate()
        freed_inline.extend(freed)

    run_inline(thread, work)
    assert not freed_inline
    wait_until(lambda: allocate() or freed)


@pytest.mark.level(2)
@pytest.mark.parametrize("thread", [0], indirect=True)
def test_garbage_from_the_server_thread_is_freed_while_the_main_thread_waits(thread):
    freed = threading.Event()

    def litter():
        weakref.finalize(Cycle(), thread.call, freed.set)
        gc.collect()

    thread.call(litter)
    assert freed.wait(30)


@pytest.mark.parametrize("turn_off", [gc.disable, lambda: gc.set_threshold(0)], ids=["disable", "threshold"])
def test_nothing_is_collected_while_the_user_has_turned_the_collector_off(thread, turn_off):
    turn_off()
    garbage = weakref.ref(Cycle())
    run_inline(thread, int)
    thread._finalizers._collect()
    assert garbage() is not None


def test_inline_work_restores_the_thresholds_after_an_error(thread):
    gc.set_threshold(123, 4, 5)
    thresholds = gc.get_threshold()
    with pytest.raises(ZeroDivisionError):
        run_inline(thread, lambda: 1 / 0)
    assert gc.get_threshold() == thresholds


def test_settings_that_change_during_inline_work_are_kept(thread):
    run_inline(thread, gc.disable)
    run_inline(thread, lambda: gc.set_threshold(123))
    assert (gc.isenabled(), gc.get_threshold()[0]) == (False, 123)


@pytest.mark.level(2)
def test_another_thread_can_collect_during_inline_work(thread):
    gc.disable()
    garbage = weakref.ref(Cycle())
    with ThreadPoolExecutor(1) as pool:
        run_inline(thread, lambda: pool.submit(gc.collect).result())
    assert garbage() is None


@pytest.mark.level(2)
@pytest.mark.parametrize("user_freezes", [False, True])
def test_only_the_users_objects_stay_frozen_after_a_collection_in_the_server_thread(thread, user_freezes):
    gc.disable()
    garbage = weakref.ref(Cycle())
    if user_freezes:
        gc.freeze()
    thread.call(gc.collect)
    assert garbage() is not None
    gc.collect()
    assert (garbage() is not None) == user_freezes


FORK_DURING_A_PAUSE = """
import gc, os
from pyredis_cluster.interpreter.collector import PAUSE

thresholds = gc.get_threshold()
PAUSE.__enter__()
if os.fork() == 0:
    os._exit(gc.get_threshold() != thresholds)
assert os.wait()[1] == 0
"""


@pytest.mark.level(2)
@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_a_forked_child_does_not_inherit_the_pause_of_the_collector():
    run_program(FORK_DURING_A_PAUSE)


@pytest.mark.level(2)
def test_growth_starts_a_full_collection_long_before_its_timer(thread):
    freed = threading.Event()

    def litter():
        cycle = Cycle()
        cycle.content = [[] for _ in range(sys.getallocatedblocks() // 2 + 300_000)]
        weakref.finalize(cycle, thread.call, freed.set)

    def skip_collection():
        thread.call(gc.collect)
        return freed.is_set()

    gc.set_threshold(10**9)
    thread.call(litter)
    wait_until(skip_collection)


@pytest.mark.level(2)
def test_growth_still_counts_if_another_collection_prevented_the_full_one(thread):
    guard = thread._finalizers

    def try_during_this_collection():
        thread.call(guard._start_collector)
        guard._join_collector()

    def skip_collection():
        thread.call(gc.collect)
        return garbage() is None

    gc.set_threshold(10**9)
    cycle = Cycle()
    cycle.content = [[] for _ in range(sys.getallocatedblocks() // 2 + 300_000)]
    garbage = weakref.ref(cycle)
    weakref.finalize(Cycle(), try_during_this_collection)
    gc.collect()
    del cycle
    wait_until(skip_collection)


@pytest.mark.level(2)
def test_a_skipped_collection_waits_for_the_timer_if_nothing_grows(thread):
    gc.disable()
    thread.call(gc.collect)
    assert thread.call(lambda: thread._finalizers._collection_timer) is not None


def test_a_collection_in_the_server_thread_does_not_let_other_threads_run(thread, monkeypatch):
    """Their `gc.collect()` would do nothing. Waking the loop writes to a socket, which releases the GIL."""

    def collect():
        with monkeypatch.context() as patch:
            patch.setattr(thread.loop, "_write_to_self", lambda: wakeups.append(True))
            gc.collect()

    wakeups = []
    thread.call(collect)
    assert not wakeups
