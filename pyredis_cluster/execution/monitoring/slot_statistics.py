"""Counts time and traffic for each slot while `cluster-slot-stats-enabled` is on (CLUSTER SLOT-STATS)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from pyredis_cluster.config.config import ApplyError
from pyredis_cluster.execution.memory.report import size_counts
from pyredis_cluster.execution.table import key_positions
from pyredis_cluster.protocol.command_stream import encode_request, encode_requests
from pyredis_cluster.protocol.reply import NO_REPLY, Push, Reply, encode
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.version import has, is_valkey

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.execution.table import Entry

_DIRECTIVE = "cluster-slot-stats-enabled"
_MULTI_BYTES = len(encode_request(b"MULTI"))


class SlotStatistics:
    """The execution time and traffic of each slot of one node, for CLUSTER SLOT-STATS.

    Requests are only measured while `cluster-slot-stats-enabled` is on.
    """

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._elapsed_ns: Counter[int] = Counter()
        self._bytes_in: Counter[int] = Counter()
        self._bytes_out: Counter[int] = Counter()
        self._transaction_slot: int | None = None
        """The slot of the requests that the running EXEC has run so far."""
        self._script_crosses = False
        # As in Redis, memory per slot is shown only if that metric has been enabled since the server started.
        self._enabled = {"mem"} if has(server.version, "8.4.0") else set()
        if server.config.has(_DIRECTIVE):
            server.config.on_change(_DIRECTIVE, self._configure)
            self._configure()

    def _configure(self) -> None:
        value = self._server.config.value(_DIRECTIVE)
        if not isinstance(value, tuple):
            self._enabled = self._enabled | {"cpu", "net"} if value else set()
        elif "mem" in value and "mem" not in self._enabled:
            raise ApplyError("memory tracking cannot be enabled at runtime")
        else:
            self._enabled = set(value)
        self._server.set_meter(self._count, bool(self._enabled - {"mem"}))

    def metrics(self) -> dict[bytes, Callable[[int], int]]:
        """The enabled metrics by name, each as a function of the slot."""
        metrics: dict[bytes, Callable[[int], int]] = {b"key-count": self._server.keyspace.count_keys_in_slot}
        if "mem" in self._enabled:
            db = self._server.keyspace.databases[0]
            metrics[b"memory-bytes"] = size_counts(self._server, db, with_memory=True).slot_bytes.__getitem__
        if "cpu" in self._enabled:
            metrics[b"cpu-usec"] = lambda slot: self._elapsed_ns[slot] // 1000
        if "net" in self._enabled:
            metrics[b"network-bytes-in"] = lambda slot: self._bytes_in[slot]
            metrics[b"network-bytes-out"] = lambda slot: self._bytes_out[slot]
        return metrics

    def reset(self, slots: Iterable[int]) -> None:
        """Set the counters of these slots to zero."""
        for slot in slots:
            del self._elapsed_ns[slot], self._bytes_in[slot], self._bytes_out[slot]

    def count_shard_message(self, channel: bytes, message: bytes) -> None:
        """Count a message that the subscribers of a shard channel on this node have got."""
        if "net" in self._enabled:
            subscribers = len(self._server.pubsub.shard_channels.get(channel, ()))
            size = len(encode(Push([b"smessage", channel, message])))
            self._bytes_out[key_slot(channel)] += subscribers * size

    def _count(
        self, session: Session, entry: Entry, argv: list[bytes], reply: Reply, elapsed_ns: int
    ) -> None:
        """Count a command. As in Redis, the replies that a script gets count as output, too."""
        slot = self._slot_of(session, entry, argv)
        if slot is None:
            return
        if session.obeys and not self._counts_replayed(session, entry, slot):
            return
        if session.is_script:
            if "net" in self._enabled:
                self._bytes_out[slot] += len(encode(reply, session.resp))
            return
        is_exec = entry.command.name == "exec"
        is_nested = not is_exec and session.transaction is not None and session.transaction.execution
        if is_nested:
            self._transaction_slot = slot
        elif "cpu" in self._enabled:
            self._elapsed_ns[slot] += elapsed_ns
        if "net" not in self._enabled or reply is NO_REPLY:
            return
        self._bytes_in[slot] += len(encode_requests([argv])) + (_MULTI_BYTES if is_exec else 0)
        if entry.command.name == "spublish":
            self.count_shard_message(argv[1], argv[2])
        if not is_nested and not session.obeys:
            replied = 0 if session.is_silent else len(encode(reply, session.resp))
            self._bytes_out[slot] += replied + self._replicated_bytes(session, argv)

    def _counts_replayed(self, session: Session, entry: Entry, slot: int) -> bool:
        """Whether a replayed command counts. Those of the AOF and of slot migrations do not."""
        roles = self._server.replication_roles
        if roles is None or session is not roles.session:
            return False
        hidden = self._server.keyspace.hidden
        if hidden is not None and slot in hidden.slots:
            return False
        return entry.command.name != "exec" or is_valkey(self._server.version)

    def _slot_of(self, session: Session, entry: Entry, argv: list[bytes]) -> int | None:
        """The slot to which a command's statistics are attributed; None for a script that may cross slots."""
        if session.is_script:
            self._script_crosses = session.may_cross_slots
        elif self._script_crosses:
            self._script_crosses = False
            return None
        if entry.command.name == "exec":
            slot, self._transaction_slot = self._transaction_slot, None
            return slot
        return next((key_slot(argv[position]) for position in key_positions(entry, argv)), None)

    def _replicated_bytes(self, session: Session, argv: list[bytes]) -> int:
        """The number of bytes replicated for the request that has just run, summed over all replicas.

        As in Redis, this is 0 for a request that was blocked and then retried.
        """
        replicas, propagation = self._server.replicas, self._server.propagation
        if not replicas or session.retrying:
            return 0
        propagation.collect(session.call.db.index, argv)
        return len(replicas) * len(encode_requests(propagation.for_replicas()))
