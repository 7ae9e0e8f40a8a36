"""The threads of this process, for tests that look for leaks."""

import os
import threading

from pyredis_cluster.interpreter import threads


def running_threads():
    """The name of each thread by its ID. Where gevent is installed, `threading` does not list ours."""
    names = {thread.ident: thread.name for thread in threading.enumerate()}
    # As a global of this module, the dictionary would look like a changing setting to a bug search.
    hidden = threads._NAMES.copy()
    return names | {ident: name for (pid, ident), name in hidden.items() if pid == os.getpid()}
