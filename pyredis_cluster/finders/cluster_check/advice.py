"""Fits the advice of a finding to the library that has sent the request.

The rules' own advice names no library. A client library names itself with CLIENT SETINFO, which Redis has
from 7.2 on. Bull and BullMQ use another library's connection, so they are recognized by their keys.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.finders.cluster_check import rules

_PYTHON_HINTS: Final = {
    rules.TRANSACTION.name: "In {library}, pipeline(transaction=False) sends no MULTI. For a plain "
    "pipeline(), its cluster client silently leaves out MULTI, so that it is not atomic.",
    rules.ONE_NODE.name: 'In {library}, pass target_nodes="primaries".',
    rules.SPLIT.name: "In {library}, MGET and MSET are split only by mget_nonatomic and mset_nonatomic.",
    f"{rules.REFUSED_COMMAND.name} keys": "In {library}, that is scan_iter().",
}
_IOREDIS_HINTS: Final = {
    rules.TRANSACTION.name: "In {library}, send them one by one, as with Promise.all: its cluster client "
    "also refuses a pipeline() with keys of several nodes.",
    rules.ONE_NODE.name: 'In {library}, send it to each of cluster.nodes("master").',
    rules.SPLIT.name: "{library} does not split it: it fails with CROSSSLOT.",
    f"{rules.REFUSED_COMMAND.name} keys": "In {library}, that is scanStream().",
}
_NODE_REDIS_HINTS: Final = {
    rules.TRANSACTION.name: "In {library}, send them one by one, as with Promise.all: its cluster client "
    "sends all of execAsPipeline() to one node.",
    rules.ONE_NODE.name: "In {library}, send it to cluster.nodeClient(node) for each of cluster.masters.",
    rules.SPLIT.name: "{library} 5 does not split it: it fails with CROSSSLOT.",
    f"{rules.REFUSED_COMMAND.name} keys": "In {library}, that is scanIterator().",
}
_HINTS: Final = {
    "redis-py": _PYTHON_HINTS,
    "valkey-py": _PYTHON_HINTS,
    "ioredis": _IOREDIS_HINTS,
    "node-redis": _NODE_REDIS_HINTS,
}
"""By library, and then by the name of a rule, which a command may follow."""

_BULL_ADVICE: Final = (
    "These are keys of Bull or BullMQ. Give all queues and workers of one name a `prefix` option with a hash "
    "tag, as in {prefix: '{mail}'}, or put the tag into the queue's name, as in '{mail}'."
)
_RULES_OF_SLOTS: Final = frozenset(
    rule.name for rule in (rules.CROSS_SLOT, rules.TRANSACTION, rules.UNDECLARED_KEY, rules.SPLIT)
)
_BULL_DEFAULT_PREFIX: Final = b"bull:"
_BULL_KEY_ENDS: Final = frozenset(
    b"wait active delayed paused completed failed stalled stalled-check priority prioritized meta meta-paused"
    b" marker events id".split()
)
_BULL_OWN_KEY_ENDS: Final = frozenset({b"wait", b"stalled", b"stalled-check", b"meta-paused", b"marker"})
"""The other ends are common in queues that applications build themselves."""
_MIN_BULL_KEY_ENDS: Final = 3


def choose_advice(rule: rules.Rule, command: str, library_name: bytes, keys: Sequence[bytes]) -> str:
    """Return the advice for a request that breaks `rule`.

    `library_name` is the client's LIB-NAME, such as `redis-py(django-redis_v5)`, and may be empty. `keys` are
    all keys that the request is known to use.
    """
    if rule.name in _RULES_OF_SLOTS and _are_keys_of_bull(keys):
        return _BULL_ADVICE
    library, _, _ = library_name.decode("latin-1").partition("(")
    hints = _HINTS.get(library, {})
    hint = hints.get(f"{rule.name} {command}") or hints.get(rule.name)
    if hint is None:
        return rule.advice
    return f"{rule.advice} {hint.format(library=library)}"


def _are_keys_of_bull(keys: Sequence[bytes]) -> bool:
    """Return whether the keys are those of a Bull queue without a hash tag, such as `bull:mail:wait`."""
    untagged = [key for key in keys if b"{" not in key]
    if any(key.startswith(_BULL_DEFAULT_PREFIX) and key.count(b":") >= 2 for key in untagged):
        return True
    ends = {key.rpartition(b":")[2] for key in untagged} & _BULL_KEY_ENDS
    return len(ends) >= _MIN_BULL_KEY_ENDS and bool(ends & _BULL_OWN_KEY_ENDS)
