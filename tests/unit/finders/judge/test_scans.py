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
    def test_call_that_reads_only_one_page_is_reported(self, result):
        assert verdict(paged(call("SCAN 0", result=result))) == "error dropped_cursor"

    def test_scan_is_reported_only_if_the_pages_make_the_test_fail(self):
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
    def test_cursor_that_is_used_or_returned_is_not_reported(self, run):
        assert verdict(paged(run)) == "warning wrong_result"

    def test_new_scan_by_the_test_does_not_count_as_a_continuation(self):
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
    def test_cursor_that_may_be_hidden_in_the_result_is_only_a_warning(self, run):
        assert verdict(paged(run)) == "warning dropped_cursor"


def reordered(request, result, fault="reordered", **fields):
    return faulted(
        fault, call(request, result=(1, 2)), call(request, result=result), **{"failure": WRONG, **fields}
    )


def test_a_scan_is_repeated_without_its_duplicate():
    scan = partial(reordered, "SCAN 0", (2, 1, 1))
    assert verdict(scan(follow_up=Run())) == "warning scan_duplicate"
    assert verdict(scan(follow_up=reordered("SCAN 0", (2, 1)).run)) == "warning reply_order"
    assert match_of(scan(follow_up=Run(failure=CRASH))).failure is CRASH


def test_other_runs_do_not_request_a_scan_follow_up():
    assert find_follow_up(reordered("HKEYS a", ())) is None
    assert find_follow_up(reordered("SCAN 0", (), "kill")) is None
    assert find_follow_up(reordered("SCAN 0", (), failure=None)) is None


def test_same_elements_in_another_order_give_a_reply_order_warning():
    assert verdict(reordered("HKEYS a", (2, 1))) == "warning reply_order"
    assert verdict(reordered("HKEYS a", (2, 1), failure=None)) is None
    assert verdict(reordered("HKEYS a", (2, 1), "kill")) == "warning wrong_result"
    assert verdict(reordered("HKEYS a", (1, 2))) == "warning wrong_result"
    assert verdict(reordered("HKEYS a", (2, 2))) == "warning wrong_result"
    assert verdict(reordered("ZSCAN a 0", (2, 1))) == "warning wrong_result"
