"""When `up` stops waiting for its nodes, and what it shows meanwhile."""

import pytest

from pyredis_cluster.cli.up.nodes.obstacles import NotReadyError, StartStatus, StartWatch
from pyredis_cluster.cli.up.nodes.progress import DataProgress, StartProgress


def lines_of(statuses):
    """Show a watch one status of a node every 0.1 s. Returns the lines of progress."""
    lines, polls = [], 0
    watch = StartWatch(StartProgress(lines.append, lambda: polls / 10))
    for status in statuses:
        polls += 1
        watch.check({"a:1": status})
    return lines


def test_up_prints_no_progress_lines_if_a_node_starts_within_a_second():
    assert lines_of(StartStatus(work=DataProgress("is busy", done, 10)) for done in range(10)) == []


def test_up_prints_percentages_and_does_not_time_out_while_a_starting_node_makes_progress():
    lines = lines_of(
        StartStatus(work=DataProgress("is busy", done, 2000), obstacle="waits") for done in range(2000)
    )
    assert lines[:2] == ["Starting: a:1 is busy (0 %).", "Starting: a:1 is busy (1 %)."]
    assert len(lines) == 100


def test_up_times_out_if_the_progress_of_a_starting_node_keeps_falling_back_to_zero():
    with pytest.raises(NotReadyError, match="did not become ready in time: a:1"):
        lines_of(StartStatus(work=DataProgress("is busy", poll % 5, 10)) for poll in range(700))


def test_up_fails_early_if_a_node_keeps_reporting_the_same_startup_problem():
    with pytest.raises(NotReadyError, match="Node a:1 is not ready: it gets no answer"):
        lines_of([StartStatus(obstacle="gets no answer")] * 40)
