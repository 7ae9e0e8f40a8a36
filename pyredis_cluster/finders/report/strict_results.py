"""The results of the strict fault runs of one test."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.points import WAITS_FOR_REPLICA, Point
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.report.results import PointCounts, ReportedRun


@dataclass(kw_only=True)
class FailedRun(ReportedRun):
    """A run that has failed with a fault. `condition` describes the fault, as in "when ... is lost"."""

    condition: str
    failure: Failure
    run: Run


@dataclass(kw_only=True)
class StrictResults(PointCounts):
    """The results of running one test in the strict mode, where it must pass with every fault.

    The test has `point_count` injection points, of which `planned_count` were chosen within the budget.
    `possible_kinds` are the kinds of faults that apply to any of its requests.
    """

    choice: FaultChoice
    normal_run: Run
    point_count: int
    planned_count: int
    possible_kinds: list[str]
    max_hangs: int
    """The number of timeouts after which a kind of fault may be left out."""
    failed_runs: list[FailedRun] = field(default_factory=list)
    passed: list[Point] = field(default_factory=list)
    allowed_count: int = 0
    """The number of runs that have ended with an allowed error."""
    has_varying_requests: bool = False
    """Whether the requests before a fault have differed from those of the run without a fault."""
    control_failure: Failure | None = None
    """The failure of the test when it was repeated without a fault, if it failed then."""

    @property
    def has_tried_nothing(self) -> bool:
        """Whether the test must be reported because no fault was injected into it.

        This is False if the cause is acceptable: the user has set the budget to 0, or the client prevents
        stale reads with WAIT.
        """
        if self.tried or self.choice.budget == 0:
            return False
        return WAITS_FOR_REPLICA.reason not in self.not_reached

    def failure_groups(self) -> list[list[FailedRun]]:
        """Return the failed runs in groups of equal failures. The worst kind, a wrong result, comes first."""
        groups: dict[str, list[FailedRun]] = {}
        for verdict in Verdict:
            for failed in self.failed_runs:
                if failed.failure.verdict is verdict:
                    groups.setdefault(failed.group, []).append(failed)
        return list(groups.values())
