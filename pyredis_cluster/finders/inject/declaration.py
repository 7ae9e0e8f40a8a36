"""The base classes with which `kinds.py` declares faults."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, ClassVar

if TYPE_CHECKING:
    from pyredis_cluster.finders.inject.active_fault import ActiveFault
    from pyredis_cluster.finders.inject.fault_driver import FaultDriver, PendingRequest
    from pyredis_cluster.finders.inject.shard import Shard
    from pyredis_cluster.finders.points import Moment, Point
    from pyredis_cluster.finders.record.arrival import Arrival
    from pyredis_cluster.finders.record.history import History
    from pyredis_cluster.finders.record.runs import Sent


class Declaration(ABC):
    """The base class of a fault. Static methods say when it applies, and an instance injects it once."""

    depends_on_previous_request: ClassVar[bool] = False
    """Whether a slow fault is tried again at a similar request that follows a different one."""

    @staticmethod
    def applies_to(arrival: Arrival, shard: Shard) -> bool:
        """Return whether this request and topology allow the fault. This runs for every request."""
        return True

    @staticmethod
    def applies_in_run(sent: Sent, history: History) -> bool:
        """Return whether the fault is worth trying at this request, given the whole normal run."""
        return True

    @staticmethod
    def prepared_at(sent: Sent, history: History) -> Moment | None:
        """Return the earlier request at which a `PREPARED` fault begins (`Point.since`), or None."""
        return None

    def __init__(self, point: Point, driver: FaultDriver) -> None:
        self.point = point
        self.driver = driver

    def is_prepared_for(self, request: PendingRequest) -> bool:
        """Return whether the request at the point can get the fault in this run. If not, it runs as usual."""
        return True

    @abstractmethod
    def inject(self, request: PendingRequest) -> None:
        """Cause the fault at the request that the point names. Must execute or hold that request."""

    def intercept_other(self, request: PendingRequest) -> bool:
        """Handle a request other than the one at the point. Return whether it is held."""
        return False

    async def clean_up(self) -> None:  # noqa: B027 - most faults leave nothing behind
        """Undo whatever the fault has left after the test. This may be called twice."""


class TaskDeclaration(Declaration):
    """A kind of fault that a task causes while all requests are held."""

    def inject(self, request: PendingRequest) -> None:
        """Hold all requests, and start `cause`."""
        self.driver.activate(self.point, request, self.cause)

    @abstractmethod
    async def cause(self, active: ActiveFault) -> None:
        """Cause the fault. Held requests resume when this returns, or when it awaits `active.keep_active`.

        Raises NotReachedError, and the errors of `Shard`.
        """
