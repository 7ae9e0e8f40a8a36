"""Shortcuts with which a test's operations skip a sentinel's waiting times. Redis has no command for them.

`ports` are those of the instances that the test can reach.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from typing import Final

from pyredis_cluster.sentinel import cron, links, tables
from pyredis_cluster.sentinel.events import emit, tell
from pyredis_cluster.sentinel.hello import send_hello
from pyredis_cluster.sentinel.instance import (
    FORCE_FAILOVER,
    RECONF_DONE,
    RECONF_INPROG,
    RECONF_SENT,
    Awaited,
    DataInstance,
    FailoverState,
    Instance,
    Master,
    Replica,
)
from pyredis_cluster.sentinel.reconfigure import send_replicaof
from pyredis_cluster.sentinel.state import SentinelState

_STRAY_MASTER_MS: Final = 800
"""How long a former master keeps its role. It is not 0, so that clients can lose writes as in production."""
_SILENT_PING_PERIODS: Final = 6
"""A replica that has not answered for so long is not promoted."""


def poll(state: SentinelState, ports: Container[object]) -> None:
    """Contact the reachable instances now, and continue a failover without waiting for the others."""
    for master in list(state.masters.values()):
        if master.failover_state == FailoverState.RECONF_REPLICAS:
            for replica in _list_unreachable(master, ports):
                replica.flags = replica.flags & ~(RECONF_SENT | RECONF_INPROG) | RECONF_DONE
        if master.flags & FORCE_FAILOVER:
            cron.tick(state)
        for instance in (master, *master.replicas.values(), *master.sentinels.values()):
            if instance.address.port in ports:
                _contact(state, instance)


def _contact(state: SentinelState, instance: Instance) -> None:
    link = instance.link
    if link.is_disconnected:
        link.last_reconnect_ms = 0
        links.reconnect(state, instance)
    elif not _awaits_reply(instance):
        links.ping(state, instance)
        if isinstance(instance, DataInstance):
            links.send(state, instance, "info", b"INFO")
        else:
            send_hello(state, instance)


def _awaits_reply(instance: Instance) -> bool:
    """Whether a command is unanswered. `pending_commands` drifts if only one of the connections closes."""
    connection = instance.link.command
    return connection is not None and bool(connection.awaited)


def outdate_info(state: SentinelState, ports: Container[object]) -> None:
    """Treat the last INFO of each reachable replica as too old. It is not promoted until it sends another."""
    for master in state.masters.values():
        for replica in master.replicas.values():
            if replica.address.port in ports:
                replica.info_ms = 0
                _ignore_awaited_info(replica)


def _ignore_awaited_info(replica: Replica) -> None:
    """Ignore the INFO replies that are on their way, since they may predate a change of the replica."""
    connection = replica.link.command
    if connection is None:
        return
    for index, awaited in enumerate(connection.awaited):
        if awaited.expected == "info":
            connection.awaited[index] = Awaited("nothing", replica)


def disqualify_unreachable(state: SentinelState, master: Master, ports: Container[object]) -> None:
    """Keep a failover from selecting a replica whose silence this sentinel has not noticed yet."""
    long_ago_ms = state.now_ms - _SILENT_PING_PERIODS * state.periods.ping_period_ms
    for replica in _list_unreachable(master, ports):
        links.close_both(state, replica.link)  # An earlier PONG may still be on its way.
        replica.link.last_valid_pong_ms = min(replica.link.last_valid_pong_ms, long_ago_ms)


def _list_unreachable(master: Master, ports: Container[object]) -> list[Replica]:
    return [replica for replica in master.replicas.values() if replica.address.port not in ports]


def reconfigure_strays(state: SentinelState, ports: Container[object]) -> None:
    """Make reachable servers follow the master if they have missed its failover.

    A sentinel normally waits for news of another failover first. So call this only if all sentinels agree.
    """
    for master in state.masters.values():
        if master.address.port not in ports or master.role_reported != "master":
            continue
        for replica in master.replicas.values():
            if replica.address.port in ports and replica.info_ms and not _awaits_reply(replica):
                _reconfigure_if_stray(state, replica)


def _reconfigure_if_stray(state: SentinelState, replica: Replica) -> None:
    address = replica.master.address
    if replica.role_reported == "master":
        event = b"+convert-to-slave"
        is_due = state.now_ms - replica.role_reported_ms > _STRAY_MASTER_MS
    else:
        event = b"+fix-slave-config"
        is_due = replica.master_port != address.port
    if is_due and send_replicaof(state, replica, address):
        emit(state, "notice", event, replica)
        links.send(state, replica, "info", b"INFO")


def forget(state: SentinelState, removed_ports: Container[object]) -> None:
    """Forget some replicas and sentinels. SENTINEL RESET would also forget those that are only down."""
    for master in state.masters.values():
        for replica in list(master.replicas.values()):
            if replica.address.port in removed_ports and replica is not master.promoted:
                links.release(state, master.replicas.pop(replica.name))
                links.close_command(state, master.link)  # An INFO reply on its way may still list it.
        for sentinel in list(master.sentinels.values()):
            if sentinel.address.port in removed_ports:
                tables.remove_sentinel(state, master, sentinel.name)
                state.removed_ids.add(sentinel.name)
    state.save()


def list_master_addresses(state: SentinelState) -> dict[bytes, bytes]:
    """Return the address of each master by its name, in the form of events: `<host> <port>`."""
    return {
        name: b"%b %d" % (state.announced(master.address), master.address.port)
        for name, master in state.masters.items()
    }


def announce_switches(state: SentinelState, new_addresses: Mapping[bytes, bytes]) -> None:
    """Publish +switch-master for each master that is about to get another address. This runs no script."""
    for name, old in list_master_addresses(state).items():
        new = new_addresses.get(name, old)
        if new != old:
            tell(state, "warning", b"+switch-master", None, b"%b %b %b" % (name, old, new))
