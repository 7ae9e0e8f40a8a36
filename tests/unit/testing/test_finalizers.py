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
