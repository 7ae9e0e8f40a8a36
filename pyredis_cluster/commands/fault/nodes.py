"""FAULT NODES, NODE, ADD, FAILOVER, PARTITION and CLOCK: what befalls the nodes of a deployment."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from pyredis_cluster.commands.fault.performing import parse_node, perform, reply_later
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault
from pyredis_cluster.commands.fault.start_options import parse_start_options
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.control import Operation, replacement_reply
from pyredis_cluster.execution.maintenance.replacement import Schedule, replace_endpoint
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply

NODE_FAULTS: Final = (
    b"reply", b"topology", b"wire", b"blackhole", b"diskfull", b"notify", b"drop", b"list", b"heal",
)  # fmt: skip
"""The subcommands that concern only one node: the one that gets them, or the one that FAULT NODE names."""

_MOST_MS = 2**31
_BAD_DURATION = CommandError("ERR PAUSE takes milliseconds, above 0")
_MOST_ADVANCED_MS = 100 * 366 * 24 * 3_600_000
_BAD_TIME = CommandError("ERR time is moved on by milliseconds, up to 100 years")
_BAD_GRACE = CommandError("ERR GRACE takes whole seconds, above 0")
_BOTH_SIDES = CommandError("ERR a node cannot be on both sides of a partition")
_BAD_ACTION = CommandError(
    "ERR syntax error: after the node comes an action such as KILL or START, or a subcommand such as REPLY."
    " Try FAULT HELP."
)
_FOR_EVER_MS = float("inf")
_PLAIN_ACTIONS: dict[bytes, Operation] = {b"KILL": "kill", b"RESUME": "resume", b"REMOVE": "remove"}
_STARTS: dict[bytes, Operation] = {b"START": "start", b"RESTART": "kill_and_start", b"REBOOT": "restart"}
_SETTINGS_SYNTAX = (
    "[REDIS-VERSION redis-version | VALKEY-VERSION valkey-version]"
    " [CONFIG directive value [CONFIG directive value ...]]"
    " [UNSET directive [UNSET directive ...]]"
)
_SAVING: dict[tuple[bytes, ...], bool | None] = {(): None, (b"SAVE",): True, (b"NOSAVE",): False}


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
    if len(argv) == 2:
        return perform(call, argv, "nodes", None)
    if len(argv) == 4 and argv[2].upper() == b"KEY":
        return perform(call, argv, "nodes", argv[3])
    raise CommandError("ERR syntax error: send FAULT NODES, or FAULT NODES KEY <key>")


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
        " | fault=(<REPLY | TOPOLOGY | WIRE | BLACKHOLE | DISKFULL | NOTIFY | DROP | LIST | HEAL>"
        " [argument ...])>"
    ),
    summary="Stops, starts, pauses, removes or replaces a node, or gives it a fault.",
)
def fault_node(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NODE node action [argument ...]

    OK when it is done. Raises an error if there is no such node, or if it is in the wrong state. REPLACE
    replies with the `port` of the new node and the number of `closed` connections. A start with PORT replies
    with the new port. A subcommand such as REPLY has the reply that it has on that node.
    """
    port = parse_node(argv[2])
    action, arguments = argv[3].upper(), argv[4:]
    if action.lower() in NODE_FAULTS:
        return _pass_to_node(call, argv, port)
    if action == b"REPLACE":
        return _replace(call, argv, port, _schedule(arguments))
    if action == b"PAUSE" and len(arguments) <= 1:
        return perform(call, argv, "pause", port, _duration_ms(arguments))
    if action == b"STOP" and (saving := tuple(map(bytes.upper, arguments))) in _SAVING:
        return perform(call, argv, "stop", port, _SAVING[saving])
    if action in _STARTS:
        return perform(call, argv, _STARTS[action], port, parse_start_options(arguments))
    if arguments or action not in _PLAIN_ACTIONS:
        raise _BAD_ACTION
    return perform(call, argv, _PLAIN_ACTIONS[action], port)


def _pass_to_node(call: Call, argv: list[bytes], port: int) -> Reply:
    request = [argv[0], *argv[3:]]
    if [word.upper() for word in request[1:]] == [b"HEAL", b"ALL"]:
        request.pop()  # All faults of this node, and not of all nodes.
    entry = call.server.table.find(request)
    assert entry is not None
    if not entry.takes(len(request)):
        raise wrong_arity(entry.command.name)
    if port == call.server.config.client_port:
        return run_node_fault(call, request)  # Some faults spare the connection that asks.
    return perform(call, argv, "node_fault", port, request)


def run_node_fault(call: Call, argv: list[bytes]) -> Reply:
    """Run one of the `NODE_FAULTS` with a valid number of arguments, without any check of the client."""
    handler = fault.commands[b"fault"].subcommands[argv[1].lower()].handler
    assert handler is not None
    return handler(call, argv)


def _schedule(options: list[bytes]) -> Schedule:
    if len(options) % 2:
        raise SYNTAX_ERROR
    durations = {}
    for name, value in zip(options[::2], options[1::2], strict=True):
        if name.upper() == b"PAUSE":
            durations["pause_ms"] = integer_between(value, 0, _MOST_MS, _BAD_DURATION)
        elif name.upper() == b"GRACE":
            durations["grace_s"] = integer_between(value, 1, _MOST_MS // 1000, _BAD_GRACE)
        else:
            raise SYNTAX_ERROR
    return Schedule(**durations)


def _replace(call: Call, argv: list[bytes], port: int, schedule: Schedule) -> Reply:
    server = call.server
    if server.cluster is not None or port != server.config.client_port:
        return perform(call, argv, "replace", port, schedule)

    # A standalone server can simulate its own replacement, even if it belongs to no deployment.
    def begin(done: Callable[[Reply], object]) -> None:
        replace_endpoint(server, schedule, lambda closed: done(replacement_reply(port, closed)))

    return reply_later(call, argv, begin)


def _duration_ms(arguments: list[bytes]) -> float:
    if not arguments:
        return _FOR_EVER_MS
    duration_ms = floating(arguments[0], _BAD_DURATION)
    if not 0 < duration_ms < _MOST_MS:
        raise _BAD_DURATION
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
    words = argv[2:]
    primary_port = 0
    if len(words) >= 2 and words[0].upper() == b"REPLICAOF":
        primary_port = parse_node(words[1])
        words = words[2:]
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
    if [word.upper() for word in argv[3:]] not in ([], [b"FORCE"]):
        raise SYNTAX_ERROR
    return perform(call, argv, "fail_over", parse_node(argv[2]) if argv[2:] else 0, bool(argv[3:]))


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
    words = [word.upper() for word in argv[2:]]
    one_way = words[-1] == b"ONEWAY"
    words = words[:-1] if one_way else words
    at = words.index(b"FROM") if b"FROM" in words else len(words)
    if at in (0, len(words) - 1):
        raise SYNTAX_ERROR
    some, others = list(map(parse_node, words[:at])), list(map(parse_node, words[at + 1 :]))
    if not set(some).isdisjoint(others):
        raise _BOTH_SIDES
    return perform(call, argv, "partition", some, others, one_way)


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
    action = argv[2].upper()
    if action == b"ADVANCE" and len(argv) == 4:
        return perform(call, argv, "advance", integer_between(argv[3], 0, _MOST_ADVANCED_MS, _BAD_TIME))
    if action in (b"FREEZE", b"UNFREEZE") and len(argv) == 3:
        return perform(call, argv, "freeze", action == b"FREEZE")
    raise SYNTAX_ERROR
