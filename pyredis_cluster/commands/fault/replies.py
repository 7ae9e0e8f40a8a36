"""FAULT: causes errors and network faults, for tests of clients in any language.

Redis has no such command. Servers have it only if they were started with `enable-fault-command`.
"""

from __future__ import annotations

from typing import Any

from pyredis_cluster.commands.cluster.container import cluster_node
from pyredis_cluster.commands.fault.addresses import parse_address, parse_addresses
from pyredis_cluster.commands.fault.command_names import resolve_commands
from pyredis_cluster.commands.fault.help import HELP
from pyredis_cluster.commands.fault.performing import perform
from pyredis_cluster.commands.fault.words import Words, quote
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
from pyredis_cluster.execution.faults.wire import Address, WireTrouble
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import SLOT_COUNT

fault = Group("server")

FLAGS = ADMIN | NOSCRIPT | LOADING | STALE | PROTECTED
SINCE = "6.2.0"
_MOST = 2**31
_BAD_SLOT = "ERR Invalid or out of range slot"
_BAD_TIMES = "ERR TIMES takes a number from 1"
_BAD_AFTER = "ERR AFTER takes a number from 0"
_BAD_PROBABILITY = "ERR PROBABILITY takes a number above 0, at most 1"
_BAD_AMOUNT = "ERR an amount is a number above 0"
_BAD_DELAY = "ERR DELAY takes a number of milliseconds above 0"
_BAD_DURATION = "ERR the duration is a whole number of milliseconds, or 0 for no end"
_BAD_CLIENT = "ERR ID takes the number that CLIENT ID returns"

_ACTIONS = {action.name.encode(): action for action in Action}
_AMOUNTS = {b"LATENCY": "latency_ms", b"JITTER": "jitter_ms", b"BANDWIDTH": "bytes_per_s"}
_DIRECTIONS = {
    b"IN": {"blocks_in": True},
    b"OUT": {"blocks_out": True},
    b"BOTH": {"blocks_in": True, "blocks_out": True},
}
_KINDS = (b"CLIENT", b"BUS", b"REPLICATION", b"SENTINEL")

fault.container("FAULT", since=SINCE, summary="A container for commands that cause faults.")


@fault.command(
    "FAULT REPLY",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "action=<ERROR message | MOVED address | ASK address | CUT | SILENCE | CLOSE | DELAY milliseconds>"
        " [COMMAND name [COMMAND name ...]] [KEY pattern] [SLOT start-slot end-slot] [AFTER count]"
        " [TIMES count] [PROBABILITY probability]"
    ),
    summary="Gives wrong, incomplete, late or no replies to some requests.",
)
def fault_reply(call: Call, argv: list[bytes]) -> Reply:
    """FAULT REPLY <ERROR message | MOVED address | ASK address | CUT | SILENCE | CLOSE | DELAY ms>
    [COMMAND name]... [KEY pattern] [SLOT start end] [AFTER count] [TIMES count] [PROBABILITY probability]

    Makes this server answer matching requests with the given fault. Replies with the id of the fault, for
    FAULT HEAL. Raises an error, and does nothing, if an argument is invalid.
    """
    words = read_words(argv)
    made = ReplyFault(_ACTIONS[words.take_keyword(_ACTIONS)])
    if made.action is Action.ERROR:
        made.argument = words.take()
    elif made.action in (Action.MOVED, Action.ASK):
        made.argument = words.take()
        parse_address(made.argument)
    elif made.action is Action.DELAY:
        made.delay_ms = _amount(words.take(), _BAD_DELAY)
    names = []
    for option in words.options(repeatable=[b"COMMAND"]):
        if option == b"COMMAND":
            names.append(words.take())
        elif option == b"KEY":
            made.key = words.take()
        elif option == b"SLOT":
            first, last = parse_slot_range(words.take(), words.take())
            made.slots = ALL_SLOTS[first : last + 1]
        elif not _take_frequency(made, option, words):
            raise words.unexpected("A message must be one argument" if made.action is Action.ERROR else "")
    made.commands = resolve_commands(names, call.server.table, selects_keys=made.selects_keys)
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
    words = read_words(argv)
    settings: dict[str, Any] = {}
    kinds: set[str] = set()
    peers: list[Address] = []
    for option in words.options(repeatable=[b"BLOCK", b"KIND", b"PEER"]):
        if option in _AMOUNTS:
            settings[_AMOUNTS[option]] = _amount(words.take())
        elif option == b"HOLD":
            settings["held_bytes"] = integer_between(words.take(), 1, _MOST, _BAD_AMOUNT)
        elif option == b"DROP":
            settings["drop_probability"] = _probability(words.take())
        elif option == b"ONLY":
            settings["only"] = words.take_keyword([b"IN", b"OUT"]).decode().lower()
        elif option == b"BLOCK":
            settings.update(_DIRECTIONS[words.take_keyword(_DIRECTIONS)])
        elif option == b"KIND":
            kinds.add(words.take_keyword(_KINDS).decode().lower())
        elif option == b"PEER":
            peers += parse_addresses(words.take())
        else:
            raise words.unexpected()
    if not settings.keys() - {"only"}:
        raise words.error("an effect is missing, such as LATENCY or BLOCK")
    trouble = WireTrouble(wires=frozenset(kinds), **settings).limit_to(peers)
    if trouble.ignores_only:
        raise words.error("ONLY applies to LATENCY, JITTER, BANDWIDTH and HOLD, not to BLOCK or DROP")
    faults = faults_of(call)
    return faults.begin(faults.wire_fault(trouble, call.session.connection))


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
    words = read_words(argv)
    duration_ms = integer_between(words.take(), 0, _MOST, _BAD_DURATION)
    client_id = integer_between(words.take(), 1, 2**63 - 1, _BAD_CLIENT) if words.skip(b"ID") else 0
    words.end()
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


def _amount(word: bytes, error: str = _BAD_AMOUNT) -> float:
    amount = floating(word, error)
    if not 0 < amount < _MOST:
        raise CommandError(error)
    return amount


def _probability(word: bytes) -> float:
    probability = floating(word, _BAD_PROBABILITY)
    if not 0 < probability <= 1:
        raise CommandError(_BAD_PROBABILITY)
    return probability


def _take_frequency(made: RequestFault, option: bytes, words: Words) -> bool:
    """Read an option that says how often a fault occurs. Return False for any other option."""
    if option == b"TIMES":
        made.times = integer_between(words.take(), 1, _MOST, _BAD_TIMES)
    elif option == b"AFTER":
        made.after = integer_between(words.take(), 0, _MOST, _BAD_AFTER)
    elif option == b"PROBABILITY":
        made.probability = _probability(words.take())
    else:
        return False
    return True


def parse_slot_range(*words: bytes) -> tuple[int, int]:
    """Parse a first and a last slot. Raises CommandError."""
    first, last = (integer_between(word, 0, SLOT_COUNT - 1, _BAD_SLOT) for word in words)
    if first > last:
        raise CommandError(_BAD_SLOT)
    return first, last


@fault.command(
    "FAULT TOPOLOGY",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "[STALE] [SLOTS start-slot end-slot address [SLOTS start-slot end-slot address ...]]"
        " [WITHOUT address [WITHOUT address ...]] [NOHOSTS] [AFTER count] [TIMES count]"
        " [PROBABILITY probability]"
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
    words = read_words(argv)
    for option in words.options(repeatable=[b"SLOTS", b"WITHOUT"]):
        if option == b"STALE":
            is_stale = True
        elif option == b"NOHOSTS":
            no_hosts = True
        elif option == b"SLOTS":
            owners.append((parse_slot_range(words.take(), words.take()), parse_address(words.take())))
        elif option == b"WITHOUT":
            without += parse_addresses(words.take())
        elif not _take_frequency(made, option, words):
            raise words.unexpected()
    made.topology = FalseTopology(is_stale, tuple(owners), tuple(without), no_hosts)
    if made.topology == FalseTopology():
        raise words.error("one of STALE, SLOTS, WITHOUT and NOHOSTS is missing")
    return faults_of(call).begin(made)


@fault.command("FAULT LIST", arity=2, flags=FLAGS, since=SINCE, summary="Lists the active faults.")
def fault_list(call: Call, argv: list[bytes]) -> Reply:
    """FAULT LIST

    An array with a map for each fault that is active on this server: its `id`, its settings and `hits`.
    """
    active = faults_of(call).active
    return [{b"id": number, **each.describe()} for number, each in active.items()]


@fault.command(
    "FAULT HITS", arity=3, flags=FLAGS, since=SINCE, syntax="id", summary="Says how often a fault has fired."
)
def fault_hits(call: Call, argv: list[bytes]) -> Reply:
    """FAULT HITS id

    The number of hits, also after the fault has ended. Raises an error if this server has had no such fault.
    """
    return faults_of(call).count_hits(_fault_number(argv[2]))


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
    kind = read_words(argv).take_keyword(_KINDS)
    return faults_of(call).drop_connections(kind.decode().lower())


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
    numbers = list(map(_fault_number, argv[2:]))
    return sum(faults.heal(number) for number in numbers)


def _fault_number(word: bytes) -> int:
    return integer_between(word, 1, _MOST, f"ERR no such fault: {quote(word)} is not an id")


@fault.command("FAULT HELP", arity=2, flags=LOADING | STALE, since=SINCE, summary="Lists the subcommands.")
def fault_help(call: Call, argv: list[bytes]) -> Reply:
    """FAULT HELP

    The help text, as an array of status lines.
    """
    return help_lines(argv[0], HELP)


def read_words(argv: list[bytes]) -> Words:
    """The arguments of a request for a subcommand of FAULT."""
    return Words(fault.commands[b"fault"].subcommands[argv[1].lower()], argv)


def faults_of(call: Call) -> Faults:
    """The object that starts and ends simulated faults. Each server with the command FAULT has one."""
    assert call.server.faults is not None
    return call.server.faults
