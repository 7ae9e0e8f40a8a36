"""The pause of the collector prevents the crashes of Python 3.11, and leaves the collector as it was."""

import ast
import gc
import subprocess
import sys
import threading

import pytest

from pyredis_cluster.finders.syntax import parse_source
from pyredis_cluster.interpreter.collector import PAUSE

# Each collection lets the busy thread run, as a finalizer or another entry of `gc.callbacks` may.
SCRIPT = """
import gc, sys, threading, time
from unittest.mock import Mock

from pyredis_cluster.finders.callers import find_caller
from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.record.caller_finder import CallerFinder
from pyredis_cluster.testing.clients.workers import UnfinishedWork, find_leftover

def descend(depth):
    descend(depth - 1) if depth else time.sleep(0.0002)

def work():
    while True:
        descend(400)
        time.sleep(0.0002)

thread = threading.Thread(target=work, daemon=True)
thread.start()
request = Mock(**{"session.address": "127.0.0.1:1"})
policy = Mock(**{"rehearsed.needs_queue_scan": False})
gc.callbacks.append(lambda *_: time.sleep(0.0001))
gc.set_threshold(20)
for _ in range(50):
    time.sleep(0.0003)
    %s
"""


@pytest.fixture
def thresholds():
    before = gc.get_threshold()
    yield before
    gc.set_threshold(*before)


@pytest.mark.level(2)
@pytest.mark.parametrize(
    "reading",
    [
        "find_caller(request.session.address)",
        "CallerFinder(None, finds_callers=True).find(request, None, None, None, continues_batch=False)",
        "HandoverWatch(policy).note_existing_workers()",
        "find_leftover(thread, 'test')",
        "UnfinishedWork('test', sys._getframe()).is_finished_by(thread)",
    ],
)
def test_a_thread_may_return_from_its_frames_while_they_are_read(reading):
    command = [sys.executable, "-X", "faulthandler", "-c", SCRIPT % reading]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0, done.stderr


def test_the_thresholds_are_restored_after_an_error(thresholds):
    with pytest.raises(KeyError), PAUSE:
        raise KeyError
    assert gc.get_threshold() == thresholds


@pytest.mark.usefixtures("thresholds")
def test_a_threshold_that_is_set_meanwhile_stays():
    with PAUSE:
        gc.set_threshold(1234)
    assert gc.get_threshold()[0] == 1234


@pytest.mark.parametrize("first_to_leave", [0, 1])
def test_a_pause_lasts_until_the_last_of_two_threads_leaves(thresholds, first_to_leave):
    def hold(entered, may_leave):
        with PAUSE:
            entered.set()
            may_leave.wait(30)

    holders = []
    for _ in range(2):
        entered, may_leave = threading.Event(), threading.Event()
        holders.append((threading.Thread(target=hold, args=(entered, may_leave)), may_leave))
        holders[-1][0].start()
        assert entered.wait(30)
    for thread, may_leave in (holders[first_to_leave], holders[1 - first_to_leave]):
        assert gc.get_threshold()[0] == 0
        may_leave.set()
        thread.join()
    assert gc.get_threshold() == thresholds


@pytest.mark.usefixtures("thresholds")
def test_a_finalizer_that_parses_code_does_not_break_the_parsing_of_a_source_file():
    class Parser:
        def __del__(self):
            ast.parse("1")

    gc.collect()
    garbage = Parser()
    garbage.cycle = garbage
    gc.set_threshold(100)
    del garbage
    assert len(parse_source("def f(): return [1, 2]\n" * 500).body) == 500
