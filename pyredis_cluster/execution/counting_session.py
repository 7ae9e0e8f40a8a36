"""A session that counts its commands, for the versions whose CLIENT LIST shows `tot-cmds`."""

from __future__ import annotations

from operator import length_hint

from pyredis_cluster.execution.session import Request, Session


class CountingSession(Session):
    """Counts whole batches, so that the loop of `execute` has nothing more to do for each request.

    Requests that this loop does not run itself are subtracted again. `gate.call` counts those that it runs.
    """

    __slots__ = ()

    def execute(self, requests: list[Request]) -> None:
        """Count and run requests."""
        self.commands += len(requests)
        Session.execute(self, requests)

    def execute_gated(self, argv: Request) -> None:
        """Run one request of a batch with all checks. Meanwhile the rest of the batch does not count."""
        later = length_hint(self._waiting)
        self.commands -= later + 1
        Session.execute_gated(self, argv)
        self.commands += later

    def _postpone(self, requests: list[Request]) -> None:
        self.commands -= len(requests)
        super()._postpone(requests)
