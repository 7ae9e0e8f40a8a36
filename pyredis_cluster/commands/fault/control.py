"""FAULT RESET, WAIT, MIGRATE and EVENTS: what a test suite in any language does with all its nodes."""

from __future__ import annotations

from pyredis_cluster.commands.cluster.container import cluster_node
from pyredis_cluster.commands.fault.nodes import parse_port, reply_later
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, faults_of, parse_slot_range
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.server_group import Control
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot

_WAIT_MS = 60_000
_MOST_MS = 2**31
_BAD_LIMIT = CommandError("ERR the time limit is a whole number of milliseconds, at least 0")
_BY_ITSELF = CommandError("ERR this server was started by itself: start it with `up`, `run` or in a test")
_IN_TRANSACTION = CommandError("ERR this subcommand has to wait, which is not possible inside a transaction")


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
    control = _control(call)
    return reply_later(call, argv, lambda done: control.reset(call.session, done))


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
    control = _control(call)
    return reply_later(call, argv, lambda done: control.wait(limit_ms, done))


@fault.command(
    "FAULT MIGRATE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax="slots=<KEY name | range=(SLOT start-slot end-slot)> [TO port] [HALF]",
    summary="Moves slots to another primary, wholly or half-way.",
)
def fault_migrate(call: Call, argv: list[bytes]) -> Reply:
    """FAULT MIGRATE <KEY key | SLOT start end> [TO port] [HALF]

    Moves the slots with their keys, and replies with the port of their target. That is by default the target
    of an unfinished migration of the first slot, or else the primary after its owner. With HALF, the slots
    stay open when half of their keys have moved. Raises an error outside a cluster, if the target is not a
    primary, or if no running node owns a slot.
    """
    words = iter(argv[3:])
    if argv[2].upper() == b"KEY":
        first = last = key_slot(next(words))
    elif argv[2].upper() == b"SLOT":
        first, last = parse_slot_range(words)
    else:
        raise SYNTAX_ERROR
    port, half = 0, False
    for option in words:
        if option.upper() == b"HALF":
            half = True
        elif option.upper() == b"TO":
            port = parse_port(next(words, b""))
        else:
            raise SYNTAX_ERROR
    cluster_node(call)
    control = _control(call)
    return reply_later(
        call, argv, lambda done: control.migrate(range(first, last + 1), port, done, half=half)
    )


@fault.command("FAULT EVENTS", arity=2, flags=FLAGS, since=SINCE, summary="Returns the events of all nodes.")
def fault_events(call: Call, argv: list[bytes]) -> Reply:
    """FAULT EVENTS

    An array with a line for each of the latest events since the start or the last reset, the oldest first.
    """
    return reply_later(call, argv, _control(call).events)


def _control(call: Call) -> Control:
    control = faults_of(call).control
    if control is None:
        raise _BY_ITSELF
    if call.session.deny_blocking:
        raise _IN_TRANSACTION
    return control
