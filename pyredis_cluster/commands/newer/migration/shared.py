"""Effects of atomic slot migration in Redis and Valkey: keys are hidden, and CLUSTER SETSLOT is refused."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.cluster import cluster_node
from pyredis_cluster.execution.additions import Additions, around
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import ADMIN, NO_ASYNC_LOADING, STALE, Handler, Wrap
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.slot_migrations import SlotMigrations
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.keyspace.hidden_slots import HiddenSlots

REDIS: Final = "8.4.0"
VALKEY: Final = "valkey-9.0.0"
FLAGS: Final = ADMIN | STALE | NO_ASYNC_LOADING
_BOTH: Final = f"{REDIS},{VALKEY}"

cluster = Additions("cluster")


def migrations_of(call: Call) -> SlotMigrations:
    """The migrations of this node. Raises CommandError if this server is not a cluster node."""
    cluster_node(call)
    assert call.server.slot_migrations is not None
    return call.server.slot_migrations


def figure(server: ServerState, name: str) -> int:
    """The slot migration statistic `name` for INFO, such as `tasks`; 0 outside a cluster."""
    return server.slot_migrations.figures()[name] if server.slot_migrations is not None else 0


def _setslot(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    if not cluster_node(call).is_replica and not call.session.obeys:
        migrations_of(call).check_setslot(integer_or_none(argv[2]))
    return older(call, argv)


def _hiding(correct: Callable[[HiddenSlots, Reply], Reply]) -> Wrap:
    """Make a handler wrapper that removes keys from the reply if a slot migration hides them from clients.

    `correct` gets the hidden slots and the original reply, and returns the reply to send.
    """

    def run(older: Handler, call: Call, argv: list[bytes]) -> Reply:
        reply, hidden = older(call, argv), call.keyspace.hidden
        return reply if hidden is None else correct(hidden, reply)

    return around(run)


def _visible_keys(hidden: HiddenSlots, keys: Reply) -> Reply:
    return list(hidden.visible(keys))


def _visible_page(hidden: HiddenSlots, page: Reply) -> Reply:
    cursor, keys = page
    return [cursor, _visible_keys(hidden, keys)]


def _dbsize(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    hidden = call.keyspace.hidden
    return older(call, argv) - (0 if hidden is None else hidden.count(call.db))


def _countkeysinslot(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    count, hidden = older(call, argv), call.keyspace.hidden
    return 0 if hidden is not None and int(argv[2]) in hidden.slots else count


def _randomkey(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """RANDOMKEY that picks again if the handler `older` returns a key hidden by a slot migration."""
    key, hidden, db = older(call, argv), call.keyspace.hidden, call.db
    if hidden is None or key is None or not hidden.hides(key):
        return key
    choice = call.server.random.choice
    slots = [slot for slot in db.occupied_slots() if slot not in hidden.slots]
    while slots:
        slots.remove(slot := choice(slots))
        keys = db.keys_in_slot(slot, db.count_keys_in_slot(slot))
        if living := [each for each in keys if db.peek_only(each) is not None]:
            return choice(living)
    return None


cluster.since(_BOTH, "CLUSTER SETSLOT", wrap=around(_setslot))
cluster.since(_BOTH, "KEYS", wrap=_hiding(_visible_keys))
cluster.since(_BOTH, "SCAN", wrap=_hiding(_visible_page))
cluster.since(_BOTH, "DBSIZE", wrap=around(_dbsize))
cluster.since(_BOTH, "RANDOMKEY", wrap=around(_randomkey))
# Redis only: in Valkey, GETKEYSINSLOT and COUNTKEYSINSLOT still see the keys that a migration hides.
cluster.since(REDIS, "CLUSTER GETKEYSINSLOT", wrap=_hiding(_visible_keys))
cluster.since(REDIS, "CLUSTER COUNTKEYSINSLOT", wrap=around(_countkeysinslot))
