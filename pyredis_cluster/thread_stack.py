"""Tells whether the current thread has a large C stack. With musl, threads get only 128 KiB by default."""

from __future__ import annotations

import os
import sys
import threading
from typing import Final

_LARGE_BYTES: Final = 1 << 20
_ATTRIBUTE_BYTES: Final = 256
"""More than a `pthread_attr_t` takes on any system."""


class CurrentStack(threading.local):
    """`is_large` tells whether the thread that reads it has 1 MiB or more. Each thread measures that once."""

    def __init__(self) -> None:
        self.is_large = _has_large_stack()


def _has_large_stack() -> bool:
    if sys.platform == "win32":
        return True  # No thread reserves less than python.exe does, which is 2 MB.
    # The first stack of a Linux process grows on demand, and musl reports only its present size.
    if sys.platform == "linux" and threading.get_native_id() == os.getpid():
        return True
    try:
        return _read_stack_bytes() >= _LARGE_BYTES
    except (ImportError, AttributeError, OSError):  # The system does not tell.
        return False


def _read_stack_bytes() -> int:
    import ctypes

    libc = ctypes.CDLL(None)
    libc.pthread_self.restype = ctypes.c_void_p
    thread = ctypes.c_void_p(libc.pthread_self())
    if sys.platform == "darwin":
        libc.pthread_get_stacksize_np.restype = ctypes.c_size_t
        return int(libc.pthread_get_stacksize_np(thread))
    attributes = ctypes.create_string_buffer(_ATTRIBUTE_BYTES)
    size = ctypes.c_size_t()
    if libc.pthread_getattr_np(thread, attributes) == 0:
        libc.pthread_attr_getstacksize(attributes, ctypes.byref(size))
        libc.pthread_attr_destroy(attributes)
    return size.value
