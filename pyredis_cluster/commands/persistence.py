"""SAVE, BGSAVE and LASTSAVE."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.commands.info.additions import InfoAdditions
from pyredis_cluster.commands.info.fields import Fields
from pyredis_cluster.commands.server.databases import server
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    ADMIN,
    FAST,
    LOADING,
    NO_ASYNC_LOADING,
    NO_MULTI,
    NOSCRIPT,
    STALE,
    Category,
)
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.reply import OK, Reply, Status

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.append_only import AppendOnly
    from pyredis_cluster.execution.interfaces.snapshots import Snapshots
    from pyredis_cluster.execution.server_state import ServerState

info = InfoAdditions()

_SAVING_ALREADY = "ERR Background save already in progress"
_BUSY = (
    "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to "
    "schedule a BGSAVE whenever possible."
)
_FAILED = "ERR"
_NO_FILES = "ERR This server keeps no files"

_NOT_SAVING = "ERR Background saving is currently not in progress or scheduled"
_CANCEL_WITH_OPTIONS = "ERR Cancel cannot be combined with other options"


def persistence_of(call: Call) -> Snapshots:
    """The object that saves snapshots of this server. Raises CommandError if the server keeps no files."""
    persistence = call.server.persistence
    if persistence is None:
        raise CommandError(_NO_FILES)
    return persistence


@server.command(
    "SAVE",
    arity=1,
    flags=ADMIN | NOSCRIPT | NO_ASYNC_LOADING | NO_MULTI,
    complexity="O(N) where N is the total number of keys in all databases",
    summary="Saves all data to disk, and replies when it is done.",
)
def save(call: Call, argv: list[bytes]) -> Reply:
    """SAVE

    `OK`: all data was written to the snapshot file. Raises an error if that fails, and during a background
    save.
    """
    persistence = persistence_of(call)
    if persistence.is_saving:
        raise CommandError(_SAVING_ALREADY)
    # INFO counts only saves by SAVE and BGSAVE, not those by FLUSHALL, by DEBUG RELOAD or at shutdown.
    call.server.statistics.rdb_saves += 1
    if not persistence.save():
        raise CommandError(_FAILED)
    return OK


server.before("7.0.0", "SAVE", drops=NO_MULTI)


@server.command(
    "BGSAVE",
    arity=-1,
    flags=ADMIN | NOSCRIPT | NO_ASYNC_LOADING,
    complexity="O(1)",
    syntax="[SCHEDULE@3.2.2]",
    summary="Saves all data to disk in the background.",
    history=(("3.2.2", "Added the `SCHEDULE` option."),),
)
def bgsave(call: Call, argv: list[bytes]) -> Reply:
    """BGSAVE [SCHEDULE]

    A status that says whether the save was started or scheduled. Inside EXEC, it is scheduled for later.
    During other background work, SCHEDULE schedules it; without SCHEDULE, an error is raised. Raises an error
    in any case if a background save is running.
    """
    is_scheduled = len(argv) == 2 and argv[1].lower() == b"schedule"
    if len(argv) > 1 and not is_scheduled:
        raise CommandError(SYNTAX_ERROR)
    persistence = persistence_of(call)
    if persistence.is_saving:
        raise CommandError(_SAVING_ALREADY)
    is_in_exec = call.session.transaction is not None
    if not persistence.is_busy and not is_in_exec:
        persistence.save_on_request()
        return Status(b"Background saving started")
    if not is_scheduled and not is_in_exec:
        raise CommandError(_BUSY)
    persistence.schedule_save()
    return Status(b"Background saving scheduled")


@server.command(
    "LASTSAVE",
    arity=1,
    flags=LOADING | STALE | FAST,
    categories=Category.ADMIN | Category.DANGEROUS,
    complexity="O(1)",
    summary="Returns the time of the last successful save.",
    tips=("nondeterministic_output",),
)
def lastsave(call: Call, argv: list[bytes]) -> Reply:
    """LASTSAVE

    The Unix time of the last save, in seconds. If nothing was saved yet, the time when the server started.
    """
    return persistence_of(call).last_save_s


def append_only_of(call: Call) -> AppendOnly:
    """The append-only file of this server. Raises CommandError if the server keeps no files."""
    append_only = call.server.append_only
    if append_only is None:
        raise CommandError(_NO_FILES)
    return append_only


@server.command(
    "BGREWRITEAOF",
    arity=1,
    flags=ADMIN | NOSCRIPT | NO_ASYNC_LOADING,
    since="1.0.0",
    complexity="O(1)",
    summary="Writes a new, minimal append-only file in the background.",
)
def bgrewriteaof(call: Call, argv: list[bytes]) -> Reply:
    """BGREWRITEAOF

    A status that says whether the rewrite was started or scheduled. Inside EXEC and during other background
    work, it is scheduled for later. Raises an error if a rewrite is running or cannot be started.
    """
    return append_only_of(call).rewrite(in_transaction=call.session.transaction is not None)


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
        raise CommandError(_NOT_SAVING)
    return Status(b"Background saving cancelled" if was_running else b"Scheduled background saving cancelled")


@server.since("valkey-9.2.0", "BGSAVE")
def bgsave_with_repeated_options(call: Call, argv: list[bytes]) -> Reply:
    """BGSAVE [SCHEDULE | CANCEL]

    As in Valkey 8.1, but SCHEDULE may be repeated, and CANCEL with another option has its own error.
    """
    first_other = next((word.upper() for word in argv[1:] if word.upper() != b"SCHEDULE"), None)
    if first_other == b"CANCEL" and len(argv) > 2:
        raise CommandError(_CANCEL_WITH_OPTIONS)
    return bgsave_or_cancel(call, argv[:2] if first_other is None else argv)


@info.after("rdb_bgsave_in_progress", "valkey-9.2.0")
def _save_methods(state: ServerState) -> Fields:
    persistence = state.persistence
    yield "rdb_current_bgsave_type", "none" if persistence is None else persistence.current_method
    yield "rdb_last_bgsave_type", "none" if persistence is None else persistence.last_method


@info.edit("Persistence", "valkey-9.2.0")
def _with_estimate(state: ServerState, fields: Fields) -> Fields:
    yield from fields
    remaining_s = -1 if state.persistence is None else state.persistence.estimate_forkless_save_s()
    yield "forkless_estimated_seconds_remaining", remaining_s


@info.after("io_threaded_writes_pending", "valkey-9.2.0")
def _forkless_details(state: ServerState) -> Fields:
    yield "forkless_fallbacks_module", state.statistics.forkless_fallbacks_module
    for reason in ("slot_import", "exclude_data", "missing_inband_repl", "compression"):
        yield f"forkless_fallbacks_{reason}", 0
    # The other fields describe the queue of Valkey's thread, which this server lacks.
    yield "forkless_current_item_ms", -1
    for name in ("current_queue_length", "queue_length_target", "dbentries_queued", "dbentries_processed"):
        yield f"forkless_{name}", 0
