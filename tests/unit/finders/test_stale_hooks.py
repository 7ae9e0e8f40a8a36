"""A finalizer may remove our trace or profile function just as Python is about to call it."""

import gc
import os
import subprocess
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest

from pyredis_cluster.finders.record.tracer import Tracer
from tests.unit.finders.rehearsing import rehearse

# The threads spin, because any call would remove a stale hook too early, or begin the collection elsewhere.
APPLICATION = """
import gc, sys, threading
from concurrent.futures import ThreadPoolExecutor

from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.record.tracer import Tracer

is_spinning = may_call = has_called = False

class Client:
    def __init__(self, on_close):
        self.cycle = self
        self.on_close = on_close

    def __del__(self):
        self.on_close()

def collect_at_next_allocation(on_close=int):
    gc.collect()
    Client(on_close)
    gc.set_threshold(1)

def do_nothing():
    pass

def work():
    global is_spinning, has_called
    is_spinning = True
    while not may_call:
        pass
    do_nothing()
    has_called = True

def outlive(block, start):
    global may_call
    with block():
        start()
        while not is_spinning:
            pass
    collect_at_next_allocation()
    may_call = True
    while not has_called:
        pass

def tracing():
    return Tracer().trace()

def guarding():
    return Guard(SideEffectPolicy(print, None), is_flushed=False, harmless_packages=()).observe_test()

def stop_tracing_in_finalizer():
    with tracing():
        collect_at_next_allocation(lambda: sys.settrace(None))
        do_nothing()

def start_thread():
    threading.Thread(target=work).start()

pool = ThreadPoolExecutor(1)
pool.submit(int).result()
"""
SCENARIOS = {
    "a thread outlives the tracer": "outlive(tracing, start_thread)",
    "a job outlives the tracer": "outlive(tracing, lambda: pool.submit(work))",
    "a thread outlives the guard": "outlive(guarding, start_thread)",
    "tracing stops early": "stop_tracing_in_finalizer()",
}


@pytest.mark.level(2)
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_python_does_not_crash_if_a_finalizer_removes_a_hook(tmp_path, scenario):
    script = tmp_path / "application.py"
    script.write_text(APPLICATION + SCENARIOS[scenario])
    environment = os.environ | {"PYTHONMALLOC": "debug"}  # This overwrites freed objects.
    command = [sys.executable, "-X", "faulthandler", script]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")


def test_a_thread_keeps_only_its_last_stale_trace_function():
    def call_application():
        pass

    functions = []
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        for _ in range(3):
            with Tracer().trace():
                functions.append(weakref.ref(pool.submit(sys.gettrace).result()))
            pool.submit(call_application).result()
        assert [function() is not None for function in functions] == [False, False, True]


def test_the_thread_of_the_test_does_not_keep_the_guard_alive():
    functions = []
    rehearse(lambda: functions.append(weakref.ref(sys.getprofile())))
    gc.collect()
    assert functions[0]() is None
