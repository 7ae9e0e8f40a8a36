"""Writes a file completely or not at all."""

from __future__ import annotations

import contextlib
import errno
import os
import secrets
import shutil
import signal
import sys
from collections.abc import Iterator
from typing import BinaryIO

from pyredis_cluster.server.storage.files import force_to_disk, rename


@contextlib.contextmanager
def open_atomically(path: str) -> Iterator[BinaryIO]:
    """Yield a temporary file that replaces `path` if the block succeeds, and is deleted otherwise.

    An existing file keeps its permissions. For a symbolic link, the file that it points to is replaced.
    Devices and pipes cannot be replaced, so they are written directly. Raises OSError.
    """
    exists = os.path.exists(path)
    if not os.path.basename(path) or (exists and not os.path.isfile(path)):
        with open(path, "wb") as file:
            yield file
        return
    if exists and not os.access(path, os.W_OK):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), path)
    target = os.path.realpath(path)
    temporary_path = os.path.join(os.path.dirname(target), f"temp-{secrets.token_hex(8)}.part")
    with _raise_on_sigterm():
        try:
            with open(temporary_path, "xb") as file:
                if exists:
                    shutil.copymode(target, temporary_path)
                yield file
                file.flush()
                force_to_disk(file.fileno())
            rename(temporary_path, target)
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.remove(temporary_path)


@contextlib.contextmanager
def _raise_on_sigterm() -> Iterator[None]:
    """Have SIGTERM raise SystemExit during the with-block, so that `finally` clauses run."""
    previous_handler = signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous_handler)
