"""Tells instances which master to follow, and clients where the new master is."""

from __future__ import annotations

from pyredis_cluster.sentinel import links
from pyredis_cluster.sentinel.instance import Address, DataInstance, Master
from pyredis_cluster.sentinel.scripts import schedule
from pyredis_cluster.sentinel.state import SentinelState

_SAVE_AND_DISCONNECT = (
    (b"CONFIG", b"REWRITE"),
    (b"CLIENT", b"KILL", b"TYPE", b"normal"),
    (b"CLIENT", b"KILL", b"TYPE", b"pubsub"),
)


def send_replicaof(state: SentinelState, instance: DataInstance, address: Address | None) -> bool:
    """Have `instance` replicate `address`, or become a master if that is None, and save its configuration.

    All of its clients are disconnected, so that they ask a sentinel for the master. The commands form one
    transaction. Their replies are ignored, since INFO will show the result. Returns False if there is no
    connection.
    Source: sentinelSendSlaveOf.
    """
    target = (b"NO", b"ONE") if address is None else (state.announced(address), b"%d" % address.port)
    abort = [(b"FAILOVER", b"ABORT")] if instance.is_handing_over else []
    return _send_together(state, instance, *abort, (b"SLAVEOF", *target), *_SAVE_AND_DISCONNECT)


def send_failover(state: SentinelState, master: Master, address: Address, timeout_ms: int) -> bool:
    """Have `master` hand its role over to the replica at `address`. Returns False without a connection.

    Writes on the master are paused until `release_clients` is called, or for at most `timeout_ms`.
    """
    timeout = b"%d" % timeout_ms
    failover = (b"FAILOVER", b"TO", state.announced(address), b"%d" % address.port, b"TIMEOUT", timeout)
    return _send_together(state, master, (b"CLIENT", b"PAUSE", timeout, b"WRITE"), failover)


def release_clients(state: SentinelState, instance: DataInstance) -> None:
    """After a coordinated failover, have `instance` save its role, close its clients and unpause writes."""
    _send_together(state, instance, *_SAVE_AND_DISCONNECT, (b"CLIENT", b"UNPAUSE"))


def _send_together(state: SentinelState, instance: DataInstance, *requests: tuple[bytes, ...]) -> bool:
    if instance.link.command is None:
        return False
    for argv in ((b"MULTI",), *requests, (b"EXEC",)):
        links.send(state, instance, "nothing", *argv)
    return True


def call_reconfig_script(
    state: SentinelState, master: Master, role: bytes, old: Address, new: Address
) -> None:
    """Run the configured script that tells clients the new master's address, if there is one.

    `role` is `leader` if this sentinel has led the failover, else `observer`.
    Source: sentinelCallClientReconfScript.
    """
    if master.client_reconfig_script is None:
        return
    schedule(
        state,
        master.client_reconfig_script,
        master.name,
        role,
        b"start",
        state.announced(old),
        b"%d" % old.port,
        state.announced(new),
        b"%d" % new.port,
    )
