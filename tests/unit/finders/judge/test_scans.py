"""Replies that have another order, or other pages."""

from functools import partial

import pytest

from pyredis_cluster.finders.judge.rules import find_follow_up
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.values import Composite, Response
from tests.unit.finders.judge.examples import CRASH, WRONG, call, faulted, match_of, verdict

CURSOR = b"2147483646"


def paged(run="SCAN 0", cursor=CURSOR, fault="reordered", **fields):
    """Each SCAN of `run` gets an empty page. The normal call returns a key."""
    evidence = faulted(fault, call("SCAN 0", result=("session:ann",)), run, **{"failure": WRONG, **fields})
    for sent in evidence.run.requests:
        if sent.command == "scan":
            object.__setattr__(sent, "reply", (cursor, ()))
    return evidence


class TestDroppedCursor:
    @pytest.mark.parametrize("result", [None, 0, 0.00223456789, Composite("set"), ("session:ann", False)])
    def test_a_call_that_reads_only_the_first_scan_page_is_reported_as_dropped_cursor(self, result):
        assert verdict(paged(call("SCAN 0", result=result))) == "error dropped_cursor"

    def test_dropped_cursor_is_reported_only_if_splitting_the_scan_into_pages_fails_the_test(self):
        assert verdict(paged(failure=None)) is None
        assert verdict(paged(fault="kill")) == "warning wrong_result"
        assert verdict(paged(cursor=b"0")) == "warning wrong_result"

    @pytest.mark.parametrize(
        "run",
        [
            "SCAN 0; SCAN 0; SCAN 2147483646",
            ["SCAN 0", "GET a; SCAN 2147483646"],
            "SCAN 0; SET next 2147483646",
            call("SCAN 0", result=(2147483646, ())),
        ],
    )
    def test_a_cursor_that_is_used_stored_or_returned_is_not_reported_as_dropped(self, run):
        assert verdict(paged(run)) == "warning wrong_result"

    def test_dropped_cursor_is_still_reported_if_a_later_call_runs_a_complete_scan(self):
        assert verdict(paged(["SCAN 0", "SCAN 0; SCAN 2147483646"])) == "error dropped_cursor"

    @pytest.mark.parametrize(
        "run",
        [
            "SCAN 0 @untraced",
            call("SCAN 0", is_generator=True),
            call("SCAN 0", result=Response(200, b"[]")),
            call("SCAN 0", result=Composite("Page")),
            call("SCAN 0", result=("7ffffffe", 0)),
        ],
    )
    def test_dropped_cursor_is_only_a_warning_if_the_return_value_may_contain_the_cursor(self, run):
        assert verdict(paged(run)) == "warning dropped_cursor"


def reordered(request, result, fault="reordered", **fields):
    return faulted(
        fault, call(request, result=(1, 2)), call(request, result=result), **{"failure": WRONG, **fields}
    )


def test_scan_duplicate_is_reported_only_if_the_test_passes_without_the_duplicate():
    scan = partial(reordered, "SCAN 0", (2, 1, 1))
    assert verdict(scan(follow_up=Run())) == "warning scan_duplicate"
    assert verdict(scan(follow_up=reordered("SCAN 0", (2, 1)).run)) == "warning reply_order"
    assert match_of(scan(follow_up=Run(failure=CRASH))).failure is CRASH


def test_no_rerun_without_duplicates_is_requested_for_a_non_scan_another_fault_or_a_passing_test():
    assert find_follow_up(reordered("HKEYS a", ())) is None
    assert find_follow_up(reordered("SCAN 0", (), "kill")) is None
    assert find_follow_up(reordered("SCAN 0", (), failure=None)) is None


def test_a_failure_is_a_reply_order_warning_if_the_call_returns_the_same_elements_reordered():
    assert verdict(reordered("HKEYS a", (2, 1))) == "warning reply_order"
    assert verdict(reordered("HKEYS a", (2, 1), failure=None)) is None
    assert verdict(reordered("HKEYS a", (2, 1), "kill")) == "warning wrong_result"
    assert verdict(reordered("HKEYS a", (1, 2))) == "warning wrong_result"
    assert verdict(reordered("HKEYS a", (2, 2))) == "warning wrong_result"
    assert verdict(reordered("ZSCAN a 0", (2, 1))) == "warning wrong_result"
