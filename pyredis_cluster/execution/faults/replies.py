"""Faults that a test causes with the command FAULT, such as wrong, cut, late or missing replies.

Only servers with `enable-fault-command` can have faults. Requests are only checked while there is a fault.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from enum import Enum
from typing import TYPE_CHECKING, Literal, Protocol

from pyredis_cluster.execution import gate
from pyredis_cluster.execution.clients.gate_bits import (
    GATE_BLOCKED,
    GATE_FAULTS,
    GATE_POSTPONED,
    GATE_SILENCED,
)
from pyredis_cluster.execution.faults.wire import Address, WireTrouble, address_text
from pyredis_cluster.execution.table import key_positions
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.glob import compile_glob
from pyredis_cluster.protocol.slot_ranges import ranges_of
from pyredis_cluster.protocol.slots import SLOT_COUNT, key_slot

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.cluster import Cluster
    from pyredis_cluster.execution.interfaces.connection import Connection
    from pyredis_cluster.execution.interfaces.control import Control
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session


ALL_SLOTS = range(SLOT_COUNT)

Origin = Literal["test", "partition", "finder"]
"""Who has begun a fault: the user's test, a partition for one of its links, or a bug finder."""

# Replication needs these commands, so only a fault that names them in `commands` disturbs them. No fault
# disturbs the command FAULT.
_ONLY_IF_NAMED = frozenset({"replconf", "psync", "sync"})
_NEVER = "fault"
_MAX_SUBCOMMAND_BYTES = 64
_NO_SUCH_CLIENT = "ERR No such client"
NO_TRUE_BLACK_HOLE = (
    "A black hole drops packets only on Linux and in real time. Here it holds back all data, but connect() "
    "succeeds, and neither keepalive nor TCP_USER_TIMEOUT of a client fires."
)

_TOPOLOGY_COMMANDS = frozenset(
    f"cluster|{name}" for name in ("slots", "shards", "nodes", "replicas", "slaves")
)


class Fault(Protocol):
    """A failure that a test causes on purpose. It lasts from `begin` to `end`."""

    def begin(self) -> None:
        """Start the fault."""

    def end(self) -> None:
        """End the fault."""

    def describe(self) -> dict[bytes, bytes | int | float]:
        """The fields of FAULT LIST for this fault. `hits` is how often it has had an effect."""


class OutputDelays(Protocol):
    """Holds back the output to single clients, on the servers' clock."""

    def delay_output(self, client: Connection, delay_ms: float, fault_number: int) -> None:
        """Send the next output to `client` after `delay_ms`. Later output waits behind it."""

    def end_delays(self, fault_number: int) -> None:
        """Send the output that waits because of this fault."""


class Action(Enum):
    """What a fault does to a request."""

    ERROR = "error"
    """Reply with an error instead of running the request."""
    MOVED = "moved"
    """Reply with MOVED instead of running the request. The given address need not serve the slot."""
    ASK = "ask"
    """Reply with an ASK redirection instead of running the request."""
    CUT = "cut"
    """Run the request, send half of the reply, and close the connection."""
    SILENCE = "silence"
    """Run the request, but send neither its reply nor any later one. `heal_all` closes the connection."""
    CLOSE = "close"
    """Close the connection instead of running the request."""
    DELAY = "delay"
    """Run the request, and send its reply late. Later requests run at once, but their replies follow it."""


@dataclass(slots=True)
class ReplyFault(Fault):
    """Changes the replies to some requests, at most `times` times and with a given probability.

    `argument` is the message of ERROR, or the address of MOVED and ASK. `commands` are lower-case names
    (`get`, `config`, `config|set`), empty for all. If `key` or `slots` is given, the fault only applies to
    requests with a key that matches the glob pattern `key` and is in one of the slots. The fault lets
    `after` more of these requests pass first, and ends after it has occurred `times` times. Only DELAY,
    which waits for `delay_ms`, also affects the reply of a command that has blocked, such as BLPOP.
    """

    action: Action
    argument: bytes = b""
    commands: frozenset[str] = frozenset()
    key: bytes | None = None
    slots: Collection[int] = ALL_SLOTS
    times: int | None = None
    probability: float = 1.0
    after: int = 0
    delay_ms: float = 0.0
    hits: int = field(default=0, init=False)

    def begin(self) -> None:
        pass

    def end(self) -> None:
        pass

    def describe(self) -> dict[bytes, bytes | int | float]:
        fields: dict[bytes, bytes | int | float] = {b"reply": self.action.value.encode()}
        if self.argument:
            fields[b"argument"] = self.argument
        if self.delay_ms:
            fields[b"delay-ms"] = self.delay_ms
        if self.commands:
            fields[b"commands"] = " ".join(sorted(self.commands)).encode()
        if self.key is not None:
            fields[b"key"] = self.key
        if self.slots != ALL_SLOTS:
            fields[b"slots"] = b" ".join(b"%d-%d" % pair for pair in ranges_of(self.slots))
        return {**fields, **_frequency(self)}

    @property
    def selects_keys(self) -> bool:
        """Whether the fault applies only to requests with certain keys."""
        return self.key is not None or self.slots != ALL_SLOTS

    def concerns(self, name: str, keys: Iterable[bytes]) -> bool:
        """Whether the fault applies to a request with that command and those keys."""
        command = name.partition("|")[0]
        is_named = name in self.commands or command in self.commands
        if not is_named and (self.commands or command in _ONLY_IF_NAMED):
            return False
        if not self.selects_keys:
            return True
        matches = compile_glob(b"*" if self.key is None else self.key)
        return any(matches(key) and key_slot(key) in self.slots for key in keys)

    def error(self, slot: int) -> CommandError:
        """The error reply if the action is ERROR, MOVED or ASK. Only MOVED and ASK contain the slot."""
        if self.action is Action.ERROR:
            return CommandError(self.argument)
        return CommandError(b"%b %d %b" % (self.action.name.encode(), slot, self.argument))


@dataclass(frozen=True, slots=True)
class FalseTopology:
    """Wrong replies to CLUSTER SLOTS, SHARDS, NODES and REPLICAS.

    With `is_stale`, the replies show the cluster as it was when the fault began. `owners` are ranges of slots
    (first, last) with the address that is shown as their owner, whether or not a node is there. Nodes with an
    address in `without` are left out. With `no_hosts`, every host is empty.
    """

    is_stale: bool = False
    owners: tuple[tuple[tuple[int, int], Address], ...] = ()
    without: tuple[Address, ...] = ()
    no_hosts: bool = False


@dataclass(slots=True)
class TopologyFault(Fault):
    """Shows clients a wrong `topology`, at most `times` times and with a given probability."""

    cluster: Cluster
    topology: FalseTopology
    times: int | None = None
    probability: float = 1.0
    after: int = 0
    hits: int = field(default=0, init=False)
    _memory: object = field(default=None, init=False)

    def begin(self) -> None:
        if self.topology.is_stale:
            self._memory = self.cluster.memory()

    def end(self) -> None:
        pass

    def concerns(self, name: str, keys: Iterable[bytes]) -> bool:
        """Whether a request asks for the nodes and slots of the cluster, as CLUSTER SLOTS does."""
        return name in _TOPOLOGY_COMMANDS

    def execute(self, session: Session, argv: list[bytes]) -> None:
        """Run a request such as CLUSTER SLOTS, whose reply then shows `topology` instead of the real one."""
        self.cluster.mislead(self.topology, self._memory)
        try:
            session.execute_checked(argv)
        finally:
            self.cluster.tell_truth()

    def describe(self) -> dict[bytes, bytes | int | float]:
        topology = self.topology
        told = ["stale"] if topology.is_stale else []
        for (first, last), address in topology.owners:
            told.append(f"slots {first}-{last} {address_text(address)}")
        told += [f"without {address_text(address)}" for address in topology.without]
        told += ["no-hosts"] if topology.no_hosts else []
        return {b"topology": ", ".join(told).encode(), **_frequency(self)}


RequestFault = ReplyFault | TopologyFault


def _frequency(fault: RequestFault) -> dict[bytes, bytes | int | float]:
    """The fields of FAULT LIST that say how often a fault occurs."""
    left = {} if fault.times is None else {b"times-left": fault.times - fault.hits}
    after = {b"after": fault.after} if fault.after else {}
    return {**after, **left, b"probability": fault.probability, b"hits": fault.hits}


def _event_fields(fault: Fault) -> dict[str, str]:
    texts = {}
    for name, value in fault.describe().items():
        shown = value.decode("utf-8", "replace") if isinstance(value, bytes) else value
        if name not in (b"hits", b"probability") or value not in (0, 1):
            texts[name.decode()] = str(shown)
    peer = {"peer": texts["peer"]} if "peer" in texts and "," not in texts["peer"] else {}
    return {"fault": ", ".join(map(" ".join, texts.items())), **peer}


class Faults:
    """The faults of one server, numbered from 1 in the order in which they were created.

    `wire_fault` creates a network fault, which disturbs the server's connections. It takes a `WireTrouble`,
    and optionally the `Connection` of the client that it names, or else of the one that asks for it.
    `disk_fault` creates a fault that makes the disk full. `delays` holds back the replies for DELAY.
    """

    def __init__(
        self,
        server: ServerState,
        wire_fault: Callable[..., Fault],
        drop_connections: Callable[[str], int],
        disk_fault: Callable[[], Fault],
        delays: OutputDelays,
    ) -> None:
        self._server = server
        self.wire_fault = wire_fault
        self._disk_fault = disk_fault
        self._delays = delays
        self._delaying: set[int] = set()
        """The faults that may still delay a reply. One that has ended after `times` hits stays in here."""
        self._filling_disk: set[int] = set()
        self._made = 0
        self.active: dict[int, Fault] = {}
        self._test_hits: dict[int, int | None] = {}
        """For each fault of a test, its hits at its end; None while it is active."""
        self._silenced: list[Session] = []
        self._cutting_off: set[int] = set()
        self.drop_connections = drop_connections
        """Closes the connections of one kind, and returns their number."""
        self.control: Control | None = None
        """The deployment of this server; None for a server that was started by itself."""
        self.on_end: dict[int, Callable[[], object]] = {}
        """A function to call when the fault with this number is healed."""

    def begin(self, fault: Fault, origin: Origin = "test") -> int:
        """Start a fault. Returns its number."""
        self._made += 1
        self.active[self._made] = fault
        fault.begin()
        self._update_gate()
        if origin == "test":
            self._test_hits[self._made] = None
        if (observer := self._server.observer) is not None:
            observer.happened("fault_began", number=self._made, origin=origin, **_event_fields(fault))
        return self._made

    def count_hits(self, number: int) -> int:
        """How often a fault has fired. A test's fault may have ended. Raises CommandError for others."""
        hits = self._test_hits.get(number)
        if hits is not None:
            return hits
        if number not in self.active:
            raise CommandError(f"ERR this server has had no fault {number} since its start")
        return int(self.active[number].describe()[b"hits"])

    def black_hole(
        self,
        duration_ms: float,
        client_id: int = 0,
        asking: Connection | None = None,
        origin: Origin = "test",
    ) -> int:
        """Lose all packets of one client, or else of the whole server but for the connection `asking`.

        A duration of 0 lasts until `heal`. Returns the number of the fault. Raises CommandError.
        """
        server = self._server
        if client_id and client_id not in server.sessions:
            raise CommandError(_NO_SUCH_CLIENT)
        trouble = WireTrouble(blocks_in=True, blocks_out=True, drops_packets=True, client_id=client_id)
        fault = self.wire_fault(trouble, server.sessions[client_id].connection if client_id else asking)
        if not fault.describe()[b"drops-packets"]:
            server.host.log.warning(NO_TRUE_BLACK_HOLE)
        number = self.begin(fault, origin)
        if not client_id:
            self._cutting_off.add(number)
        if duration_ms:
            server.host.call_later(duration_ms, self.heal, number)
        return number

    @property
    def is_cut_off(self) -> bool:
        """Whether the whole server is in a black hole."""
        return bool(self._cutting_off)

    def fill_disk(self) -> int:
        """Make all writes to files fail with ENOSPC. Returns the number of the fault."""
        number = self.begin(self._disk_fault())
        self._filling_disk.add(number)
        return number

    def free_disk(self) -> None:
        """End the faults of `fill_disk`, and no others."""
        for number in sorted(self._filling_disk):
            self.heal(number)

    def heal(self, number: int) -> bool:
        """End a fault, and send the replies that it has delayed. Returns whether it was still active."""
        if number in self._delaying:
            self._delaying.remove(number)
            self._delays.end_delays(number)
        return self._end(number)

    def _end(self, number: int) -> bool:
        if number not in self.active:
            return False
        self._report_end(number)
        self.active.pop(number).end()
        if (callback := self.on_end.pop(number, None)) is not None:
            callback()
        self._cutting_off.discard(number)
        self._filling_disk.discard(number)
        self._update_gate()
        return True

    def _report_end(self, number: int) -> None:
        hits = self.count_hits(number)
        if number in self._test_hits:
            self._test_hits[number] = hits
        if self._server.observer is not None:
            self._server.observer.happened("fault_ended", number=number, hits=hits)

    def note_stop(self) -> None:
        """Report the end of the test's faults, because the server stops."""
        for number in self.active:
            if self._test_hits.get(number, 0) is None:
                self._report_end(number)

    def heal_all(self) -> int:
        """End all faults. Returns how many there were.

        Connections that get no more replies because of the fault SILENCE are closed. Delayed replies are
        sent.
        """
        for session in self._silenced:
            if not session.is_closing:
                session.close(after_flush=False)
        self._silenced.clear()
        return sum(self.heal(number) for number in sorted({*self.active, *self._delaying}))

    def _update_gate(self) -> None:
        is_asked = any(isinstance(fault, RequestFault) for fault in self.active.values())
        self._server.set_gate(GATE_FAULTS, is_asked)

    def execute(self, session: Session, argv: list[bytes]) -> None:
        """Run a request. If a fault applies to it, reply wrongly or late, or close the connection."""
        entry = self._server.table.find(argv)
        # The second word may be a subcommand, even one that this version lacks.
        words = [
            self._server.table.declared_name(argv[0]),
            *[word[:_MAX_SUBCOMMAND_BYTES] for word in argv[1:2]],
        ]
        name = b"|".join(words).decode("latin-1").lower()
        keys = [argv[at] for at in key_positions(entry, argv)] if entry is not None else []
        number, fault = self._choose(name, keys)
        if fault is None:
            session.execute_checked(argv)
        elif isinstance(fault, TopologyFault):
            fault.execute(session, argv)
        elif fault.action is Action.CLOSE:
            session.close(after_flush=False)
        elif fault.action is Action.DELAY:
            self._execute_and_delay(session, argv, fault.delay_ms, number)
        elif fault.action is Action.CUT or fault.action is Action.SILENCE:
            before = len(session.out)
            session.execute_checked(argv)
            reply = b"".join(session.out[before:])
            del session.out[before:]
            if fault.action is Action.CUT:
                session.out.append(reply[: len(reply) // 2])
                session.close(after_flush=True)
            else:
                session.set_gate(GATE_SILENCED, True)
                self._silenced = [each for each in self._silenced if not each.is_closing] + [session]
        else:
            slot = key_slot(keys[0]) if keys else 0
            session.reply(gate.reject(session, entry, argv, fault.error(slot)))

    def _execute_and_delay(self, session: Session, argv: list[bytes], delay_ms: float, number: int) -> None:
        """Run a request. Its reply is delayed from the moment at which it would be sent."""
        position = len(session.out)
        self._delaying.add(number)
        session.execute_checked(argv)
        blocked = session.blocked

        def delay() -> None:
            if number not in self._delaying:
                return
            if blocked is not None and session.blocked is blocked:  # This output is a push, not the reply.
                session.connection.call_before_output(0, delay)
            else:
                self._delays.delay_output(session.connection, delay_ms, number)

        # After CLIENT REPLY OFF or SKIP, the next output belongs to another request.
        replies_later = session.gate & (GATE_BLOCKED | GATE_POSTPONED) and not session.is_silent
        if len(session.out) > position or replies_later:
            session.connection.call_before_output(position, delay)

    def _choose(self, name: str, keys: list[bytes]) -> tuple[int, RequestFault | None]:
        """Choose and count the fault for a request. Returns its number and the fault, or 0 and None.

        If several faults apply, the first one whose `probability` lets it happen now is chosen.
        """
        if name.partition("|")[0] == _NEVER:
            return 0, None
        for number, fault in self.active.items():
            if not isinstance(fault, RequestFault) or not fault.concerns(name, keys):
                continue
            if fault.after:
                fault.after -= 1
                continue
            if fault.probability < 1 and self._server.random.random() >= fault.probability:
                continue
            fault.hits += 1
            if fault.hits == fault.times:
                self._end(number)
            return number, fault
        return 0, None
