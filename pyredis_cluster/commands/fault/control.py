"""FAULT RESET, SNAPSHOT, RESTORE, WAIT, MIGRATE and EVENTS: for suites in any language."""

from __future__ import annotations

from pyredis_cluster.commands.fault.addresses import parse_node
from pyredis_cluster.commands.fault.performing import perform
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, parse_slot_range, read_words
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot

_WAIT_MS = 60_000
_MOST_MS = 2**31
_BAD_LIMIT = "ERR the time limit is a whole number of milliseconds, at least 0"
_BAD_PART = "ERR PART takes a number from 0 to 1"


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
    words = read_words(argv)
    limit_ms = integer_between(words.take(), 0, _MOST_MS, _BAD_LIMIT) if words else _WAIT_MS
    words.end()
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
    words = read_words(argv)
    if words.take_keyword([b"KEY", b"SLOT"]) == b"KEY":
        first = last = key_slot(words.take())
    else:
        first, last = parse_slot_range(words.take(), words.take())
    port, part, atomic = 0, None, False
    for option in words.options():
        if option in (b"HALF", b"PART") and part is not None:
            raise words.error("HALF and PART exclude each other")
        if option == b"HALF":
            part = 0.5
        elif option == b"PART":
            if not 0 <= (part := floating(words.take(), _BAD_PART)) <= 1:
                raise CommandError(_BAD_PART)
        elif option == b"ATOMIC":
            atomic = True
        elif option == b"TO":
            port = parse_node(words.take())
        else:
            raise words.unexpected()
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
    words = read_words(argv)
    has_fields = words.skip(b"FIELDS")
    words.end()
    return perform(call, argv, "events", has_fields)
