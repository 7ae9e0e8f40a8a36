"""The guard against finalizers holds all objects during a collection, even those that are being built."""

import subprocess
import sys

import pytest

FIRST_STRAND_OF_EACH_THREAD = """
import asyncio, gc, threading
from pyredis_cluster.scripting.strand import Strand
from pyredis_cluster.testing.finalizers import FinalizerGuard

def collect_after(allocation_count, guard):
    strand = Strand()
    dicts = [{} for _ in range(100)]  # This empties Python's free list, so that a new dict is allocated.
    gc.collect(0)
    gc.set_threshold(allocation_count, 10**6, 10**6)
    guard.enter()
    results.append(strand.run(int))
    guard.leave()
    strand.abandon()

results = []
with FinalizerGuard(asyncio.new_event_loop()) as guard:
    for allocation_count in range(1, 31):
        thread = threading.Thread(target=collect_after, args=(allocation_count, guard))
        thread.start()
        thread.join()
print(len(results))
"""


@pytest.mark.slow
def test_a_collection_while_a_thread_creates_its_first_greenlet_does_not_crash_python():
    pytest.importorskip("greenlet")
    output = subprocess.check_output([sys.executable, "-c", FIRST_STRAND_OF_EACH_THREAD], text=True)
    assert output.strip() == "30"


TUPLES_DURING_COLLECTIONS = """
import gc, sys
from concurrent.futures import ThreadPoolExecutor
from pyredis_cluster import Server
from pyredis_cluster.finders.guard.guard import _add_audit_hook
from pyredis_cluster.testing.loop_thread import SHARED

def collect():
    for generation in (0, 1, 2) * 3:
        gc.collect(generation)

def items():
    "End as soon as this thread sees that an old object is held. Python then shrinks the tuple."
    yield 1
    usual_count = sys.getrefcount(heap)
    while sys.getrefcount(heap) == usual_count and not collecting.done():
        pass

_add_audit_hook()
sys.setswitchinterval(0.0001)
heap = [[] for _ in range(300_000)]  # Listing these takes long enough for this thread to ask for its turn.
with Server(), ThreadPoolExecutor(1) as pool:
    collecting = pool.submit(SHARED.call, collect)
    while not collecting.done():
        tuple(items())
    collecting.result()
"""


@pytest.mark.slow
def test_a_thread_can_build_a_tuple_during_collections_after_a_search_has_added_its_audit_hook():
    done = subprocess.run([sys.executable, "-c", TUPLES_DURING_COLLECTIONS], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
