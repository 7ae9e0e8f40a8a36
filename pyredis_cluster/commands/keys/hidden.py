"""Leaves hidden keys out of replies.

Valkey hides the slots that an atomic migration is importing. Redis hides all slots of other shards, unless
CLUSTER SETSLOT has marked them as importing. Its replicas do not have these marks.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, TypeAlias, cast

from pyredis_cluster.commands.arguments.scans import scan_options
from pyredis_cluster.commands.keys.generic import generic
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import Handler, HandlerOf
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.extended_cluster import ExtendedCluster

_Rule: TypeAlias = Callable[[Call], Callable[[int], bool] | None]
"""Returns a function that tells whether a slot is hidden, or None if no slot is."""

_REDIS = "8.4.0"


def _imported(call: Call) -> Callable[[int], bool] | None:
    hidden = call.keyspace.hidden
    return None if hidden is None else hidden.slots.__contains__


def _foreign(call: Call) -> Callable[[int], bool] | None:
    node = call.server.cluster
    return None if node is None else cast("ExtendedCluster", node).is_foreign


def _keys(rule: _Rule, older: HandlerOf[list[bytes]], call: Call, argv: list[bytes]) -> Reply:
    keys, hides = older(call, argv), rule(call)
    return keys if hides is None else [key for key in keys if not hides(key_slot(key))]


def _scan(rule: _Rule, older: HandlerOf[tuple[bytes, list[bytes]]], call: Call, argv: list[bytes]) -> Reply:
    page = older(call, _with_room_for_imports(call, argv))
    hides = rule(call)
    if hides is None:
        return page
    cursor, keys = page
    visible = [key for key in keys if not hides(key_slot(key))]
    hides_all = keys and not visible and all(map(hides, call.db.occupied_slots()))
    return [b"0" if hides_all else cursor, visible]


def _with_room_for_imports(call: Call, argv: list[bytes]) -> list[bytes]:
    """The SCAN request with a COUNT so much higher that imported keys cause no additional calls."""
    hidden = call.keyspace.hidden
    total = len(call.db.values)
    if hidden is None or not total:
        return argv
    try:
        count = scan_options(argv[2:], takes_type=True)[0]
    except CommandError:
        return argv  # The handler reports the errors in their order.
    visible = total - hidden.count(call.db)
    if not visible:
        return argv
    return [*argv, b"COUNT", b"%d" % (min(count, total) * total // visible)]


def _dbsize(rule: _Rule, older: HandlerOf[int], call: Call, argv: list[bytes]) -> Reply:
    """DBSIZE without the hidden keys. A primary counts them, unless an atomic migration is under way."""
    count, hides, node, db = older(call, argv), rule(call), call.server.cluster, call.db
    if hides is None or node is None or (call.keyspace.hidden is None and not node.is_replica):
        return count
    return count - sum(map(db.count_keys_in_slot, filter(hides, db.occupied_slots())))


def _countkeysinslot(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    count, hides = older(call, argv), _foreign(call)
    return 0 if hides is not None and hides(int(argv[2])) else count


def _randomkey(rule: _Rule, older: HandlerOf[bytes | None], call: Call, argv: list[bytes]) -> Reply:
    """RANDOMKEY that picks again if the handler `older` returns a hidden key."""
    key, hides, db = older(call, argv), rule(call), call.db
    if hides is None or key is None or not hides(key_slot(key)):
        return key
    choice = call.server.random.choice
    slots = [slot for slot in db.occupied_slots() if not hides(slot)]
    while slots:
        slots.remove(slot := choice(slots))
        keys = db.keys_in_slot(slot, db.count_keys_in_slot(slot))
        if living := [each for each in keys if db.peek_only(each) is not None]:
            return choice(living)
    return None


for _since, _rule in ((_REDIS, _foreign), ("valkey-9.0.0", _imported)):
    generic.since(_since, "KEYS", wrap=around(partial(_keys, _rule)))
    generic.since(_since, "SCAN", wrap=around(partial(_scan, _rule)))
    generic.since(_since, "DBSIZE", wrap=around(partial(_dbsize, _rule)))
    generic.since(_since, "RANDOMKEY", wrap=around(partial(_randomkey, _rule)))
# Redis only: in Valkey, GETKEYSINSLOT and COUNTKEYSINSLOT still see the keys that a migration hides.
generic.since(_REDIS, "CLUSTER GETKEYSINSLOT", wrap=around(partial(_keys, _foreign)))
generic.since(_REDIS, "CLUSTER COUNTKEYSINSLOT", wrap=around(_countkeysinslot))
