"""Changes to commands about the server: BGSAVE, LATENCY, LOLWUT, MEMORY, and texts that name Redis."""

from __future__ import annotations

from pyredis_cluster.commands.newer.memory import with_zeros
from pyredis_cluster.commands.persistence import bgsave, persistence_of
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.execution.valkey.wording import poses_as_redis, shown_name
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply, Status, Verbatim
from pyredis_cluster.version import FORKED_RELEASE

server = Additions("server")

_NOT_SAVING = CommandError("ERR Background saving is currently not in progress or scheduled")


@server.since(
    "valkey-8.1.0",
    "BGSAVE",
    syntax="operation=[SCHEDULE@3.2.2 | CANCEL@valkey-8.1.0]",
    history="`CANCEL` ends a running or scheduled save.",
)
def bgsave_or_cancel(call: Call, argv: list[bytes]) -> Reply:
    """BGSAVE [SCHEDULE | CANCEL]

    CANCEL aborts a running or scheduled save, and replies with a status that says which of the two it was. It
    raises an error if there is no such save. Other requests run as in Redis.
    """
    if len(argv) != 2 or argv[1].upper() != b"CANCEL":
        return bgsave(call, argv)
    persistence = persistence_of(call)
    was_running = persistence.is_saving
    if not persistence.cancel_save():
        raise _NOT_SAVING
    return Status(b"Background saving cancelled" if was_running else b"Scheduled background saving cancelled")


@server.since("valkey-8.1.0", "LATENCY LATEST")
def latency_latest(call: Call, argv: list[bytes]) -> Reply:
    """LATENCY LATEST

    For each event: name, Unix time and milliseconds of the latest spike; then the maximum, sum and count of
    all its spikes.
    """
    return [
        [event, *series.samples[-1], series.max_ms, series.total_ms, series.count]
        for event, series in call.server.latency.events.items()
    ]


def _with_worded_errors(handler: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        try:
            return handler(call, argv)
        except CommandError as error:
            raise call.server.worded_error(error) from None

    return run


def _with_worded_report(doctor: Handler) -> Handler:
    return lambda call, argv: Verbatim(call.server.worded(doctor(call, argv).text))


def _signed_by_valkey(lolwut: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        config = call.server.config
        picture = lolwut(call, argv).text.rpartition(b"Redis ver. ")[0]
        release = FORKED_RELEASE if poses_as_redis(config) else config.release
        return Verbatim(picture + f"{shown_name(config)} ver. {release}\n".encode())

    return run


server.since("valkey-8.0.0", "ACL LOAD", "ACL SAVE", "CONFIG SET", "WAIT", wrap=_with_worded_errors)
server.since("valkey-8.0.0", "LATENCY DOCTOR", "MEMORY DOCTOR", wrap=_with_worded_report)
server.since("valkey-9.0.0", "LOLWUT", wrap=_signed_by_valkey)
server.since(
    "valkey-9.0.0",
    "MEMORY STATS",
    wrap=with_zeros("cluster.links", "cluster.slot_import", "cluster.slot_export"),
)
server.since("valkey-9.1.0", "MEMORY STATS", wrap=with_zeros("replication.backlog", "replicas.repl.buffer"))
