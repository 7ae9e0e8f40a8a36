"""The replication history to which this server's data belongs, and the backlog with its latest part."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.replication.backlog import Backlog
from pyredis_cluster.system import Random

NO_ID = "0" * 40


class ReplicationState:
    """The replication ids, offset and backlog of a server, which can be a primary or a replica.

    `replid` is the id of the history, `offset` its length in bytes. `second_replid` is an earlier history
    that is the same up to byte `second_offset` - 1; `second_offset` is -1 if there is none.

    The offset only counts bytes while there is a backlog. Without a backlog, it counts commands if there is
    an AOF; otherwise it does not change.
    """

    def __init__(self, random: Random) -> None:
        self.replid = NO_ID
        self.offset = 0
        self.second_replid = NO_ID
        self.second_offset = -1
        self.backlog: Backlog | None = None
        self.on_new_id: list[Callable[[], None]] = []
        """Callbacks that run after `replid` has been set."""
        self.change_id(random)

    def change_id(self, random: Random) -> None:
        """Start a new history, so that no replica can resume an earlier one."""
        self.replid = _new_id(random)
        self.forget_second_id()
        self._announce_id()

    def _announce_id(self) -> None:
        for callback in self.on_new_id:
            callback()

    def forget_second_id(self) -> None:
        """Forget the earlier history, so that no replica can resume it."""
        self.second_replid = NO_ID
        self.second_offset = -1

    def shift_id(self, random: Random) -> None:
        """Continue with a new id, as a promoted replica does.

        Replicas that know the old id can resume if they have no data beyond the current offset.
        """
        self.continue_as(_new_id(random))

    def continue_as(self, replid: str) -> None:
        """Continue the same history with the id `replid` of a newly promoted primary.

        Replicas that know the old id can resume if they have no data beyond the current offset.
        """
        self.second_replid = self.replid
        self.second_offset = self.offset + 1
        self.replid = replid
        self._announce_id()

    def begin_after(self, replid: str, offset: int) -> None:
        """After a restart: let replicas resume the history `replid` at `offset`, where the loaded data ends.

        Must be called before the first change.
        """
        self.second_replid = replid
        self.second_offset = offset + 1
        self.offset += offset
        if self.backlog is not None:
            self.backlog = Backlog(self.backlog.size, self.offset)

    def adopt(self, replid: str, offset: int) -> None:
        """Switch to the history `replid` at `offset`, as this server now has another server's data.

        The backlog is emptied, since its contents belong to the old history.
        """
        self.replid = replid
        self.offset = offset
        self.forget_second_id()
        if self.backlog is not None:
            self.backlog = Backlog(self.backlog.size, offset)
        self._announce_id()

    def make_backlog(self, size: int) -> None:
        """Create a backlog, unless there is one."""
        if self.backlog is None:
            self.backlog = Backlog(size, self.offset)

    def drop_backlog(self) -> None:
        """Remove the backlog."""
        self.backlog = None

    def append(self, data: bytes) -> None:
        """Add `data` to the history: increase the offset, and store `data` in the backlog if there is one."""
        self.offset += len(data)
        if self.backlog is not None:
            self.backlog.append(data)


def _new_id(random: Random) -> str:
    return f"{random.getrandbits(160):040x}"
