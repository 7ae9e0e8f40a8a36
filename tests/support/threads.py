"""The threads of this process, for tests that look for leaks."""

import os
import threading

from pyredis_cluster.interpreter.threads import _NAMES


def running_threads():
    """The name of each thread by its ID. Where gevent is installed, `threading` does not list ours."""
    names = {thread.ident: thread.name for thread in threading.enumerate()}
    return names | {ident: name for (pid, ident), name in _NAMES.copy().items() if pid == os.getpid()}
