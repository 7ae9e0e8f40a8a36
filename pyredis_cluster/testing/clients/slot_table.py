"""Speeds up the start of a redis-py cluster client by skipping its loops over all 16384 slots.

The client still connects and sends CLUSTER SLOTS, and nothing is shared between clients. If the first reply
covers all slots, we cut each range down to two slots before redis-py sees it: 0-5460 becomes 0-1. redis-py
builds its nodes and a short slot table from that, and we extend the table afterwards. Any other reply, and
each later refresh, is left to redis-py.

We patch only the client's own `NodesManager`, and only while it starts. If this version of redis-py lacks an
attribute that the patches need, nothing is patched.
"""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator, Mapping, MutableMapping
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from typing import Any

from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.testing.clients.originals import ClusterNode

_SLOTS_REQUEST = ("CLUSTER SLOTS",)

Nodes = list[Any]
"""The primary of a slot, and then its replicas."""


class _LazyTable(MutableMapping[int, Nodes]):
    """A mapping from slot to nodes that stores slot ranges instead of 16384 entries.

    Lookups search the ranges. Any other operation first builds the full dict, which takes 1 to 2 ms.
    """

    def __init__(self, ranges: list[tuple[range, Nodes]]) -> None:
        self._ranges = ranges
        self._dict: dict[int, Nodes] | None = None

    def _as_dict(self) -> dict[int, Nodes]:
        if self._dict is None:
            filled = {slot: nodes for slots, nodes in self._ranges for slot in slots}
            if self._dict is None:  # Another thread may have filled and changed it meanwhile.
                self._dict = filled
        return self._dict

    def __getitem__(self, slot: int) -> Nodes:
        if self._dict is not None:
            return self._dict[slot]
        for slots, nodes in self._ranges:
            if slot in slots:
                return nodes
        raise KeyError(slot)

    def __setitem__(self, slot: int, nodes: Nodes) -> None:
        self._as_dict()[slot] = nodes

    def __delitem__(self, slot: int) -> None:
        del self._as_dict()[slot]

    def __iter__(self) -> Iterator[int]:
        return iter(self._as_dict())

    def __len__(self) -> int:
        return len(self._as_dict())

    def __repr__(self) -> str:
        return repr(self._as_dict())

    def clear(self) -> None:
        self._as_dict().clear()

    def copy(self) -> dict[int, Nodes]:
        return self._as_dict().copy()


class _ReplyShortener:
    """Shortens a starting client's first CLUSTER SLOTS reply, and later restores the full slot ranges."""

    def __init__(self) -> None:
        self.real_ranges: list[range] = []
        """The full slot ranges of the reply that was shortened; empty if no reply was shortened."""
        self._has_reply = False

    def shorten(self, reply: Any) -> Any:
        """Cut each range in a CLUSTER SLOTS reply down to two slots, which redis-py processes quickly.

        Only the first reply is changed, and only if it covers all slots.
        """
        if self._has_reply:  # redis-py merges it with the earlier ones.
            return reply
        self._has_reply = True
        self.real_ranges = _complete_ranges(reply)
        if not self.real_ranges:
            return reply
        return [[first, min(first + 1, last), *nodes] for first, last, *nodes in reply]

    def extend_table(self, short_table: Mapping[int, Nodes]) -> MutableMapping[int, Nodes]:
        """Return the full slot table, given the one that redis-py built from the shortened reply."""
        shares_lists = all(
            short_table[slots[0]] is short_table[slots[1]] for slots in self.real_ranges if len(slots) > 1
        )
        if shares_lists:
            return _LazyTable([(slots, short_table[slots[0]]) for slots in self.real_ranges])
        # Old versions of redis-py need a separate list for each slot, because MOVED changes it in place.
        return {slot: short_table[slots[0]].copy() for slots in self.real_ranges for slot in slots}


def _complete_ranges(reply: Any) -> list[range]:
    """Return the ranges of a CLUSTER SLOTS reply if they cover each slot exactly once; else []."""
    try:
        ranges = [range(first, last + 1) for first, last, *_ in reply]
    except (TypeError, ValueError):  # A fault can put anything in the reply.
        return []
    next_slot = 0
    for slots in sorted(ranges, key=lambda slots: slots.start):
        if not slots or slots.start != next_slot:
            return []
        next_slot = slots.stop
    return ranges if next_slot == SLOT_COUNT else []


class StartupNodes(list[ClusterNode]):
    """A `startup_nodes` list for a blocking client, which patches the first `NodesManager` that iterates it.

    The manager sends CLUSTER SLOTS in its constructor, so this is the only way to patch it in time.
    """

    _has_hooked = False

    def __iter__(self) -> Iterator[ClusterNode]:
        if not self._has_hooked:
            caller: Any = sys._getframe(1).f_locals.get("self")
            is_manager = _initialize_uses(caller, "create_redis_node", "check_slots_coverage", "slots_cache")
            if is_manager and hasattr(caller, "__dict__"):
                self._has_hooked = True
                caller.initialize = partial(_initialize_blocking, caller)
        return super().__iter__()


def _initialize_uses(manager: object, *names: str) -> bool:
    """Return whether the code of `manager.initialize` refers to all these attribute names.

    This shows whether `manager` is a `NodesManager` of a redis-py version that our patches fit.
    """
    code = getattr(getattr(manager, "initialize", None), "__code__", None)
    return code is not None and set(names).issubset(code.co_names)


def _initialize_blocking(manager: Any, *arguments: Any, **options: Any) -> None:
    """Run the first `initialize` of a blocking client's `NodesManager` without its loop over all slots.

    The manager sees a CLUSTER SLOTS reply with two slots per range; its table is then expanded to the real
    ranges.
    """
    del manager.initialize  # Remove the patch that called this function.
    shortener = _ReplyShortener()
    hooks = ExitStack()
    original_create = manager.create_redis_node
    original_check = manager.check_slots_coverage

    def create_redis_node(*arguments: Any, **options: Any) -> Any:
        client = original_create(*arguments, **options)
        if not shortener.real_ranges:
            _patch_attribute(
                client, "execute_command", partial(execute_and_shorten, client.execute_command), hooks
            )
        return client

    def execute_and_shorten(execute: Any, *request: Any, **options: Any) -> Any:
        reply = execute(*request, **options)
        return shortener.shorten(reply) if request == _SLOTS_REQUEST else reply

    def check_slots_coverage(table: Mapping[int, Nodes]) -> bool:
        return bool(shortener.real_ranges or original_check(table))

    with hooks:
        _patch_attribute(manager, "create_redis_node", create_redis_node, hooks)
        _patch_attribute(manager, "check_slots_coverage", check_slots_coverage, hooks)
        manager.initialize(*arguments, **options)
    if shortener.real_ranges:
        manager.slots_cache = shortener.extend_table(manager.slots_cache)


def _patch_attribute(instance: object, name: str, method: object, hooks: ExitStack) -> None:
    """Override a method on this one `instance`, until `hooks` is closed."""
    setattr(instance, name, method)
    hooks.callback(delattr, instance, name)


def hook_async_client(client: Any) -> None:
    """Make an asyncio cluster client skip its loops over all slots when it first connects."""
    manager: Any = getattr(client, "nodes_manager", None)
    if _initialize_uses(manager, "startup_nodes", "require_full_coverage", "slots_cache", "execute_command"):
        manager.__class__ = _make_hooked_manager_class(manager.__class__)


@cache
def _make_hooked_manager_class(base: Any) -> Any:
    """Return a subclass of `NodesManager` that shortens the reply in its first `initialize`.

    Asynchronous managers have no `__dict__`, so their methods cannot be patched one by one.
    """

    class HookedManager(base):  # type: ignore[misc]
        __slots__ = ()

        async def initialize(self, *arguments: Any, **options: Any) -> None:
            self.__class__ = base
            with _shorten_first_reply(self):
                await self.initialize(*arguments, **options)

    return HookedManager


@contextmanager
def _shorten_first_reply(manager: Any) -> Iterator[None]:
    """Within the block, give an asyncio `NodesManager` a CLUSTER SLOTS reply with only two slots per range.

    Afterwards, expand its slot table to the real ranges. The manager considers the short table incomplete, so
    it is also kept from asking other nodes and from raising an error.
    """
    if logging.getLogger(type(manager).__module__).isEnabledFor(logging.DEBUG):  # It would log missing slots.
        yield
        return
    shortener = _ReplyShortener()
    required_full_coverage = manager.require_full_coverage
    earlier_table = manager.slots_cache
    for name, node in manager.startup_nodes.items():
        manager.startup_nodes[name] = _ShorteningNode(node, manager, shortener)
    try:
        yield
    finally:
        manager.require_full_coverage = required_full_coverage
        for name, node in manager.startup_nodes.items():
            if isinstance(node, _ShorteningNode):
                manager.startup_nodes[name] = node.original
        if shortener.real_ranges and manager.slots_cache is not earlier_table:
            manager.slots_cache = shortener.extend_table(manager.slots_cache)


class _ShorteningNode:
    """Wraps a startup node of an asynchronous client, and cuts each range of CLUSTER SLOTS to two slots."""

    def __init__(self, original: Any, manager: Any, shortener: _ReplyShortener) -> None:
        # Bypass `__setattr__`, which forwards to the wrapped node.
        vars(self).update(original=original, _manager=manager, _shortener=shortener)

    async def execute_command(self, *request: Any, **options: Any) -> Any:
        """Forward a request, and shorten the reply if it is the first one to CLUSTER SLOTS.

        Once any node's reply has been shortened, raise LookupError, so that the manager uses no other node.
        """
        if self._shortener.real_ranges:
            raise LookupError("another node has told all slots")  # The manager skips a node that fails.
        reply = await self.original.execute_command(*request, **options)
        if request == _SLOTS_REQUEST:
            reply = self._shortener.shorten(reply)
        if self._shortener.real_ranges:
            self._manager.require_full_coverage = False
        return reply

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self.original, name, value)
