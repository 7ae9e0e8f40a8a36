"""Delays replies until the changes that they confirm or show are on disk, for `appendfsync always`.

While any change is not synced, no output is sent to clients, because a reply may confirm the change or show
it to another client. The output is collected in groups. A group is closed when a sync begins, and sent when
the sync has finished; meanwhile, further output is collected in the next group.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session

Group = dict["Session", list[bytes]]
"""The items of each `Session.out`. They are not joined, because `call_before_output` counts them."""


class DelayedReplies:
    """The delayed output of all clients of one server."""

    def __init__(self, state: ServerState, is_unsafe: Callable[[], bool]) -> None:
        """`is_unsafe` returns whether there are changes that are not on disk yet."""
        self._state = state
        self._is_unsafe = is_unsafe
        self._closed: Group = {}
        self._open: Group = {}
        self._is_releasing = False
        self._is_forever = False

    @property
    def is_empty(self) -> bool:
        """Whether no output is delayed."""
        return not self._closed and not self._open

    def delays(self, session: Session) -> bool:
        """Hold back the output for a client if it must wait for an fsync. Return whether output is held back.

        `ServerState.delays_output` is set to this method.
        """
        if self._is_releasing:
            return False
        if not (
            self._state.propagation.batch
            or self._is_unsafe()
            or session in self._open
            or session in self._closed
            or self._is_forever
        ):
            return False
        out = session.out
        if out:
            self._open.setdefault(session, []).extend(out)
            out.clear()
            return True
        return session in self._open or session in self._closed or self._is_forever

    def close_group(self) -> None:
        """Called when a sync begins. Output that is collected from now on has to wait for the next sync."""
        if self._closed:
            for session, wires in self._open.items():
                self._closed.setdefault(session, []).extend(wires)
        else:
            self._closed = self._open
        self._open = {}

    def release_group(self) -> None:
        """Send the output that waited for the sync that has just finished."""
        group, self._closed = self._closed, {}
        for session, wires in group.items():
            if session.is_closing and session in self._open:
                # This connection closes after its next write, which would drop the output that still waits
                # for the next sync. So delay this output too, and send both together.
                self._open[session] = wires + self._open[session]
            else:
                self._send(session, wires)

    def release_all(self) -> None:
        """Send all delayed output, because no change waits for a sync any more."""
        self.close_group()
        self.release_group()

    def keep_forever(self) -> None:
        """Send no replies any more, because the changes that they confirm cannot be written to disk."""
        self._is_forever = True
        self._open.clear()
        self._closed.clear()

    def _send(self, session: Session, wires: list[bytes]) -> None:
        out = session.out
        if out:
            self._open.setdefault(session, []).extend(out)
            out.clear()
        out.extend(wires)
        self._is_releasing = True
        try:
            session.connection.flush()
        finally:
            self._is_releasing = False
