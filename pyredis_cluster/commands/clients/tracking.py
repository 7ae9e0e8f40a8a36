"""Subcommands of CLIENT for client-side caching."""

from __future__ import annotations

from pyredis_cluster.commands.clients.client import CONNECTION, clients
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.clients.client import ClientTracking
from pyredis_cluster.execution.declarations.command import (
    ALLOW_BUSY,
    LOADING,
    NOSCRIPT,
    STALE,
)
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import OK, Replies, Reply, SetReply

_ONE_REDIRECTION = "ERR A client can only redirect to a single other client"
_NO_SUCH_CLIENT = "ERR The client ID you want redirect to does not exist"
_PREFIX_NEEDS_BCAST = "ERR PREFIX option requires BCAST mode to be enabled"
_KEEPS_BCAST = (
    "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling "
    "it with a different mode."
)
_OPT_WITH_BCAST = "ERR OPTIN and OPTOUT are not compatible with BCAST"
_IN_AND_OUT = "ERR You can't specify both OPTIN mode and OPTOUT mode"
_KEEPS_OPT = (
    "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling "
    "it with a different mode."
)
_NOT_TRACKING = (
    "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode "
    "enabled"
)
_YES_NEEDS_OPTIN = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
_NO_NEEDS_OPTOUT = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."


@clients.command(
    "CLIENT TRACKING",
    arity=-3,
    flags=NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="6.0.0",
    complexity="O(1). Some options may introduce additional complexity.",
    syntax="status=<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] "
    "[OPTOUT] [NOLOOP]",
    summary="Turns messages about changed keys on or off, for client-side caching.",
)
def client_tracking(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT TRACKING <ON | OFF> [REDIRECT client-id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]

    `OK`: invalidation messages for this client's cache are now on or off. Raises SYNTAX_ERROR, and errors for
    options that contradict each other or the current mode, and for an unknown client.
    """
    session = call.session
    server = call.server
    wanted, prefixes = _parse_options(call, argv)
    mode = argv[2].upper()
    if mode == b"OFF":
        if server.tracking is not None:
            server.tracking.disable(session)
        return OK
    if mode != b"ON":
        raise CommandError(SYNTAX_ERROR)
    if prefixes and not wanted.is_broadcast:
        raise CommandError(_PREFIX_NEEDS_BCAST)
    before = session.tracking
    if before is not None and before.is_broadcast != wanted.is_broadcast:
        raise CommandError(_KEEPS_BCAST)
    if wanted.is_broadcast and (wanted.opt_in or wanted.opt_out):
        raise CommandError(_OPT_WITH_BCAST)
    if wanted.opt_in and wanted.opt_out:
        raise CommandError(_IN_AND_OUT)
    if before is not None and ((wanted.opt_in and before.opt_out) or (wanted.opt_out and before.opt_in)):
        raise CommandError(_KEEPS_OPT)
    error = _overlap(prefixes, before.prefixes if before is not None else {})
    if error is not None and not server.refusals.tracks_despite_overlap:
        raise error
    if wanted.is_broadcast:
        wanted.prefixes = dict.fromkeys(prefixes or [b""])
    server.start_tracking().enable(wanted)
    # For some overlapping prefixes, Redis enables tracking anyway, and replies with an error and then `OK`.
    return OK if error is None else Replies([error, OK])


def _parse_options(call: Call, argv: list[bytes]) -> tuple[ClientTracking, list[bytes]]:
    wanted = ClientTracking(call.session)
    prefixes = []
    words = iter(argv[3:])
    for word in words:
        option = word.upper()
        if option == b"BCAST":
            wanted.is_broadcast = True
        elif option == b"OPTIN":
            wanted.opt_in = True
        elif option == b"OPTOUT":
            wanted.opt_out = True
        elif option == b"NOLOOP":
            wanted.no_loop = True
        elif option in (b"REDIRECT", b"PREFIX") and (value := next(words, None)) is not None:
            if option == b"PREFIX":
                prefixes.append(value)
                continue
            if wanted.redirect:
                raise CommandError(_ONE_REDIRECTION)
            wanted.redirect = integer(value)
            if wanted.redirect not in call.server.sessions:
                raise CommandError(_NO_SUCH_CLIENT)
        else:
            raise CommandError(SYNTAX_ERROR)
    return wanted, prefixes


def _overlap(prefixes: list[bytes], existing: dict[bytes, None]) -> CommandError | None:
    """Raise CommandError if a key could begin with two of the prefixes, new or existing.

    If two new prefixes overlap and neither is the first one, the error is returned instead: Redis then
    replies with the error, but enables tracking.
    """
    for index, prefix in enumerate(prefixes):
        for other in sorted(existing):
            if _overlaps(prefix, other):
                raise _overlap_error(prefix, b"an existing", other)
        for other in prefixes[index + 1 :]:
            if _overlaps(prefix, other):
                error = _overlap_error(prefix, b"another provided", other)
                if index == 0:
                    raise error
                return error
    return None


def _overlaps(first: bytes, second: bytes) -> bool:
    return first.startswith(second) or second.startswith(first)


def _overlap_error(prefix: bytes, which: bytes, other: bytes) -> CommandError:
    return CommandError(
        b"ERR Prefix '%b' overlaps with %b prefix '%b'. Prefixes for a single client must not overlap."
        % (prefix.partition(b"\0")[0], which, other.partition(b"\0")[0])
    )


@clients.command(
    "CLIENT CACHING",
    arity=3,
    flags=NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="6.0.0",
    syntax="mode=<YES | NO>",
    summary="Chooses whether the keys of the next request are tracked.",
)
def client_caching(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT CACHING <YES | NO>

    `OK`: the keys that the next command reads are tracked (YES) or not (NO). Raises SYNTAX_ERROR, and errors
    if tracking is off, for YES without OPTIN, and for NO without OPTOUT.
    """
    tracking = call.session.tracking
    if tracking is None:
        raise CommandError(_NOT_TRACKING)
    word = argv[2].upper()
    if word not in (b"YES", b"NO"):
        raise CommandError(SYNTAX_ERROR)
    if word == b"YES" and not tracking.opt_in:
        raise CommandError(_YES_NEEDS_OPTIN)
    if word == b"NO" and not tracking.opt_out:
        raise CommandError(_NO_NEEDS_OPTOUT)
    tracking.caches_next = True
    return OK


@clients.command(
    "CLIENT GETREDIR",
    arity=2,
    flags=NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="6.0.0",
    summary="Returns the id of the client that gets the messages about changed keys.",
)
def client_getredir(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT GETREDIR

    The id of the client that gets this client's invalidation messages; 0 if they are not redirected, -1 if
    tracking is off.
    """
    tracking = call.session.tracking
    return tracking.redirect if tracking is not None else -1


@clients.command(
    "CLIENT TRACKINGINFO",
    arity=2,
    flags=NOSCRIPT | LOADING | STALE,
    categories=CONNECTION,
    since="6.2.0",
    summary="Returns how this connection tracks keys.",
)
def client_trackinginfo(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT TRACKINGINFO

    A map: `flags` (a set), `redirect` (the id of the client that gets the messages, 0 for this one, -1 if
    tracking is off), and `prefixes`, sorted.
    """
    tracking = call.session.tracking
    if tracking is None:
        return {b"flags": SetReply([b"off"]), b"redirect": -1, b"prefixes": []}
    marks = (
        (tracking.is_broadcast, b"bcast"),
        (tracking.opt_in, b"optin"),
        (tracking.opt_in and tracking.caches_next, b"caching-yes"),
        (tracking.opt_out, b"optout"),
        (tracking.opt_out and tracking.caches_next, b"caching-no"),
        (tracking.no_loop, b"noloop"),
        (tracking.is_broken, b"broken_redirect"),
    )
    return {
        b"flags": SetReply([b"on", *(name for is_set, name in marks if is_set)]),
        b"redirect": tracking.redirect,
        b"prefixes": sorted(tracking.prefixes),
    }


clients.since("valkey-9.1.0", "CLIENT CACHING", "CLIENT GETREDIR", adds=ALLOW_BUSY)
