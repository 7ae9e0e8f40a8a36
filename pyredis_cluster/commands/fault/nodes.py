"""FAULT NODES, NODE, ADD, FAILOVER, PARTITION and CLOCK: what befalls the nodes of a deployment."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from pyredis_cluster.commands.fault.addresses import parse_node, parse_nodes
from pyredis_cluster.commands.fault.performing import perform, reply_later
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, read_words
from pyredis_cluster.commands.fault.start_options import parse_start_options
from pyredis_cluster.commands.fault.words import Words
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.control import Operation, replacement_reply
from pyredis_cluster.execution.maintenance.replacement import Schedule, replace_endpoint
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply

NODE_FAULTS: Final = (
    b"reply", b"topology", b"wire", b"blackhole", b"diskfull", b"notify", b"drop", b"list", b"hits", b"heal",
)  # fmt: skip
"""The subcommands that concern only one node: the one that gets them, or the one that FAULT NODE names."""

_MOST_MS = 2**31
_BAD_DURATION = "ERR PAUSE takes milliseconds, above 0"
_MOST_ADVANCED_MS = 100 * 366 * 24 * 3_600_000
_BAD_TIME = "ERR time is moved on by milliseconds, up to 100 years"
_BAD_GRACE = "ERR GRACE takes whole seconds, above 0"
_BOTH_SIDES = "ERR a node cannot be on both sides of a partition"
_FOR_EVER_MS = float("inf")
_PLAIN_ACTIONS: dict[bytes, Operation] = {b"KILL": "kill", b"RESUME": "resume", b"REMOVE": "remove"}
_STARTS: dict[bytes, Operation] = {b"START": "start", b"RESTART": "kill_and_start", b"REBOOT": "restart"}
_SETTINGS_SYNTAX = (
    "[REDIS-VERSION redis-version | VALKEY-VERSION valkey-version]"
    " [CONFIG directive value [CONFIG directive value ...]]"
    " [UNSET directive [UNSET directive ...]]"
)


@fault.command(
    "FAULT NODES",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[KEY name]",
    summary="Lists all nodes, or those that hold a key.",
)
def fault_nodes(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NODES [KEY key]

    An array with a map for each node: address, role, primary, slots, product, version, running and paused.
    With KEY, only the nodes of that key's shard, the primary first.
    """
    words = read_words(argv)
    key = words.take() if words.skip(b"KEY") else None
    words.end()
    return perform(call, argv, "nodes", key)


@fault.command(
    "FAULT NODE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "node action=<KILL | stop=(STOP [SAVE | NOSAVE])"
        f" | start=(<START | RESTART | REBOOT> {_SETTINGS_SYNTAX}"
        " [PORT new-port] [LOSE-FILES] [LOADING milliseconds])"
        " | pause=(PAUSE [milliseconds]) | RESUME | REMOVE"
        " | replace=(REPLACE [PAUSE milliseconds] [GRACE seconds])"
        " | fault=(<REPLY | TOPOLOGY | WIRE | BLACKHOLE | DISKFULL | NOTIFY | DROP | LIST | HITS | HEAL>"
        " [argument ...])>"
    ),
    summary="Stops, starts, pauses, removes or replaces a node, or gives it a fault.",
)
def fault_node(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NODE node action [argument ...]

    OK when it is done. Raises an error if there is no such node, or if it is in the wrong state. REPLACE
    replies with the `port` of the new node and the number of `closed` connections. A start with PORT replies
    with the new port. A subcommand such as REPLY has the reply that it has on that node. For a list of
    nodes, the reply is an array of these replies, unless all are OK.
    """
    words = read_words(argv)
    ports = parse_nodes(words.take())
    operation, arguments = _parse_action(call, argv, words)
    if len(ports) > 1:
        return perform(call, argv, "for_each", operation, ports, arguments)
    if ports == [call.server.config.client_port]:
        match operation, arguments:
            case "node_fault", [list(request), _]:
                return run_node_fault(call, request)
            case "replace", [Schedule() as schedule] if call.server.cluster is None:
                return _replace_itself(call, argv, schedule)
    return perform(call, argv, operation, ports[0], *arguments)


def _parse_action(call: Call, argv: list[bytes], words: Words) -> tuple[Operation, list[object]]:
    """Return the operation of FAULT NODE, and its arguments after the port."""
    action = words.take().upper()
    operation: Operation
    arguments: list[object] = []
    if action.lower() in NODE_FAULTS:
        asker = call.server.config.client_port, call.session.id  # Some faults spare its connection.
        return "node_fault", [_build_node_request(call, argv), asker]
    if action == b"REPLACE":
        operation, arguments = "replace", [_schedule(words)]
    elif action == b"PAUSE":
        operation, arguments = "pause", [_duration_ms(words.take()) if words else _FOR_EVER_MS]
    elif action == b"STOP":
        saves = words.take_keyword([b"SAVE", b"NOSAVE"]) == b"SAVE" if words else None
        operation, arguments = "stop", [saves]
    elif action in _STARTS:
        operation, arguments = _STARTS[action], [parse_start_options(words)]
    elif action in _PLAIN_ACTIONS:
        operation = _PLAIN_ACTIONS[action]
    else:
        raise words.unexpected("After the node comes an action such as KILL, or a subcommand such as REPLY")
    words.end()
    return operation, arguments


def _build_node_request(call: Call, argv: list[bytes]) -> list[bytes]:
    request = [argv[0], *argv[3:]]
    if [word.upper() for word in request[1:]] == [b"HEAL", b"ALL"]:
        request.pop()  # All faults of this node, and not of all nodes.
    entry = call.server.table.find(request)
    assert entry is not None
    if not entry.takes(len(request)):
        raise wrong_arity(entry.command.name)
    return request


def run_node_fault(call: Call, argv: list[bytes]) -> Reply:
    """Run one of the `NODE_FAULTS` with a valid number of arguments, without any check of the client."""
    handler = fault.commands[b"fault"].subcommands[argv[1].lower()].handler
    assert handler is not None
    return handler(call, argv)


def _schedule(words: Words) -> Schedule:
    durations = {}
    for option in words.options():
        if option == b"PAUSE":
            durations["pause_ms"] = integer_between(words.take(), 0, _MOST_MS, _BAD_DURATION)
        elif option == b"GRACE":
            durations["grace_s"] = integer_between(words.take(), 1, _MOST_MS // 1000, _BAD_GRACE)
        else:
            raise words.unexpected()
    return Schedule(**durations)


def _replace_itself(call: Call, argv: list[bytes], schedule: Schedule) -> Reply:
    """A standalone server can simulate its own replacement, even if it belongs to no deployment."""
    server = call.server
    port = server.config.client_port

    def begin(done: Callable[[Reply], object]) -> None:
        replace_endpoint(server, schedule, lambda closed: done(replacement_reply(port, closed)))

    return reply_later(call, argv, begin)


def _duration_ms(word: bytes) -> float:
    duration_ms = floating(word, _BAD_DURATION)
    if not 0 < duration_ms < _MOST_MS:
        raise CommandError(_BAD_DURATION)
    return duration_ms


@fault.command(
    "FAULT ADD",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax=f"[REPLICAOF node] {_SETTINGS_SYNTAX}",
    summary="Starts another node.",
)
def fault_add(call: Call, argv: list[bytes]) -> Reply:
    """FAULT ADD [REPLICAOF node] [option ...]

    The port of the new node: in a cluster a primary without slots or a replica, elsewhere a replica.
    """
    words = read_words(argv)
    primary_port = parse_node(words.take()) if words.skip(b"REPLICAOF") else 0
    return perform(call, argv, "add", primary_port, parse_start_options(words, is_new=True))


@fault.command(
    "FAULT FAILOVER",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[node [FORCE]]",
    summary="Lets a replica take over, and waits for that.",
)
def fault_failover(call: Call, argv: list[bytes]) -> Reply:
    """FAULT FAILOVER [node [FORCE]]

    OK when the replica is a primary. Only in a cluster must the replica be named.
    """
    words = read_words(argv)
    port = parse_node(words.take()) if words else 0
    force = words.skip(b"FORCE")
    words.end()
    return perform(call, argv, "fail_over", port, force)


@fault.command(
    "FAULT PARTITION",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="node [node ...] [FROM other-node [other-node ...]] [ONEWAY]",
    summary="Separates nodes from others.",
)
def fault_partition(call: Call, argv: list[bytes]) -> Reply:
    """FAULT PARTITION node [node ...] [FROM node [node ...]] [ONEWAY]

    OK: no data passes between the given nodes and those after FROM, by default all others. With ONEWAY, data
    from the others still arrives. Raises an error, and does nothing, if one of the nodes does not run.
    """
    words = read_words(argv)
    some = _take_nodes(words)
    others = _take_nodes(words) if words.skip(b"FROM") else []
    one_way = words.skip(b"ONEWAY")
    words.end()
    if not set(some).isdisjoint(others):
        raise CommandError(_BOTH_SIDES)
    return perform(call, argv, "partition", some, others, one_way)


def _take_nodes(words: Words) -> list[int]:
    """Read one side of a partition."""
    ports: list[int] = []
    while not ports or words.upcoming not in (None, b"FROM", b"ONEWAY"):
        word = words.take()
        if word.isalpha():
            raise words.unexpected("A node is named by its port, or as <host>:<port>")
        ports += parse_nodes(word)
    return ports


@fault.command(
    "FAULT CLOCK",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="action=<ADVANCE milliseconds | FREEZE | UNFREEZE>",
    summary="Moves or stops the clock of all nodes.",
)
def fault_clock(call: Call, argv: list[bytes]) -> Reply:
    """FAULT CLOCK <ADVANCE milliseconds | FREEZE | UNFREEZE>

    OK, after ADVANCE when the nodes have done everything that was due within that time. Raises an error if
    the clock cannot be moved, or is already being moved.
    """
    words = read_words(argv)
    action = words.take_keyword([b"ADVANCE", b"FREEZE", b"UNFREEZE"])
    duration = words.take() if action == b"ADVANCE" else None
    words.end()
    if duration is None:
        return perform(call, argv, "freeze", action == b"FREEZE")
    return perform(call, argv, "advance", integer_between(duration, 0, _MOST_ADVANCED_MS, _BAD_TIME))
