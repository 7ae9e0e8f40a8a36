"""FAULT: causes errors and network faults, for tests of clients in any language.

Redis has no such command. Servers have it only if they were started with `enable-fault-command`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyredis_cluster.commands.cluster.container import cluster_node
from pyredis_cluster.commands.fault.help import HELP
from pyredis_cluster.commands.fault.performing import perform
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN, LOADING, NOSCRIPT, PROTECTED, STALE
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.help import help_lines
from pyredis_cluster.execution.faults.replies import (
    ALL_SLOTS,
    Action,
    FalseTopology,
    Faults,
    ReplyFault,
    RequestFault,
    TopologyFault,
)
from pyredis_cluster.execution.faults.wire import WireTrouble
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import SLOT_COUNT

fault = Group("server")

FLAGS = ADMIN | NOSCRIPT | LOADING | STALE | PROTECTED
SINCE = "6.2.0"
_MOST = 2**31
_BAD_SLOT = CommandError("ERR Invalid or out of range slot")
_BAD_TIMES = CommandError("ERR TIMES takes a number from 1")
_BAD_AFTER = CommandError("ERR AFTER takes a number from 0")
_BAD_PROBABILITY = CommandError("ERR PROBABILITY takes a number above 0, at most 1")
_BAD_AMOUNT = CommandError("ERR an amount is a number above 0")
_BAD_DELAY = CommandError("ERR DELAY takes a number of milliseconds above 0")
_BAD_ADDRESS = CommandError("ERR an address is <host>:<port>")
_BAD_DURATION = CommandError("ERR the duration is a whole number of milliseconds, or 0 for no end")
_BAD_CLIENT = CommandError("ERR ID takes the number that CLIENT ID returns")
_BAD_NUMBER = CommandError("ERR no such fault")

_ACTIONS = {action.name.encode(): action for action in Action}
_AMOUNTS = {b"LATENCY": "latency_ms", b"JITTER": "jitter_ms", b"BANDWIDTH": "bytes_per_s"}
_DIRECTIONS = {
    b"IN": {"blocks_in": True},
    b"OUT": {"blocks_out": True},
    b"BOTH": {"blocks_in": True, "blocks_out": True},
}
_KINDS = (b"CLIENT", b"BUS", b"REPLICATION", b"SENTINEL")
_WITH_ARGUMENT = (Action.ERROR, Action.MOVED, Action.ASK)

fault.container("FAULT", since=SINCE, summary="A container for commands that cause faults.")


@fault.command(
    "FAULT REPLY",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "action=<ERROR message | MOVED address | ASK address | CUT | SILENCE | CLOSE | DELAY milliseconds>"
        " [COMMAND name ...] [KEY pattern] [SLOT start-slot end-slot] [AFTER count] [TIMES count]"
        " [PROBABILITY probability]"
    ),
    summary="Gives wrong, incomplete, late or no replies to some requests.",
)
def fault_reply(call: Call, argv: list[bytes]) -> Reply:
    """FAULT REPLY <ERROR message | MOVED address | ASK address | CUT | SILENCE | CLOSE | DELAY ms>
    [COMMAND name]... [KEY pattern] [SLOT start end] [AFTER count] [TIMES count] [PROBABILITY probability]

    Makes this server answer matching requests with the given fault. Replies with the id of the fault, for
    FAULT HEAL. Raises an error, and does nothing, if an argument is invalid.
    """
    words = iter(argv[2:])
    action = _ACTIONS.get(next(words).upper())
    if action is None:
        raise SYNTAX_ERROR
    made = ReplyFault(action)
    if action in _WITH_ARGUMENT:
        made.argument = _next(words)
        if action is not Action.ERROR:
            parse_address(made.argument)
    elif action is Action.DELAY:
        made.delay_ms = _amount(_next(words), _BAD_DELAY)
    for option in words:
        _take_option(made, option.upper(), words)
    return faults_of(call).begin(made)


@fault.command(
    "FAULT WIRE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "[LATENCY milliseconds] [JITTER milliseconds] [BANDWIDTH bytes-per-second] [HOLD bytes]"
        " [ONLY <IN | OUT>] [BLOCK <IN | OUT | BOTH>] [DROP probability]"
        " [KIND <CLIENT | BUS | REPLICATION | SENTINEL> ...] [PEER address]"
    ),
    summary="Delays, slows down, blocks or cuts connections.",
)
def fault_wire(call: Call, argv: list[bytes]) -> Reply:
    """FAULT WIRE [LATENCY ms] [JITTER ms] [BANDWIDTH bytes-per-second] [HOLD bytes] [ONLY <IN | OUT>] [BLOCK
    <IN | OUT | BOTH>] [DROP probability] [KIND <CLIENT | BUS | REPLICATION | SENTINEL>]... [PEER address]

    Disturbs the matching connections of this server; `WireTrouble` explains the options. Replies with the id
    of the fault, for FAULT HEAL. Raises an error, and does nothing, if an argument is invalid. BLOCK, HOLD
    and DROP spare the connection that asks, so that it gets the reply and can end the fault.
    """
    words = iter(argv[2:])
    settings: dict[str, Any] = {}
    kinds: set[str] = set()
    for option in words:
        name, value = option.upper(), _next(words)
        if name in _AMOUNTS:
            settings[_AMOUNTS[name]] = _amount(value)
        elif name == b"HOLD":
            settings["held_bytes"] = integer_between(value, 1, _MOST, _BAD_AMOUNT)
        elif name == b"DROP":
            settings["drop_probability"] = _probability(value)
        elif name == b"ONLY" and value.upper() in (b"IN", b"OUT"):
            settings["only"] = value.decode().lower()
        elif name == b"BLOCK" and value.upper() in _DIRECTIONS:
            settings.update(_DIRECTIONS[value.upper()])
        elif name == b"KIND" and value.upper() in _KINDS:
            kinds.add(value.decode().lower())
        elif name == b"PEER":
            settings["peer"] = parse_address(value)
        else:
            raise SYNTAX_ERROR
    if not settings.keys() - {"peer", "only"}:
        raise SYNTAX_ERROR
    faults = faults_of(call)
    return faults.begin(
        faults.wire_fault(WireTrouble(wires=frozenset(kinds), **settings), call.session.connection)
    )


@fault.command(
    "FAULT BLACKHOLE",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="milliseconds [ID client-id]",
    summary="Loses all packets of one client, or of the whole node.",
)
def fault_blackhole(call: Call, argv: list[bytes]) -> Reply:
    """FAULT BLACKHOLE milliseconds [ID client-id]

    Replies with the id of the fault, which ends after that time, or with 0 at FAULT HEAL. Without ID, it
    spares the connection that asks. Raises an error if there is no such client.
    """
    if argv[3:] and (len(argv) != 5 or argv[3].upper() != b"ID"):
        raise SYNTAX_ERROR
    duration_ms = integer_between(argv[2], 0, _MOST, _BAD_DURATION)
    client_id = integer_between(argv[4], 1, 2**63 - 1, _BAD_CLIENT) if argv[3:] else 0
    return faults_of(call).black_hole(duration_ms, client_id, call.session.connection)


@fault.command(
    "FAULT DISKFULL",
    arity=2,
    flags=FLAGS,
    since=SINCE,
    summary="Makes all writes to files fail, as on a full disk.",
)
def fault_diskfull(call: Call, argv: list[bytes]) -> Reply:
    """FAULT DISKFULL

    Replies with the id of the fault, which lasts until FAULT HEAL.
    """
    return faults_of(call).fill_disk()


def _amount(word: bytes, error: CommandError = _BAD_AMOUNT) -> float:
    amount = floating(word, error)
    if not 0 < amount < _MOST:
        raise error
    return amount


def _probability(word: bytes) -> float:
    probability = floating(word, _BAD_PROBABILITY)
    if not 0 < probability <= 1:
        raise _BAD_PROBABILITY
    return probability


def parse_address(word: bytes) -> tuple[str, int]:
    """Split `host:port` into host and port. Raises CommandError."""
    host, colon, port = word.decode("latin-1").rpartition(":")
    if not colon or not host or not port.isdecimal():
        raise _BAD_ADDRESS
    return host, int(port)


def _take_option(made: ReplyFault, option: bytes, words: Iterator[bytes]) -> None:
    if option == b"COMMAND":
        made.commands |= {_next(words).decode("latin-1").lower()}
    elif option == b"KEY":
        made.key = _next(words)
    elif option == b"SLOT":
        first, last = parse_slot_range(words)
        made.slots = ALL_SLOTS[first : last + 1]
    else:
        _take_frequency(made, option, _next(words))


def _take_frequency(made: RequestFault, option: bytes, value: bytes) -> None:
    if option == b"TIMES":
        made.times = integer_between(value, 1, _MOST, _BAD_TIMES)
    elif option == b"AFTER":
        made.after = integer_between(value, 0, _MOST, _BAD_AFTER)
    elif option == b"PROBABILITY":
        made.probability = _probability(value)
    else:
        raise SYNTAX_ERROR


def parse_slot_range(words: Iterator[bytes]) -> tuple[int, int]:
    """Read a first and a last slot. Raises CommandError."""
    first, last = (integer_between(_next(words), 0, SLOT_COUNT - 1, _BAD_SLOT) for _ in range(2))
    if first > last:
        raise _BAD_SLOT
    return first, last


def _next(words: Iterator[bytes]) -> bytes:
    word = next(words, None)
    if word is None:
        raise SYNTAX_ERROR
    return word


@fault.command(
    "FAULT TOPOLOGY",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "[STALE] [SLOTS start-slot end-slot address ...] [WITHOUT address ...] [NOHOSTS] [AFTER count]"
        " [TIMES count] [PROBABILITY probability]"
    ),
    summary="Shows clients an outdated or wrong view of the cluster.",
)
def fault_topology(call: Call, argv: list[bytes]) -> Reply:
    """FAULT TOPOLOGY [STALE] [SLOTS start end address]... [WITHOUT address]... [NOHOSTS] [AFTER count]
    [TIMES count] [PROBABILITY probability]

    Makes this node describe the cluster wrongly to clients; `FalseTopology` explains the options. Replies
    with the id of the fault, for FAULT HEAL. Raises an error, and does nothing, if an argument is invalid, if
    no change is given, or if this server is not a cluster node.
    """
    owners, without = [], []
    is_stale = no_hosts = False
    made = TopologyFault(cluster_node(call), FalseTopology())
    words = iter(argv[2:])
    for option in words:
        name = option.upper()
        if name == b"STALE":
            is_stale = True
        elif name == b"NOHOSTS":
            no_hosts = True
        elif name == b"SLOTS":
            owners.append((parse_slot_range(words), parse_address(_next(words))))
        elif name == b"WITHOUT":
            without.append(parse_address(_next(words)))
        else:
            _take_frequency(made, name, _next(words))
    made.topology = FalseTopology(is_stale, tuple(owners), tuple(without), no_hosts)
    if made.topology == FalseTopology():
        raise SYNTAX_ERROR
    return faults_of(call).begin(made)


@fault.command("FAULT LIST", arity=2, flags=FLAGS, since=SINCE, summary="Lists the active faults.")
def fault_list(call: Call, argv: list[bytes]) -> Reply:
    """FAULT LIST

    An array with a map for each fault that is active on this server: its `id` and its settings.
    """
    active = faults_of(call).active
    return [{b"id": number, **each.describe()} for number, each in active.items()]


@fault.command(
    "FAULT DROP",
    arity=3,
    flags=FLAGS,
    since=SINCE,
    syntax="kind=<CLIENT | BUS | REPLICATION | SENTINEL>",
    summary="Closes all connections of one kind.",
)
def fault_drop(call: Call, argv: list[bytes]) -> Reply:
    """FAULT DROP <CLIENT | BUS | REPLICATION | SENTINEL>

    The number of connections of this server that were closed. CLIENT includes the one that asks.
    """
    if argv[2].upper() not in (b"CLIENT", b"BUS", b"REPLICATION", b"SENTINEL"):
        raise SYNTAX_ERROR
    return faults_of(call).drop_connections(argv[2].lower().decode())


@fault.command(
    "FAULT HEAL",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[ALL | id ...]",
    summary="Ends some faults, or all.",
)
def fault_heal(call: Call, argv: list[bytes]) -> Reply:
    """FAULT HEAL [ALL | id ...]

    The number of faults of this node that were ended. ALL ends the faults and pauses of all nodes of the
    deployment. Raises an error if an id is not a number. Faults that have already ended do not count.
    """
    faults = faults_of(call)
    if len(argv) == 3 and argv[2].upper() == b"ALL" and faults.control is not None:
        return perform(call, argv, "heal")
    if len(argv) == 2:
        return faults.heal_all()
    numbers = [integer_between(word, 1, _MOST, _BAD_NUMBER) for word in argv[2:]]
    return sum(faults.heal(number) for number in numbers)


@fault.command("FAULT HELP", arity=2, flags=LOADING | STALE, since=SINCE, summary="Lists the subcommands.")
def fault_help(call: Call, argv: list[bytes]) -> Reply:
    """FAULT HELP

    The help text, as an array of status lines.
    """
    return help_lines(argv[0], HELP)


def faults_of(call: Call) -> Faults:
    """The object that starts and ends simulated faults. Each server with the command FAULT has one."""
    assert call.server.faults is not None
    return call.server.faults
