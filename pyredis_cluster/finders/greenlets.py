"""Finds the stacks of the greenlets that wait in a hub of gevent. No thread shows these stacks."""

from __future__ import annotations

import gc
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final
from weakref import WeakKeyDictionary

from pyredis_cluster.interpreter.threads import is_patched_by_gevent

_KNOWN: Final[WeakKeyDictionary[Any, None]] = WeakKeyDictionary()
"""The hubs and greenlets that have been found so far."""


def waiting_frames() -> Iterator[FrameType]:
    """Yield the innermost frame of each waiting greenlet, if gevent has patched the sockets.

    Known greenlets come first. Only a caller that wants more pays for a scan of the process's objects.
    """
    if not is_patched_by_gevent("socket"):
        return
    known = [greenlet for reference in _KNOWN.keyrefs() if (greenlet := reference()) is not None]
    yield from _frames_of(known)
    hub_class = sys.modules["gevent.hub"].Hub
    hubs = [greenlet for greenlet in known if isinstance(greenlet, hub_class)]
    found = _find_new_greenlets(hub_class, *hubs)
    if new_hubs := [greenlet for greenlet in found if isinstance(greenlet, hub_class)]:
        found += _find_new_greenlets(*new_hubs)
    yield from _frames_of(found)


def _find_new_greenlets(*targets: object) -> list[Any]:
    """Return the unknown greenlets that refer to one of `targets`, and their parents. O(all objects).

    gevent has no list of greenlets. But a hub refers to its class, and a spawned greenlet to its hub. The
    hub's parent is the main greenlet of its thread.
    """
    greenlet_class = sys.modules["greenlet"].greenlet
    found = []
    for referrer in gc.get_referrers(*targets):
        if not issubclass(type(referrer), greenlet_class):
            continue
        for greenlet in (referrer, referrer.parent):
            if greenlet is not None and greenlet not in _KNOWN:
                _KNOWN[greenlet] = None
                found.append(greenlet)
    return found


def _frames_of(greenlets: list[Any]) -> Iterator[FrameType]:
    for greenlet in greenlets:
        if (frame := greenlet.gr_frame) is not None:  # A running or dead greenlet has none.
            yield frame


def main_frame() -> FrameType | None:
    """Return the innermost frame of this thread's main greenlet, or None if that is running."""
    module = sys.modules.get("greenlet")
    if module is None:
        return None
    greenlet = module.getcurrent()
    while greenlet.parent is not None:
        greenlet = greenlet.parent
    return greenlet.gr_frame  # type: ignore[no-any-return]
