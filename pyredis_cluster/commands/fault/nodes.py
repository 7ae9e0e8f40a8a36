"""FAULT NODE, ADD, FAILOVER, PARTITION and CLOCK: what befalls the nodes of a deployment."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.commands.fault.performing import parse_port, perform, reply_later
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault
from pyredis_cluster.commands.fault.start_options import parse_start_options
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.control import Operation, replacement_reply
from pyredis_cluster.execution.maintenance.replacement import Schedule, replace_endpoint
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply

_MOST_MS = 2**31
_BAD_DURATION = CommandError("ERR PAUSE takes milliseconds, above 0")
_MOST_ADVANCED_MS = 100 * 366 * 24 * 3_600_000
_BAD_TIME = CommandError("ERR time is moved on by milliseconds, up to 100 years")
_BAD_GRACE = CommandError("ERR GRACE takes whole seconds, above 0")
_BOTH_SIDES = CommandError("ERR a node cannot be on both sides of a partition")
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
    "FAULT NODE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "port action=<KILL | stop=(STOP [SAVE | NOSAVE])"
        f" | start=(<START | RESTART | REBOOT> {_SETTINGS_SYNTAX}"
        " [PORT new-port] [LOSE-FILES] [LOADING milliseconds])"
        " | pause=(PAUSE [milliseconds]) | RESUME | REMOVE"
        " | replace=(REPLACE [PAUSE milliseconds] [GRACE seconds])>"
    ),
    summary="Stops, starts, pauses, removes or replaces a node.",
)
def fault_node(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NODE port action [argument ...]

    OK when it is done. There is no reply if a client ends the node it is connected to. Raises an error if
    there is no such node, or if it is in the wrong state. REPLACE replies with the `port` of the new node and
    the number of `closed` connections. A start with PORT replies with the new port.
    """
    port = parse_port(argv[2])
    action, arguments = argv[3].upper(), argv[4:]
    if action == b"REPLACE":
        return _replace(call, argv, port, _schedule(arguments))
    if action == b"PAUSE" and len(arguments) <= 1:
        return perform(call, argv, "pause", port, _duration_ms(arguments))
    if action == b"STOP" and (saving := tuple(map(bytes.upper, arguments))) in _SAVING:
        return perform(call, argv, "stop", port, _SAVING[saving])
    if action in _STARTS:
        return perform(call, argv, _STARTS[action], port, parse_start_options(arguments))
    if arguments or action not in _PLAIN_ACTIONS:
        raise SYNTAX_ERROR
    return perform(call, argv, _PLAIN_ACTIONS[action], port)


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
    syntax=f"[REPLICAOF port] {_SETTINGS_SYNTAX}",
    summary="Starts another node.",
)
def fault_add(call: Call, argv: list[bytes]) -> Reply:
    """FAULT ADD [REPLICAOF port] [option ...]

    The port of the new node: in a cluster a primary without slots or a replica, elsewhere a replica.
    """
    words = argv[2:]
    primary_port = 0
    if len(words) >= 2 and words[0].upper() == b"REPLICAOF":
        primary_port = parse_port(words[1])
        words = words[2:]
    return perform(call, argv, "add", primary_port, parse_start_options(words, is_new=True))


@fault.command(
    "FAULT FAILOVER",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[port [FORCE]]",
    summary="Lets a replica take over, and waits for that.",
)
def fault_failover(call: Call, argv: list[bytes]) -> Reply:
    """FAULT FAILOVER [port [FORCE]]

    OK when the replica is a primary. A cluster needs its port, and all other shapes choose it themselves.
    """
    if [word.upper() for word in argv[3:]] not in ([], [b"FORCE"]):
        raise SYNTAX_ERROR
    return perform(call, argv, "fail_over", parse_port(argv[2]) if argv[2:] else 0, bool(argv[3:]))


@fault.command(
    "FAULT PARTITION",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="port [port ...] [FROM other-port [other-port ...]] [ONEWAY]",
    summary="Separates nodes from others.",
)
def fault_partition(call: Call, argv: list[bytes]) -> Reply:
    """FAULT PARTITION port [port ...] [FROM port [port ...]] [ONEWAY]

    OK: no data passes between the given nodes and those after FROM, by default all others. With ONEWAY, data
    from the others still arrives. Raises an error, and does nothing, if one of the nodes does not run.
    """
    words = [word.upper() for word in argv[2:]]
    one_way = words[-1] == b"ONEWAY"
    words = words[:-1] if one_way else words
    at = words.index(b"FROM") if b"FROM" in words else len(words)
    if at in (0, len(words) - 1):
        raise SYNTAX_ERROR
    some, others = list(map(parse_port, words[:at])), list(map(parse_port, words[at + 1 :]))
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
