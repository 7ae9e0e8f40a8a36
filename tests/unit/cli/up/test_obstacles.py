"""When `up` stops waiting for its nodes, and what it shows meanwhile."""

import pytest

from pyredis_cluster.cli.up.nodes.obstacles import NotReadyError, StartWatch, Status
from pyredis_cluster.cli.up.nodes.progress import StartProgress, Work


def lines_of(statuses):
    """Show a watch one status of a node every 0.1 s. Returns the lines of progress."""
    lines, polls = [], 0
    watch = StartWatch(StartProgress(lines.append, lambda: polls / 10))
    for status in statuses:
        polls += 1
        watch.check({"a:1": status})
    return lines


def test_a_quick_start_says_nothing():
    assert lines_of(Status(work=Work("is busy", done, 10)) for done in range(10)) == []


def test_a_start_that_advances_may_take_any_time():
    lines = lines_of(Status(work=Work("is busy", done, 2000), obstacle="waits") for done in range(2000))
    assert lines[:2] == ["Starting: a:1 is busy (0 %).", "Starting: a:1 is busy (1 %)."]
    assert len(lines) == 100


def test_work_that_always_begins_again_is_given_up():
    with pytest.raises(NotReadyError, match="did not become ready in time: a:1"):
        lines_of(Status(work=Work("is busy", poll % 5, 10)) for poll in range(700))


def test_a_lasting_obstacle_ends_the_wait_early():
    with pytest.raises(NotReadyError, match="Node a:1 is not ready: it gets no answer"):
        lines_of([Status(obstacle="gets no answer")] * 40)
