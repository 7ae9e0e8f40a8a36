"""Has a connection of redis-py or valkey-py note the call site of each request, for a test's report."""

from __future__ import annotations

import contextlib
import inspect
import sys
import weakref
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any, TypeVar

from pyredis_cluster.protocol.addresses import format_address
from pyredis_cluster.testing.clients.leftovers import connection_pools
from pyredis_cluster.testing.running_test import RUNNING_TEST

if TYPE_CHECKING:
    Mixin = Any  # The real base is a class of either client library.
else:
    Mixin = object

_Client = TypeVar("_Client")


class CallSiteNotes(Mixin):  # type: ignore[misc]
    """A subclass calls `_note_call_site` in `send_packed_command`."""

    _get_noted_stream: Callable[[], object] = type(None)
    _noted_addresses = ("", "")

    def _note_call_site(self, stream: Any) -> None:
        """`stream` is the socket or writer. Without one, the handshake that follows notes the call site."""
        test = RUNNING_TEST
        if stream is None or test.mode == "off":
            return
        try:
            if self._get_noted_stream() is not stream:
                self._noted_addresses = _read_addresses(stream)
                self._get_noted_stream = weakref.ref(stream)
            test.call_sites[self._noted_addresses] = test.finder.find(sys._getframe(2))
        except Exception:  # A test may have mocked anything here, and its result must stay the same.
            test.call_sites.pop(self._noted_addresses, None)


def _read_addresses(stream: Any) -> tuple[str, str]:
    if hasattr(stream, "get_extra_info"):
        own, peer = stream.get_extra_info("sockname"), stream.get_extra_info("peername")
    else:
        own, peer = stream.getsockname(), stream.getpeername()
    return format_address(*own[:2]), format_address(*peer[:2])


class BlockingNotes(CallSiteNotes):
    """The mixin for a blocking connection."""

    def send_packed_command(self, command: Any, check_health: bool = True) -> Any:
        self._note_call_site(getattr(self, "_sock", None))
        return super().send_packed_command(command, check_health=check_health)


class AsyncNotes(CallSiteNotes):
    """The mixin for an asyncio connection."""

    async def send_packed_command(self, command: Any, check_health: bool = True) -> Any:
        self._note_call_site(getattr(self, "_writer", None))
        return await super().send_packed_command(command, check_health=check_health)


@cache
def add_notes(connection_class: Any) -> Any:
    """Return a subclass of the same name that notes call sites."""
    if not isinstance(connection_class, type) or issubclass(connection_class, CallSiteNotes):
        return connection_class
    is_async = inspect.iscoroutinefunction(getattr(connection_class, "disconnect", None))
    bases = (AsyncNotes if is_async else BlockingNotes, connection_class)
    return type(connection_class.__name__, bases, {"__module__": connection_class.__module__})


def noting_call_sites(client: _Client) -> _Client:
    """Have the future connections of a client note their call sites, and return it.

    A connection pool that the user has supplied is left alone.
    """
    if RUNNING_TEST.mode != "off" and getattr(client, "auto_close_connection_pool", True):
        with contextlib.suppress(AttributeError):  # Another version of redis-py, or a mock.
            _replace_connection_classes(client)
    return client


def _replace_connection_classes(client: Any) -> None:
    pools = connection_pools(getattr(client, "connection_pool", client))
    options = getattr(client, "connection_kwargs", {})
    if "connection_class" in options:  # An asyncio cluster client, which has not connected yet.
        options["connection_class"] = add_notes(options["connection_class"])
        pools += client.nodes_manager.startup_nodes.values()
    for pool in pools:
        pool.connection_class = add_notes(pool.connection_class)
