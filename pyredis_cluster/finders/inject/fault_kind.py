"""The base classes with which `kinds.py` declares faults."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, ClassVar

if TYPE_CHECKING:
    from pyredis_cluster.finders.inject.active_fault import ActiveFault
    from pyredis_cluster.finders.inject.fault_driver import FaultDriver, PendingRequest
    from pyredis_cluster.finders.inject.shard import Shard
    from pyredis_cluster.finders.points import Point, RequestPosition
    from pyredis_cluster.finders.record.history import History
    from pyredis_cluster.finders.record.incoming import IncomingRequest
    from pyredis_cluster.finders.record.runs import SentRequest


class FaultKind(ABC):
    """The base class for the code that injects one kind of fault.

    Its static methods decide at which requests the fault can be tried. An instance injects the fault in one
    run.
    """

    depends_on_previous_request: ClassVar[bool] = False
    """Whether the search treats two similar requests as different cases if different requests precede them.

    This matters for slow faults, which are not tried again at a request that is similar to an earlier one.
    """

    @staticmethod
    def applies_to(incoming: IncomingRequest, shard: Shard) -> bool:
        """Return whether the fault is possible at this request, on these servers.

        This is called for every request, so it must be fast.
        """
        return True

    @staticmethod
    def applies_in_run(sent: SentRequest, history: History) -> bool:
        """Return whether the fault is worth trying at the request `sent`.

        `history` has all requests of the test's run without a fault.
        """
        return True

    @staticmethod
    def prepared_at(sent: SentRequest, history: History) -> RequestPosition | None:
        """Return the earlier request at which the fault must be set up, or None if it needs no setup.

        For a stale read, that is the write that the replica must miss. The result becomes `Point.since`.
        """
        return None

    def __init__(self, point: Point, driver: FaultDriver) -> None:
        self.point = point
        self.driver = driver

    def is_prepared_for(self, request: PendingRequest) -> bool:
        """Return whether the fault's setup has worked, so that it can be injected at this request.

        If not, the request runs as usual.
        """
        return True

    @abstractmethod
    def inject(self, request: PendingRequest) -> None:
        """Inject the fault at this request.

        An implementation must either run the request or keep it waiting.
        """

    def intercept_other(self, request: PendingRequest) -> bool:
        """Handle a request that does not get the fault, for example to set the fault up or to end it.

        Return True if this method has made the request wait, and False if the caller should run it.
        """
        return False

    async def clean_up(self) -> None:  # noqa: B027 - most faults leave nothing behind
        """Undo the fault's remaining changes to the servers, after the test. This may be called twice."""


class AsyncFaultKind(FaultKind):
    """The base class for faults that take several asynchronous steps, such as a failover.

    Subclasses implement `cause`, which runs in a task while the requests of all clients are kept waiting.
    """

    def inject(self, request: PendingRequest) -> None:
        """Make the requests of all clients wait, and start `cause` in a task."""
        self.driver.activate(self.point, request, self.cause)

    @abstractmethod
    async def cause(self, active: ActiveFault) -> None:
        """Inject the fault, using the steps that `active` provides.

        The waiting requests run when this returns, or when it awaits `active.keep_active`. Raises
        NotReachedError if the fault cannot be injected, and TimeoutError or MissingError as described in
        `Shard`.
        """
