"""Moves one slot a step at a time, with the commands of `redis-cli --cluster reshard`.

The next step follows from the state of the nodes, so a migration that began elsewhere can be continued.
"""

from __future__ import annotations

from typing import Final

from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.admin.slot_view import SlotView
from pyredis_cluster.cli.web.client import NodeClient
from pyredis_cluster.cli.web.plans import ActionRequest, Plan, Step
from pyredis_cluster.cli.web.watched_nodes import RefusalError
from pyredis_cluster.diagnosis.survey import Facts, OpenSlot
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.protocol.addresses import split_address

_MAX_KEYS_PER_STEP: Final = 1000
_MIGRATE_TIMEOUT_MS: Final = 5000


async def plan_next_step(action: ActionRequest, client: NodeClient, login: Credentials) -> Plan:
    """Plan the next step of moving one slot to another primary.

    The request's fields `first` and `to` give the slot and the target. The steps are, in order: SETSLOT
    IMPORTING, SETSLOT MIGRATING, MIGRATE until no key is left, and SETSLOT NODE. `login` is for the target,
    and is passed to MIGRATE. Raises RefusalError.
    """
    slot = action.slot("first")
    target = action.primary("to")
    owners = [node for node in action.survey.running if node.itself and node.itself.slots >> slot & 1]
    source = next((node for node in owners if node is not target), None)
    if source is None:
        raise RefusalError(
            f"{target.address} has slot {slot} already." if owners else f"No running node owns slot {slot}."
        )
    importing = _find_open_slot(target, slot)
    migrating = _find_open_slot(source, slot)
    if migrating is not None and migrating.other_id != target.node_id:
        raise RefusalError(f"Slot {slot} is moving to {action.survey.name_of(migrating.other_id)} already.")
    if importing is None:
        words = ("CLUSTER", "SETSLOT", slot, "IMPORTING", source.node_id)
        return Plan(f"Tell {target.address} to import slot {slot}", [Step(target.address, words)])
    if importing.other_id != source.node_id:  # The target has missed a failover of the source.
        steps = [
            Step(target.address, ("CLUSTER", "SETSLOT", slot, how, source.node_id))
            for how in ("NODE", "IMPORTING")
        ]
        return Plan(f"Tell {target.address} that {source.address} now owns slot {slot}", steps)
    if migrating is None:
        words = ("CLUSTER", "SETSLOT", slot, "MIGRATING", target.node_id)
        return Plan(f"Tell {source.address} to migrate slot {slot}", [Step(source.address, words)])
    request = [b"CLUSTER", b"GETKEYSINSLOT", b"%d" % slot, b"%d" % _MAX_KEYS_PER_STEP]
    keys = sorted([key.text for key in (await client.call(source.address, request)).items])
    if not keys:
        # The survey may be older than a failover. The new primary would delete the keys that it got since.
        nodes = await client.call(source.address, [b"CLUSTER", b"NODES"])
        if nodes.is_error or slot not in SlotView(nodes.text.decode(errors="replace"), slot).myself().slots:
            raise RefusalError(f"{source.address} no longer owns slot {slot}. Take the next step again.")
        words = ("CLUSTER", "SETSLOT", slot, "NODE", target.node_id)
        steps = [Step(node.address, words) for node in (target, source)]
        return Plan(f"Make {target.address} the owner of slot {slot}", steps)
    if not importing.keys:
        # Move only half of the keys at first, so that the user can see ASK for some keys and not for others.
        keys = keys[: (len(keys) + 1) // 2]
    host, port = split_address(target.address)
    # The single key is "" because KEYS follows, and the database is 0.
    migrate: list[str | int | bytes] = ["MIGRATE", host, port, "", 0, _MIGRATE_TIMEOUT_MS]
    migrate += login.migrate_words()
    title = f"Move {counted(len(keys), 'key')} of slot {slot} to {target.address}"
    return Plan(title, [Step(source.address, [*migrate, "KEYS", *keys], login.password)])


def _find_open_slot(node: Facts, slot: int) -> OpenSlot | None:
    """Return the node's record of importing or migrating `slot`, or None if it does neither."""
    return next((open_slot for open_slot in node.open_slots if open_slot.slot == slot), None)
