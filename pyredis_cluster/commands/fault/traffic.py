"""FAULT TRAFFIC: the record of the requests on all nodes, for suites in any language."""

from __future__ import annotations

from pyredis_cluster.commands.fault.performing import perform
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, read_words
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.control import TrafficQuery
from pyredis_cluster.protocol.numbers import floating
from pyredis_cluster.protocol.reply import Reply

_BAD_DURATION = "ERR SLOWER-THAN takes a number of milliseconds"


@fault.command(
    "FAULT TRAFFIC",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="action=<START | STOP | LIST | ROUND-TRIPS> [KEY pattern] [COMMAND name] [CLIENT client-pattern]"
    " [ERRORS] [SLOWER-THAN milliseconds] [FIELDS]",
    summary="Records the requests on all nodes, and returns them.",
)
def fault_traffic(call: Call, argv: list[bytes]) -> Reply:
    """FAULT TRAFFIC <START | STOP | LIST [option ...] | ROUND-TRIPS [option ...]>

    START begins a new record, and STOP or a reset ends it. LIST replies with its lines, the oldest first, or
    with FIELDS with a map for each. ROUND-TRIPS replies with the number of round trips that they took. KEY,
    COMMAND and CLIENT may be repeated. Raises an error without a record, or if that has overflowed.
    """
    words = read_words(argv)
    action = words.take_keyword([b"START", b"STOP", b"LIST", b"ROUND-TRIPS"])
    if action in (b"START", b"STOP"):
        words.end()
    values: dict[bytes, list[bytes]] = {b"KEY": [], b"COMMAND": [], b"CLIENT": []}
    errors, has_fields, slower_than_ms = False, False, None
    for option in words.options(repeatable=values):
        if option in values:
            values[option].append(words.take())
        elif option == b"ERRORS":
            errors = True
        elif option == b"SLOWER-THAN":
            slower_than_ms = floating(words.take(), _BAD_DURATION)
        elif option == b"FIELDS" and action == b"LIST":
            has_fields = True
        else:
            raise words.unexpected()
    query = TrafficQuery(values[b"KEY"], values[b"COMMAND"], values[b"CLIENT"], errors, slower_than_ms)
    return perform(call, argv, "traffic", action, query, has_fields)
