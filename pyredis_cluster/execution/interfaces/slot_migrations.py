"""What commands and snapshots need from atomic slot migration. `server.cluster.migration` implements it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.persistence.rdb.form import RdbOptions
    from pyredis_cluster.persistence.rdb.slot_imports import SlotImport
    from pyredis_cluster.protocol.reply import Reply


class SlotMigrations(Protocol):
    """The atomic slot migrations of a cluster node. Arguments and replies differ between Redis and Valkey."""

    prevents_pause: bool
    prevents_takeover: bool
    """Test switches that hold a migration at one step.

    `prevents_pause` holds exports before they pause writes; `prevents_takeover` holds imports before they
    take ownership of the slots.
    """

    def start(self, words: Sequence[bytes]) -> list[str]:
        """Begin the migrations that these arguments describe, and return their names. Raises CommandError."""

    def cancel(self, name: str | None = None) -> int:
        """Cancel the migration with this name, or all. Returns their number. Raises CommandError."""

    def interrupt(self, cause: str) -> None:
        """Cancel the task of Redis because of an event, such as a client pause. Valkey's migrations go on."""

    def status(self, name: str | None = None) -> list[dict[bytes, Reply]]:
        """Describe the migration with this name, or all, the newest first."""

    def synchronise(self, session: Session, words: Sequence[bytes]) -> Reply:
        """Run CLUSTER SYNCSLOTS with these arguments. Raises CommandError."""

    def check_setslot(self, slot: int | None) -> None:
        """Raise CommandError if a migration forbids CLUSTER SETSLOT. `slot` is None if it is invalid."""

    def owns(self, slot: int) -> bool:
        """Whether this node is the primary of a slot."""

    def data_dropped(self, slots: Sequence[int] | None = None) -> None:
        """End the migrations of these slots, or all, because their keys were deleted or replaced."""

    def noted_in(self, options: RdbOptions) -> RdbOptions:
        """Return `options` with the unfinished migrations added, for replicas that load the RDB data."""

    def loaded(self, imports: Sequence[SlotImport], task: bytes) -> None:
        """Track the unfinished migrations in loaded RDB data: Valkey's `imports`, or Redis's `task`."""

    def cluster_changed(self) -> None:
        """Called when owners of slots or the role of this node may have changed."""

    def figures(self) -> dict[str, int]:
        """For INFO: `tasks`, `exports`, `unsent_bytes`, `unapplied_bytes`, `unapplied_peak`, `snapshots`."""


def figure(server: ServerState, name: str) -> int:
    """One of `SlotMigrations.figures`, such as `tasks`; 0 on a server without atomic slot migration."""
    return server.slot_migrations.figures()[name] if server.slot_migrations is not None else 0
