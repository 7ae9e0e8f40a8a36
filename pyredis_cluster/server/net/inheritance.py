"""Notes the servers' sockets, so that a process that is forked from a test can give up its copies.

A copy would keep a port in use, or a connection open, after the server has closed it.
"""

from __future__ import annotations

import os
from io import FileIO
from typing import Final, Protocol, TypeVar
from weakref import ref


class _Open(Protocol):
    def fileno(self) -> int: ...


_OpenT = TypeVar("_OpenT", bound=_Open)

_OWNERS: Final[dict[int, ref[_Open]]] = {}
"""By file descriptor. Without callbacks, in which the exception of a signal's handler would get lost."""


def not_inherited(owner: _OpenT) -> _OpenT:
    """Note an open socket or file for `drop_inherited`, and return it."""
    _OWNERS[owner.fileno()] = ref(owner)
    return owner


def list_noted() -> list[object]:
    """Return the noted sockets and files that still exist. Any thread may call this."""
    return [owner for reference in list(_OWNERS.values()) if (owner := reference()) is not None]


def drop_inherited() -> None:
    """In a forked process, replace the noted descriptors by the null device, which their owners may close."""
    with FileIO(os.devnull) as null:
        while _OWNERS:
            descriptor, reference = _OWNERS.popitem()
            if (owner := reference()) is not None and owner.fileno() == descriptor >= 0:
                os.dup2(null.fileno(), descriptor, inheritable=False)
