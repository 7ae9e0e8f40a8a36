"""Reading the frames of a busy thread does not crash Python, and leaves the garbage collector as it was."""

import gc
import subprocess
import sys

import pytest

from pyredis_cluster.server.thread_frames import reading_other_threads

# Each collection lets the busy thread run, as a finalizer or another entry of `gc.callbacks` may.
SCRIPT = """
import gc, sys, threading, time
from unittest.mock import Mock

from pyredis_cluster.finders.callers import find_caller
from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.record.caller_finder import CallerFinder
from pyredis_cluster.server.real_time import find_threads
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
        "find_threads('name')",
        "find_leftover(thread, 'test')",
        "UnfinishedWork('test', sys._getframe()).is_finished_by(thread)",
    ],
)
def test_a_thread_may_return_from_its_frames_while_they_are_read(reading):
    command = [sys.executable, "-X", "faulthandler", "-c", SCRIPT % reading]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 0, done.stderr


def test_the_thresholds_are_restored_after_an_error(thresholds):
    with pytest.raises(KeyError), reading_other_threads():
        raise KeyError
    assert gc.get_threshold() == thresholds


@pytest.mark.usefixtures("thresholds")
def test_a_threshold_that_is_set_meanwhile_stays():
    with reading_other_threads():
        gc.set_threshold(1234)
    assert gc.get_threshold()[0] == 1234
