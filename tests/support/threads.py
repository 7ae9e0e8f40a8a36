"""The threads of this process, for tests that look for leaks."""

import sys
import threading
import traceback

from pyredis_cluster.server import real_time


def running_threads():
    """The name of each thread by its ID. Where gevent is installed, `threading` does not list ours."""
    names = {thread.ident: thread.name for thread in threading.enumerate()}
    for identifier, innermost in sys._current_frames().items():
        for frame, _ in traceback.walk_stack(innermost):
            if frame.f_code is real_time._run_named.__code__:
                names[identifier] = frame.f_locals["name"]
    return names
