"""A standalone Redis 8 can count the commands that a cluster would refuse (`cluster_incompatible_ops`)."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, cast

from pyredis_cluster.commands.info.additions import InfoAdditions
from pyredis_cluster.commands.info.fields import Fields
from pyredis_cluster.commands.keys.sort import leaves_slot
from pyredis_cluster.execution.table import key_positions
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.scripting.calls import ScriptSession

_RATIO = "cluster-compatibility-sample-ratio"

info = InfoAdditions()


@info.edit("Stats", "8.0.0")
def _with_count(server: ServerState, fields: Fields) -> Fields:
    yield from fields
    if server.cluster is None and server.config.integer(_RATIO):
        yield "cluster_incompatible_ops", server.statistics.cluster_incompatible_ops


def sample_commands(server: ServerState) -> None:
    """Count sampled commands that a cluster would refuse, as set by `cluster-compatibility-sample-ratio`."""
    transaction_slots: set[int] = set()

    def check(session: Session, entry: Entry, argv: list[bytes], reply: Reply, elapsed_ns: int) -> None:
        if session.obeys or session.retrying:
            return
        name = entry.command.name
        slots = {key_slot(argv[position]) for position in key_positions(entry, argv)}
        if name == "exec":
            slots = transaction_slots.copy()
            transaction_slots.clear()
        elif session.transaction is not None and session.transaction.execution is not None:
            transaction_slots.update(slots)
        elif session.is_script and slots:
            _add_slot_of_script(cast("ScriptSession", session), slots)
        if server.random.randrange(100) < server.config.integer(_RATIO):
            server.statistics.cluster_incompatible_ops += (len(slots) > 1) + _refused_arguments(
                session, name, argv, reply
            )

    def configure() -> None:
        server.set_meter(check, bool(server.config.integer(_RATIO)))

    server.config.on_change(_RATIO, configure)
    configure()


def _add_slot_of_script(session: ScriptSession, slots: set[int]) -> None:
    """Add the slot of the running script to `slots`, which holds the slots of a command that it calls.

    The script's slot is that of its first declared key, or else a slot of its first command with keys.
    Does nothing if a cluster would allow the script to use several slots.
    """
    run = session.run
    if run is not None and not run.code.allows_cross_slot:
        if run.slot < 0:
            run.slot = key_slot(run.argv[3]) if int(run.argv[2]) else min(slots)
        slots.add(run.slot)


def _refused_arguments(session: Session, name: str, argv: list[bytes], reply: Reply) -> int:
    """Count the arguments that a cluster would refuse: databases other than 0, cross-slot SORT patterns."""
    if name == "select":
        return bool(integer_or_none(argv[1]))
    if isinstance(reply, CommandError):
        return 0
    if name == "copy":
        named = [int(value) for word, value in pairwise(argv[3:]) if word.lower() == b"db"]
        return any([session.call.db.index, *named[-1:]])
    if name in ("sort", "sort_ro"):
        return sum(
            leaves_slot(pattern, argv[1])
            for word, pattern in pairwise(argv[2:])
            if (word.lower() == b"by" and b"*" in pattern) or word.lower() == b"get"
        )
    return name in ("move", "swapdb")
