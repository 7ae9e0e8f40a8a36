"""FAULT RESET, SNAPSHOT, RESTORE, WAIT, MIGRATE and EVENTS: for suites in any language."""

from __future__ import annotations

from pyredis_cluster.commands.fault.performing import parse_node, perform
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, parse_slot_range
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot

_WAIT_MS = 60_000
_MOST_MS = 2**31
_BAD_LIMIT = CommandError("ERR the time limit is a whole number of milliseconds, at least 0")
_BAD_PART = CommandError("ERR PART takes a number from 0 to 1")


@fault.command(
    "FAULT RESET",
    arity=2,
    flags=FLAGS,
    since=SINCE,
    summary="Returns all nodes to the state after the start.",
)
def fault_reset(call: Call, argv: list[bytes]) -> Reply:
    """FAULT RESET

    OK when all nodes have their original roles and slots again, without data and faults. This connection
    stays open; others are closed if the nodes have to be started again. Raises an error if data is kept in a
    directory.
    """
    return perform(call, argv, "reset")


@fault.command(
    "FAULT SNAPSHOT",
    arity=3,
    flags=FLAGS,
    since=SINCE,
    syntax="name",
    summary="Copies the data of all nodes.",
)
def fault_snapshot(call: Call, argv: list[bytes]) -> Reply:
    """FAULT SNAPSHOT name

    OK when the data, and in a cluster the roles and slots, are kept under that name, which outlasts a reset.
    """
    return perform(call, argv, "snapshot", argv[2])


@fault.command(
    "FAULT RESTORE",
    arity=3,
    flags=FLAGS,
    since=SINCE,
    syntax="name",
    summary="Returns all nodes to a snapshot.",
)
def fault_restore(call: Call, argv: list[bytes]) -> Reply:
    """FAULT RESTORE name

    OK when the replicas have the data, too. This connection stays open, as in FAULT RESET.
    """
    return perform(call, argv, "restore", argv[2])


@fault.command(
    "FAULT WAIT",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[milliseconds]",
    summary="Waits until all running nodes are ready.",
)
def fault_wait(call: Call, argv: list[bytes]) -> Reply:
    """FAULT WAIT [milliseconds]

    OK when the running nodes agree on their roles, all slots are served, and all replicas are in sync. After
    the time limit, by default a minute, raises an error that names the obstacles.
    """
    if len(argv) > 3:
        raise SYNTAX_ERROR
    limit_ms = integer_between(argv[2], 0, _MOST_MS, _BAD_LIMIT) if len(argv) == 3 else _WAIT_MS
    return perform(call, argv, "wait", limit_ms)


@fault.command(
    "FAULT MIGRATE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax="slots=<KEY name | range=(SLOT start-slot end-slot)> [TO node] [HALF | PART share] [ATOMIC]",
    summary="Moves slots to another primary, wholly or half-way.",
)
def fault_migrate(call: Call, argv: list[bytes]) -> Reply:
    """FAULT MIGRATE <KEY key | SLOT start end> [TO node] [HALF | PART share] [ATOMIC]

    Moves the slots with their keys, and replies with the port of their target. That is by default the target
    of an unfinished migration of the first slot, or else the primary after its owner. With HALF or PART,
    the slots stay open when that share of their keys has moved. Raises an error outside a cluster, if the
    target is not a primary, or if no running node owns a slot.
    """
    words = iter(argv[3:])
    if argv[2].upper() == b"KEY":
        first = last = key_slot(next(words))
    elif argv[2].upper() == b"SLOT":
        first, last = parse_slot_range(words)
    else:
        raise SYNTAX_ERROR
    port, part, atomic = 0, None, False
    for option in words:
        if option.upper() == b"HALF":
            part = 0.5
        elif option.upper() == b"PART":
            if not 0 <= (part := floating(next(words, b""), _BAD_PART)) <= 1:
                raise _BAD_PART
        elif option.upper() == b"ATOMIC":
            atomic = True
        elif option.upper() == b"TO":
            port = parse_node(next(words, b""))
        else:
            raise SYNTAX_ERROR
    return perform(call, argv, "migrate", range(first, last + 1), port, part, atomic)


@fault.command(
    "FAULT EVENTS",
    arity=-2,
    flags=FLAGS,
    since=SINCE,
    syntax="[FIELDS]",
    summary="Returns the events of all nodes.",
)
def fault_events(call: Call, argv: list[bytes]) -> Reply:
    """FAULT EVENTS [FIELDS]

    An array with a line for each of the latest events since the start or the last reset, the oldest first.
    With FIELDS, each event is a map of time-ms, node, kind, fields, count and text.
    """
    if [word.lower() for word in argv[2:]] not in ([], [b"fields"]):
        raise SYNTAX_ERROR
    return perform(call, argv, "events", len(argv) > 2)
