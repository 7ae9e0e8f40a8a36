"""Subcommands of CLIENT that show, disconnect, unblock or pause other clients."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pyredis_cluster.commands.arguments.timeouts import parse_milliseconds
from pyredis_cluster.commands.clients.client import CONNECTION, clients
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.clients.gate_bits import GATE_REPLICA
from pyredis_cluster.execution.clients.line import client_line
from pyredis_cluster.execution.declarations.command import ADMIN, LOADING, NOSCRIPT, STALE
from pyredis_cluster.execution.messages.pubsub import is_subscribed
from pyredis_cluster.execution.session import Session
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, subcommand_syntax
from pyredis_cluster.protocol.numbers import INT64_MAX, integer, integer_between
from pyredis_cluster.protocol.reply import OK, Reply, Verbatim

ClientFilter = Callable[[Session], bool]
_FilterOf = Callable[[Call, bytes, bytes], ClientFilter]
"""Makes a filter of CLIENT KILL from its name in upper case and its value. Raises CommandError."""

KILL_FILTERS = (
    "[ID client-id@2.8.12] | [TYPE <NORMAL | MASTER@3.2.0 | SLAVE | REPLICA@5.0.0 | PUBSUB>]@2.8.12 | "
    "[USER username] | [ADDR addr~ip:port] | [LADDR laddr~ip:port@6.2.0] | [SKIPME skipme=<YES | NO>]"
)

_BAD_ID = "ERR Invalid client ID"
_ID_NOT_POSITIVE = "ERR client-id should be greater than 0"
_NO_SUCH_CLIENT = "ERR No such client"
_BAD_UNBLOCK_REASON = "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
_BAD_PAUSE_MODE = "ERR CLIENT PAUSE mode must be WRITE or ALL"

_BAD_AGE = "ERR maxage is not an integer or out of range"
_AGE_NOT_POSITIVE = "ERR maxage should be greater than 0"
_FILTERS = f"{KILL_FILTERS} | [MAXAGE maxage:integer@7.4.0,valkey-8.0.0]"


@clients.command(
    "CLIENT LIST",
    arity=-2,
    flags=ADMIN | NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="2.4.0",
    complexity="O(N) where N is the number of client connections",
    syntax="[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>]@5.0.0 [ID client-id [client-id ...]]@6.2.0",
    summary="Lists the connected clients.",
    tips=("nondeterministic_output",),
    history=(
        ("2.8.12", "Clients have a number, `id`."),
        ("5.0.0", "`TYPE` chooses clients."),
        ("6.0.0", "Shows the `user`."),
        ("6.2.0", "Shows `argv-mem`, `tot-mem`, `laddr` and `redir`; `ID` chooses clients."),
        ("7.0.0", "Shows `resp`, `multi-mem`, `rbs` and `rbp`."),
        ("7.0.3", "Shows `ssub`."),
    ),
)
def client_list(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT LIST [TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]

    A line of fields for each client. Raises SYNTAX_ERROR, and errors for an invalid type or id.
    """
    sessions = call.server.sessions
    chosen: Iterable[Session] = sessions.values()
    option = argv[2].upper() if len(argv) > 3 else b""
    if option == b"TYPE" and len(argv) == 4:
        wanted = _type_filter(argv[3])
        chosen = filter(wanted, chosen)
    elif option == b"ID":
        ids = [integer(word, _BAD_ID) for word in argv[3:]]
        chosen = [sessions[number] for number in ids if number in sessions]
    elif len(argv) != 2:
        raise CommandError(SYNTAX_ERROR)
    return Verbatim(b"".join([client_line(session) + b"\n" for session in chosen]))


def _is_replica(session: Session) -> bool:
    is_export_of_redis = b"g" in session.link_flags
    return is_export_of_redis or bool(session.gate & GATE_REPLICA)


def _is_primary(session: Session) -> bool:
    is_import_of_redis = b"o" in session.link_flags
    if is_import_of_redis:
        return True
    roles = session.server.replication_roles
    return roles is not None and roles.session is session


def _type_filter(name: bytes) -> ClientFilter:
    """The filter for clients of the type `name`. Raises CommandError if there is no such type."""
    kind = name.lower()
    if kind == b"normal":
        return lambda session: not (session.gate & GATE_REPLICA or session.obeys or is_subscribed(session))
    if kind == b"pubsub":
        return lambda session: not session.gate & GATE_REPLICA and is_subscribed(session)
    if kind in (b"replica", b"slave"):
        return _is_replica
    if kind == b"master":
        return _is_primary
    raise CommandError(b"ERR Unknown client type '%b'" % name.partition(b"\0")[0])


@clients.command(
    "CLIENT KILL",
    arity=-3,
    flags=ADMIN | NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="2.4.0",
    complexity="O(N) where N is the number of client connections",
    syntax=f"filter=<old-format~ip:port@-2.8.12 | new-format=<{KILL_FILTERS}> ...>",
    summary="Closes connections of clients.",
    history=(
        ("2.8.12", "Clients can be chosen by several filters."),
        ("2.8.12", "`ID` is a filter."),
        ("3.2.0", "`TYPE` accepts `master`."),
        ("5.0.0", "`TYPE` accepts `replica`, another name for `slave`."),
        ("6.2.0", "`LADDR` is a filter."),
    ),
)
def client_kill(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT KILL <ip:port | <filter value> [<filter value> ...]>

    With an address: `OK`, or an error if no client has it. With filters (ID, TYPE, USER, ADDR, LADDR,
    SKIPME): the number of clients that matched all of them. A client that disconnects itself still
    gets the reply.
    """
    return kill_clients(call, argv, kill_filter)


def kill_clients(call: Call, argv: list[bytes], filter_of: _FilterOf) -> Reply:
    """Run CLIENT KILL. `filter_of` builds each filter from its name and value."""
    myself = call.session
    if len(argv) == 3:
        filters, skips_me = [_address_filter(argv[2])], False
    else:
        filters, skips_me = _parse_filters(call, argv, filter_of)
    chosen = [
        session
        for session in call.server.sessions.values()
        if not (skips_me and session is myself) and all(fits(session) for fits in filters)
    ]
    disconnect(call, chosen)
    if len(argv) > 3:
        return len(chosen)
    if not chosen:
        raise CommandError(_NO_SUCH_CLIENT)
    return OK


def disconnect(call: Call, sessions: list[Session]) -> None:
    """Close the connections of these clients. The calling client first gets its reply."""
    for session in sessions:
        if session is call.session:
            session.close(after_flush=True)
        else:
            session.close(after_flush=False)
            session.leave()


@clients.before("7.0.0", "CLIENT KILL", arity=-2)
def client_kill_of_6_2(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT KILL ip:port, or filters

    Disconnects the matching clients, and replies with their number, or with `OK` for `ip:port`. In Redis 6.2,
    an id of 0 or less matches no client instead of being refused, and a request without arguments is a syntax
    error.
    """
    if len(argv) == 2:
        raise CommandError(SYNTAX_ERROR)
    for name, value in zip(argv[2::2], argv[3::2], strict=False):
        if name.lower() == b"id" and integer(value) <= 0:
            return 0
    return client_kill(call, argv)


def _parse_filters(call: Call, argv: list[bytes], filter_of: _FilterOf) -> tuple[list[ClientFilter], bool]:
    """The filters of CLIENT KILL, each made by `filter_of`, and whether to spare the calling client.

    If a filter is given more than once, only the last one counts.
    """
    skips_me = True
    filters: dict[bytes, ClientFilter] = {}
    for index in range(2, len(argv), 2):
        option = argv[index].upper()
        if index + 1 == len(argv):
            raise CommandError(SYNTAX_ERROR)
        value = argv[index + 1]
        if option == b"SKIPME":
            if value.upper() not in (b"YES", b"NO"):
                raise CommandError(SYNTAX_ERROR)
            skips_me = value.upper() == b"YES"
        else:
            filters[option] = filter_of(call, option, value)
    return list(filters.values()), skips_me


def kill_filter(call: Call, option: bytes, value: bytes) -> ClientFilter:
    """The filter of CLIENT KILL with the name `option`. Raises CommandError for a wrong name or value."""
    if option == b"ID":
        number = integer_between(value, 1, INT64_MAX, _ID_NOT_POSITIVE)
        return lambda session: session.id == number
    if option == b"TYPE":
        has_type = _type_filter(value)
        # Sentinels send this in a failover, which a client may have asked for.
        return lambda session: has_type(session) and not session.waits_in_fault
    if option == b"ADDR":
        return _address_filter(value)
    if option == b"LADDR":
        return lambda session: session.local_address.encode("utf-8", "surrogateescape") == value
    if option == b"USER":
        user = call.server.users.get(value)
        if user is None:
            raise CommandError(b"ERR No such user '%b'" % value.partition(b"\0")[0])
        return lambda session: session.user is user
    raise CommandError(SYNTAX_ERROR)


def _address_filter(address: bytes) -> ClientFilter:
    return lambda session: session.address.encode("utf-8", "surrogateescape") == address


@clients.command(
    "CLIENT UNBLOCK",
    arity=-3,
    flags=ADMIN | NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="5.0.0",
    complexity="O(log N) where N is the number of client connections",
    syntax="client-id [TIMEOUT | ERROR]",
    summary="Unblocks a client that waits in a blocking command.",
)
def client_unblock(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT UNBLOCK client-id [TIMEOUT | ERROR]

    1 if the client was blocked, else 0. That client gets the same reply as after a timeout, or the error
    UNBLOCKED.
    """
    if len(argv) > 4:
        raise subcommand_syntax(argv)
    reason = argv[3].upper() if len(argv) == 4 else b"TIMEOUT"
    if reason not in (b"TIMEOUT", b"ERROR"):
        raise CommandError(_BAD_UNBLOCK_REASON)
    session = call.server.sessions.get(integer(argv[2]))
    if session is None:
        return 0
    return int(call.server.blocking.unblock(session, with_error=reason == b"ERROR"))


@clients.command(
    "CLIENT PAUSE",
    arity=-3,
    flags=ADMIN | NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="3.0.0",
    syntax="timeout:integer [WRITE | ALL]@6.2.0",
    summary="Pauses the requests of all clients.",
    history=(("6.2.0", "Added `WRITE`, which pauses only commands that write."),),
)
def client_pause(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT PAUSE timeout [WRITE | ALL]

    `OK`. Client commands are delayed for `timeout` milliseconds. WRITE delays only commands that may write.
    Raises errors for an invalid timeout or mode.
    """
    if len(argv) > 4:
        raise subcommand_syntax(argv)
    mode = argv[3].upper() if len(argv) == 4 else b"ALL"
    if mode not in (b"WRITE", b"ALL"):
        raise CommandError(_BAD_PAUSE_MODE)
    duration_ms = parse_milliseconds(argv[2], call.now_ms)
    if call.server.slot_migrations is not None:
        call.server.slot_migrations.interrupt("client pause requested")
    call.server.pauses.pause(duration_ms, all_commands=mode == b"ALL")
    return OK


@clients.command(
    "CLIENT UNPAUSE",
    arity=2,
    flags=ADMIN | NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="6.2.0",
    complexity="O(N) Where N is the number of paused clients",
    summary="Ends the pause of CLIENT PAUSE.",
)
def client_unpause(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT UNPAUSE

    `OK`: ends CLIENT PAUSE, so that delayed commands run.
    """
    call.server.pauses.unpause()
    return OK


@clients.since(
    "7.4.0,valkey-8.0.0",
    "CLIENT KILL",
    syntax=f"filter=<old-format~ip:port@-2.8.12 | new-format=<{_FILTERS}> ...>",
    history="`MAXAGE` is a filter.",
)
def client_kill_by_age(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT KILL with the filter `MAXAGE seconds`, which matches connections of at least that age."""
    return kill_clients(call, argv, _filter_or_age)


def _filter_or_age(call: Call, option: bytes, value: bytes) -> ClientFilter:
    """A filter of CLIENT KILL in Redis 7.4: MAXAGE, or one that older versions also know."""
    if option != b"MAXAGE":
        return kill_filter(call, option, value)
    age_s = integer(value, _BAD_AGE)
    if age_s <= 0:
        raise CommandError(_AGE_NOT_POSITIVE)
    now_s = call.server.now_ms // 1000
    return lambda session: now_s - session.created_ms // 1000 >= age_s
