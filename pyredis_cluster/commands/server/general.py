"""TIME, LOLWUT and SHUTDOWN."""

from __future__ import annotations

from pyredis_cluster.commands.cluster.container import extended_node
from pyredis_cluster.commands.server.databases import (
    server,
)
from pyredis_cluster.commands.server.pictures import maze, skyline
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    ADMIN,
    ALLOW_BUSY,
    FAST,
    LOADING,
    NO_MULTI,
    NOSCRIPT,
    READONLY,
    STALE,
    HandlerOf,
)
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.execution.valkey.wording import poses_as_redis, shown_name
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import OK, Reply, Verbatim
from pyredis_cluster.version import FORKED_RELEASE

_SHUTDOWN_FAILED = "ERR Errors trying to SHUTDOWN. Check logs."

_MODIFIERS = (b"safe", b"failover")


@server.command(
    "TIME",
    arity=1,
    flags=LOADING | STALE | FAST,
    since="2.6.0",
    summary="Returns the server's time.",
    tips=("nondeterministic_output",),
)
def time(call: Call, argv: list[bytes]) -> Reply:
    """TIME

    An array of two bulk strings: Unix time in seconds, and the microseconds of the current second.
    Within one script or transaction, every TIME returns the same until `busy-reply-threshold` has passed.
    """
    return [b"%d" % part for part in divmod(call.session.time_us(), 1_000_000)]


@server.before("7.2.0", "TIME")
def running_time(call: Call, argv: list[bytes]) -> Reply:
    """TIME, which also moves on within a script or transaction."""
    return [b"%d" % part for part in divmod(call.session.time_us(anew=True), 1_000_000)]


@server.command(
    "LOLWUT",
    arity=-1,
    flags=READONLY | FAST,
    since="5.0.0",
    complexity="",
    syntax="[VERSION version]",
    summary="Shows a picture and the version of the server.",
)
def lolwut(call: Call, argv: list[bytes]) -> Reply:
    """LOLWUT [VERSION version [number ...]]

    A verbatim string that ends with a line with the version. The numbers are columns and rows: of a maze for
    VERSION 5, of a skyline for VERSION 6. Other versions have no picture. Raises an error if an argument is
    not an integer.
    """
    picture = ""
    if len(argv) >= 3 and argv[1].lower() == b"version":
        version = integer(argv[2])
        sizes = [integer(size) for size in argv[3:5]]
        if version == 5:
            picture = maze(call.server.random, *sizes)
        elif version == 6:
            picture = skyline(call.server.random, *sizes)
    return Verbatim(f"{picture}Redis ver. {call.server.config.release}\n")


@server.command(
    "SHUTDOWN",
    arity=-1,
    flags=ADMIN | NOSCRIPT | LOADING | STALE | NO_MULTI | ALLOW_BUSY,
    complexity="O(N) when saving, where N is the total number of keys in all databases when saving data, "
    "otherwise O(1)",
    syntax="[NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0] [ABORT@7.0.0]",
    summary="Stops the server.",
    history=(("7.0.0", "Added the `NOW`, `FORCE` and `ABORT` modifiers."),),
)
def shutdown(call: Call, argv: list[bytes]) -> Reply:
    """SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]

    No reply: the connection ends. For ABORT `OK`, or an error if no shutdown was under way. Raises an error
    if data should be saved but could not be, unless FORCE is given.
    """
    words = {word.lower() for word in argv[1:]}
    abort = b"abort" in words
    if words - {b"nosave", b"save", b"now", b"force", b"abort"} or {b"save", b"nosave"} <= words:
        raise CommandError(SYNTAX_ERROR)
    if abort:
        if len(words) > 1:
            raise CommandError(SYNTAX_ERROR)
        if not call.server.host.abort_shutdown():
            raise CommandError("ERR No shutdown in progress.")
        return OK
    if call.session.deny_blocking and b"now" not in words:
        raise CommandError("ERR SHUTDOWN without NOW or ABORT isn't allowed for DENY BLOCKING client")
    save = True if b"save" in words else False if b"nosave" in words else None
    scripting = call.server.scripting
    is_busy = scripting is not None and scripting.is_paused
    if scripting is not None and is_busy and save is not False:
        # A script is still running, and a snapshot would have only a part of its changes. So refuse to shut
        # down, except with NOSAVE.
        raise scripting.busy_refusal
    if not call.server.host.shutdown(save=save, now=is_busy or b"now" in words, force=b"force" in words):
        raise CommandError(_SHUTDOWN_FAILED)
    # The server may first wait for its replicas. If the shutdown is aborted meanwhile, this client gets an
    # error.
    return call.block([], 0, CommandError(_SHUTDOWN_FAILED))


@server.before("7.0.0", "SHUTDOWN")
def shutdown_of_6_2(call: Call, argv: list[bytes]) -> Reply:
    """SHUTDOWN [NOSAVE | SAVE]

    No reply: the connection ends. Raises an error if data should be saved but could not be.
    """
    if len(argv) > 2 or any(word.lower() not in (b"save", b"nosave") for word in argv[1:]):
        raise CommandError(SYNTAX_ERROR)
    return shutdown(call, argv)


@server.since(
    "valkey-9.0.0",
    "SHUTDOWN",
    syntax="abort-selector=[save-selector-block=(save-selector=[NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0] "
    "[SAFE@valkey-9.0.0] [FAILOVER@valkey-9.0.0]) | ABORT@7.0.0]",
    history="Added the `SAFE` and `FAILOVER` modifiers.",
)
def shutdown_of_node(call: Call, argv: list[bytes]) -> Reply:
    """SHUTDOWN [[NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] | ABORT]

    No reply. With SAFE, raises an error on a primary with slots, unless FORCE is given. With FAILOVER, a
    replica that has all data takes over at once. FAILOVER raises an error outside a cluster.
    """
    words = [word.lower() for word in argv]
    modifiers = [word.decode() for word in words if word in _MODIFIERS]
    others = [word for word in words if word not in _MODIFIERS]
    if modifiers and b"abort" in others:
        raise CommandError(SYNTAX_ERROR)
    if call.server.cluster is None:
        if "failover" in modifiers:
            raise CommandError("ERR SHUTDOWN FAILOVER is only supported in cluster mode.")
        return shutdown(call, others)
    node = extended_node(call)
    node.plan_shutdown(modifiers)
    try:
        return shutdown(call, others)
    except CommandError:
        node.plan_shutdown(())
        raise


@around
def _signed_by_valkey(lolwut: HandlerOf[Verbatim], call: Call, argv: list[bytes]) -> Reply:
    config = call.server.config
    picture = lolwut(call, argv).text.rpartition(b"Redis ver. ")[0]
    release = FORKED_RELEASE if poses_as_redis(config) else config.release
    return Verbatim(picture + f"{shown_name(config)} ver. {release}\n".encode())


server.since("valkey-9.0.0", "LOLWUT", wrap=_signed_by_valkey)


server.since(
    "valkey-8.0.0",
    "SHUTDOWN",
    syntax="abort-selector=[([NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0]) | ABORT@7.0.0]",
)
