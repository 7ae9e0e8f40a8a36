"""A session that counts its commands, for the versions whose CLIENT LIST shows `tot-cmds`."""

from __future__ import annotations

from operator import length_hint

from pyredis_cluster.execution.session import Request, Session


class CountingSession(Session):
    """A session that counts its commands for `tot-cmds` in CLIENT LIST.

    For speed, all requests that arrive together are counted at once. Requests that are postponed or need the
    checks of `gate.py` are subtracted again, and counted when they run.
    """

    __slots__ = ()

    def execute(self, requests: list[Request]) -> None:
        """Count and run requests."""
        self.commands += len(requests)
        Session.execute(self, requests)

    def execute_gated(self, argv: Request) -> None:
        """Run one request on the slow path, which makes all checks, such as for ACL rules and `maxmemory`.

        `execute` has already counted the whole pipeline for `tot-cmds`. The requests after this one are
        subtracted while it runs, so that it sees the correct count.
        """
        later = length_hint(self._waiting)
        self.commands -= later + 1
        Session.execute_gated(self, argv)
        self.commands += later

    def _postpone(self, requests: list[Request]) -> None:
        self.commands -= len(requests)
        super()._postpone(requests)
