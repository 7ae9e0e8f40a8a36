"""FAULT NODE, PARTITION and CLOCK: faults of the nodes that run in this process."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, faults_of
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.server_group import ServerGroup, replacement_reply
from pyredis_cluster.execution.maintenance.replacement import Schedule, replace_endpoint
from pyredis_cluster.execution.waiting.blocking import Blocked
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import floating, integer_between
from pyredis_cluster.protocol.reply import NO_REPLY, OK, Reply

_LAST_PORT = 65535
_MOST_MS = 2**31
_BAD_PORT = CommandError("ERR a node is named by its port")
_BAD_DURATION = CommandError("ERR PAUSE takes milliseconds, above 0")
_MOST_ADVANCED_MS = 100 * 366 * 24 * 3_600_000
_BAD_TIME = CommandError("ERR time is moved on by milliseconds, up to 100 years")
_CANNOT_WAIT_FOR_TIME = CommandError("ERR time cannot be moved inside a transaction")
_ALONE = CommandError("ERR this node knows of no others in its process")
_CANNOT_WAIT = CommandError("ERR a node cannot be started inside a transaction")
_CANNOT_REPLACE = CommandError("ERR a node cannot be replaced inside a transaction")
_BAD_GRACE = CommandError("ERR GRACE takes whole seconds, above 0")
_FOR_EVER_MS = float("inf")


@fault.command(
    "FAULT NODE",
    arity=-4,
    flags=FLAGS,
    since=SINCE,
    syntax=(
        "port action=<KILL | START | RESTART | pause=(PAUSE [milliseconds]) | RESUME"
        " | replace=(REPLACE [PAUSE milliseconds] [GRACE seconds])>"
    ),
    summary="Stops, starts, pauses or replaces a node in this process.",
)
def fault_node(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NODE port <KILL | START | RESTART | PAUSE [milliseconds] | RESUME | REPLACE [option value]...>

    OK; after START and RESTART it is sent when the node accepts clients again. There is no reply if a client
    kills the node it is connected to. Raises an error if there is no such node, or if it is in the wrong
    state. REPLACE replies with the `port` of the new node and the number of `closed` connections.
    """
    port = parse_port(argv[2])
    action, arguments = argv[3].upper(), argv[4:]
    if action == b"REPLACE":
        return _replace(call, argv, port, _schedule(arguments))
    server_group = _server_group(call)
    if action == b"PAUSE" and len(arguments) <= 1:
        server_group.pause(port, _duration_ms(arguments))
        return OK
    if arguments:
        raise SYNTAX_ERROR
    if action == b"KILL":
        server_group.kill(port)
    elif action == b"RESUME":
        server_group.resume(port)
    elif action in (b"START", b"RESTART"):
        if call.session.deny_blocking:
            raise _CANNOT_WAIT
        if action == b"RESTART":
            server_group.kill(port)
        return reply_later(call, argv, lambda done: server_group.start(port, done))
    else:
        raise SYNTAX_ERROR
    return OK


def parse_port(word: bytes) -> int:
    """Read the port that names a node. Raises CommandError."""
    return integer_between(word, 1, _LAST_PORT, _BAD_PORT)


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
    """Replace a node, then reply with the `port` of its successor and the number of `closed` connections."""
    if call.session.deny_blocking:
        raise _CANNOT_REPLACE
    server = call.server

    def begin(done: Callable[[Reply], object]) -> None:
        # A standalone server can simulate its own replacement, without access to other nodes.
        if server.cluster is None and port == server.config.client_port:
            replace_endpoint(server, schedule, lambda closed: done(replacement_reply(port, closed)))
        else:
            _server_group(call).replace(port, schedule, done)

    return reply_later(call, argv, begin)


def reply_later(call: Call, argv: list[bytes], begin: Callable[[Callable[[Reply], object]], None]) -> Reply:
    """Start an operation by calling `begin`, and block the client until the operation has a result.

    `begin` gets a function, which the operation calls with the reply for the client. NO_REPLY, which a
    bug in the operation causes, closes the connection.
    """
    server, session = call.server, call.session

    def finish(reply: Reply) -> None:
        if reply is NO_REPLY:
            session.close(after_flush=False)
        elif session.blocked is not None:  # None if the client has disconnected
            session.unblock(reply)

    # The result may arrive while another server in this process is running. With `call_later`, this server
    # sends the reply from its own callback, or not at all if it was stopped meanwhile.
    begin(lambda reply: server.host.call_later(0, finish, reply))
    entry = server.table.find(argv)
    assert entry is not None
    if session.blocked is None and not session.is_closing:
        session.become_blocked(Blocked(entry, argv, [], None, None))
    return NO_REPLY


def _duration_ms(arguments: list[bytes]) -> float:
    if not arguments:
        return _FOR_EVER_MS
    duration_ms = floating(arguments[0], _BAD_DURATION)
    if not 0 < duration_ms < _MOST_MS:
        raise _BAD_DURATION
    return duration_ms


@fault.command(
    "FAULT PARTITION",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="port [port ...] [ONEWAY]",
    summary="Separates nodes from all others in this process.",
)
def fault_partition(call: Call, argv: list[bytes]) -> Reply:
    """FAULT PARTITION port [port ...] [ONEWAY]

    OK: no data passes between the given nodes and the others; with ONEWAY, data from the others still
    arrives. Clients still reach all nodes. FAULT HEAL ALL ends the partition. Raises an error, and does
    nothing, if one of the nodes does not exist.
    """
    ports, one_way = argv[2:], False
    if ports[-1].upper() == b"ONEWAY":
        ports, one_way = ports[:-1], True
    if not ports:
        raise SYNTAX_ERROR
    numbers = [parse_port(word) for word in ports]
    _server_group(call).partition(numbers, one_way=one_way)
    return OK


@fault.command(
    "FAULT CLOCK",
    arity=4,
    flags=FLAGS,
    since=SINCE,
    syntax="ADVANCE milliseconds",
    summary="Moves the clock of all nodes in this process forward.",
)
def fault_clock(call: Call, argv: list[bytes]) -> Reply:
    """FAULT CLOCK ADVANCE milliseconds

    Moves the clock of all nodes in this process forward. OK is sent after the nodes have done everything that
    was due within that time. Raises an error if the clock cannot be moved, or is already being moved.
    """
    if argv[2].upper() != b"ADVANCE":
        raise SYNTAX_ERROR
    duration_ms = integer_between(argv[3], 0, _MOST_ADVANCED_MS, _BAD_TIME)
    server_group = _server_group(call)
    if call.session.deny_blocking:
        raise _CANNOT_WAIT_FOR_TIME
    return reply_later(call, argv, lambda done: server_group.advance(duration_ms, done))


def _server_group(call: Call) -> ServerGroup:
    server_group = faults_of(call).server_group
    if server_group is None:
        raise _ALONE
    return server_group
