"""Redis's commands and INFO fields for atomic slot migration."""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.cluster.migration.shared import FLAGS, REDIS, migrations_of
from pyredis_cluster.commands.info.additions import InfoAdditions
from pyredis_cluster.commands.info.fields import Fields
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import WRITE, Category, HandlerOf
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.execution.interfaces.slot_migrations import figure
from pyredis_cluster.execution.replication.slot_trimming import trim_slots
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import OK, Reply, Verbatim
from pyredis_cluster.protocol.slot_ranges import parse_ranges, slots_in

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState


cluster = Group("cluster")
server_group = Group("server")
info = InfoAdditions()

_UNKNOWN: Final = "ERR unknown argument"
_GRADUAL_TRIMS: Final = (
    *("active_trim_running", "active_trim_current_job_keys", "active_trim_current_job_trimmed"),
    *("stats_active_trim_started", "stats_active_trim_completed", "stats_active_trim_cancelled"),
)
"""CLUSTER INFO fields about incremental deletion of a slot's keys. This server deletes them all at once."""


@cluster.command(
    "CLUSTER MIGRATION",
    arity=-4,
    flags=FLAGS,
    since=REDIS,
    syntax="subcommand=<IMPORT import=(start-slot end-slot) ... | CANCEL cancel=<ID task-id | ALL> | "
    "STATUS status=<[ID task-id] | [ALL]>>",
    summary="Begins, lists or cancels the import of slots with their keys.",
    complexity="O(N) where N is the total number of the slots between the start slot and end slot arguments.",
)
def migration(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER MIGRATION <IMPORT start-slot end-slot [...] | <CANCEL | STATUS> <ID task-id | ALL>>

    IMPORT: the id of the new task. CANCEL: the number of cancelled tasks. STATUS: for each task, the newest
    first, an array of names and values.
    """
    migrations = migrations_of(call)
    match argv[2].upper():
        case b"IMPORT":
            if len(argv) % 2 == 0:
                raise wrong_arity("cluster|migration")
            return migrations.start(argv[3:])[0].encode()
        case b"CANCEL":
            return migrations.cancel(_task_id(argv[3:]))
        case b"STATUS":
            return [list(chain(*task.items())) for task in migrations.status(_task_id(argv[3:]))]
    raise CommandError(_UNKNOWN)


def _task_id(words: list[bytes]) -> str | None:
    """The id in `ID task-id`, None for `ALL`. Raises CommandError."""
    count = {b"ALL": 1, b"ID": 2}.get(words[0].upper())
    if count != len(words):
        raise CommandError(_UNKNOWN) if count is None else wrong_arity("cluster|migration")
    return words[1].decode("latin-1") if count == 2 else None


@cluster.command(
    "CLUSTER SYNCSLOTS",
    arity=-3,
    flags=FLAGS,
    since=REDIS,
    tips=("nondeterministic_output",),
    syntax="subcommand=<SYNC sync=(task-id slot-range=(start-slot end-slot) ...) | RDBCHANNEL task-id | "
    "SNAPSHOT-EOF | STREAM-EOF | ACK ack=(state offset) | FAIL error | CONF conf=(option ... value ...)>",
    summary="Carries the messages between the nodes of a slot migration.",
)
def syncslots(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SYNCSLOTS subcommand [argument ...]

    An internal command that nodes send each other during a slot migration. Any other client that sends it is
    disconnected. The subcommands are implemented in `cluster.migration.redis`.
    """
    migrations, session = migrations_of(call), call.session
    if not session.is_internal and not session.obeys:
        if not session.is_script:
            session.close(after_flush=True)
        raise CommandError("ERR CLUSTER SYNCSLOTS subcommands are only allowed for internal clients")
    return migrations.synchronise(session, argv[2:])


@server_group.command(
    "TRIMSLOTS",
    arity=-5,
    flags=WRITE,
    categories=Category.KEYSPACE | Category.DANGEROUS,
    since=REDIS,
    syntax="RANGES ranges=(numranges:integer slots=(startslot:integer endslot:integer) ...)",
    summary="Deletes the keys in slots that this node does not own.",
    complexity="O(N) where N is the total number of keys in all databases",
)
def trimslots(call: Call, argv: list[bytes]) -> Reply:
    """TRIMSLOTS RANGES numranges startslot endslot [startslot endslot ...]

    `OK`: the keys in the slots are deleted, and any running import of these slots is cancelled. Raises an
    error if this node owns one of the slots.
    """
    migrations = migrations_of(call)
    if argv[1].upper() != b"RANGES":
        raise CommandError("ERR missing ranges argument")
    if 2 * integer(argv[2]) != len(argv) - 3:
        raise CommandError("ERR invalid number of ranges")
    slots = list(slots_in(parse_ranges(argv[3:])))
    # Skip the ownership check for replayed commands: the AOF may trim a slot that this node later regained.
    if not call.session.obeys and (owned := next(filter(migrations.owns, slots), None)) is not None:
        raise CommandError(f"ERR the slot {owned} is served by this node")
    migrations.data_dropped(slots)
    trim_slots(call.server, slots)
    call.propagate_as_is()
    return OK


def _cluster_info(older: HandlerOf[Verbatim], call: Call, argv: list[bytes]) -> Reply:
    fields = {"active_tasks": figure(call.server, "tasks"), **dict.fromkeys(_GRADUAL_TRIMS, 0)}
    added = "".join(f"cluster_slot_migration_{name}:{value}\r\n" for name, value in fields.items())
    return Verbatim(older(call, argv).text + added.encode())


cluster.since(REDIS, "CLUSTER INFO", wrap=around(_cluster_info))


@info.after("mem_clients_normal", REDIS)
def _buffers(server: ServerState) -> Fields:
    yield "mem_cluster_slot_migration_output_buffer", figure(server, "unsent_bytes")
    yield "mem_cluster_slot_migration_input_buffer", figure(server, "unapplied_bytes")
    yield "mem_cluster_slot_migration_input_buffer_peak", figure(server, "unapplied_peak")


@info.edit("Replication", REDIS)
def _with_export_as_replicas(server: ServerState, fields: Fields) -> Fields:
    """Redis counts the target as a replica, and as a second one while it gets the snapshot."""
    added = figure(server, "exports") + figure(server, "snapshots")
    for name, value in fields:
        if name == "connected_slaves":
            yield name, int(str(value)) + added
        else:
            yield name, value
