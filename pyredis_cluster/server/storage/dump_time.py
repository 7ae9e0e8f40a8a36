"""Finds out when the snapshot in a dump was taken, whichever server has written it."""

from __future__ import annotations

import os
import re
from typing import Final

from pyredis_cluster.persistence.rdb.header_fields import read_header_fields

HEAD_BYTES: Final = 1 << 20
"""So much of a dump's start has all its auxiliary fields."""
_SECOND_NS: Final = 1_000_000_000


def read_dump_time_ns(path: str, head: bytes) -> int:
    """Return the Unix time of the dump at `path`, which begins with `head`; 0 if it has none. Raises OSError.

    A node with an `ImportLog` records the exact time. Other servers record only the second.
    """
    fields = read_header_fields(head)
    if exact_ns := _highest_number(fields.get(b"ctime-ns", b"")):
        return exact_ns
    second_ns = _SECOND_NS * _highest_number(fields.get(b"ctime", b""))
    # Version 0.8.0 listed the earlier files of its import log, whose names have their times.
    if covered_ns := _highest_number(fields.get(b"covered-imports", b"")):
        return max(second_ns, covered_ns)
    # A modification time outside that second may be the time of a copy.
    modified_ns = os.stat(path).st_mtime_ns
    return modified_ns if 0 <= modified_ns - second_ns < _SECOND_NS else second_ns


def _highest_number(text: bytes) -> int:
    return max(map(int, re.findall(rb"\d{1,20}", text)), default=0)
