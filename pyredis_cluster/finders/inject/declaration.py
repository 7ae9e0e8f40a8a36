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
    """A kind of fault. Its static methods say when it applies. An instance causes it in one run."""

    depends_on_previous_request: ClassVar[bool] = False
    """Whether a slow fault is tried again at a similar request that follows a different one."""

    @staticmethod
    def applies_to(arrival: Arrival, shard: Shard) -> bool:
        """Whether a request and the topology allow the fault. Called before each request, so keep it fast."""
        return True

    @staticmethod
    def applies_in_run(sent: Sent, history: History) -> bool:
        """Whether the fault is worth trying at an allowed request, given the record of the normal run."""
        return True

    @staticmethod
    def prepared_at(sent: Sent, history: History) -> Moment | None:
        """For a fault with the trait `PREPARED`, the earlier request that becomes `Point.since`."""
        return None

    def __init__(self, point: Point, driver: FaultDriver) -> None:
        self.point = point
        self.driver = driver

    def is_prepared_for(self, request: PendingRequest) -> bool:
        """Whether the request at the point can get the fault in this run. If not, it runs as usual."""
        return True

    @abstractmethod
    def inject(self, request: PendingRequest) -> None:
        """Cause the fault at the request that the point names. Must execute or hold that request."""

    def intercept_other(self, request: PendingRequest) -> bool:
        """Take any step of the fault that is due at another request. Returns whether that request is held."""
        return False

    async def clean_up(self) -> None:  # noqa: B027 - most faults leave nothing behind
        """Undo the remains of the fault after the test. May be called twice."""


class TaskDeclaration(Declaration):
    """A kind of fault that a task causes while all requests are held."""

    def inject(self, request: PendingRequest) -> None:
        """Hold all requests, and start `cause`."""
        self.driver.activate(self.point, request, self.cause)

    @abstractmethod
    async def cause(self, active: ActiveFault) -> None:
        """Cause the fault. Requests go on when this returns, or when it awaits `active.last`.

        Raises NotReachedError, and the errors of `Shard`.
        """
