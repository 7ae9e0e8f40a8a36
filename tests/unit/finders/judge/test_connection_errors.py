"""Whether a connection error has reached the test, and which writes matter if it has not."""

from dataclasses import replace
from functools import partial

import pytest

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.connection_errors import has_error_reached_test
from pyredis_cluster.finders.judge.lasting_writes import lasting_writes
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.values import Response
from tests.unit.finders.judge.examples import (
    CLOSED,
    ELSEWHERE,
    HANG,
    SUBSCRIBER,
    WRONG,
    call,
    error,
    faulted,
    run_of,
)

TIMEOUT = error("TimeoutError", is_connection_error=True)


def is_told(normal="GET a", *, listeners=(), repetition=Run(), **of_call):  # noqa: B008 - immutable
    run = call("GET a @lost @error", **of_call)
    evidence = faulted(
        "restart", normal, run, listeners=listeners, repetition=repetition, data="RPUSH jobs a"
    )
    return has_error_reached_test(evidence)


def test_an_error_reaches_the_test_if_the_call_raises_it_but_not_if_an_assertion_fails():
    assert is_told(error=CLOSED)
    assert is_told(error=CLOSED, listeners=[SUBSCRIBER])
    assert not is_told(error=WRONG)
    assert not is_told()


def test_an_error_reaches_the_test_if_a_view_raises_it_or_returns_an_error_response():
    not_found = Response(404, b"", is_error=True)
    assert is_told(call("GET a", result=not_found), result=not_found)
    assert is_told(view_error=CLOSED)
    assert not is_told(view_error=error("Http404"))


def test_a_changed_return_value_signals_the_error_only_if_it_cannot_mean_an_ordinary_outcome():
    """None, an empty queue and a WATCH conflict are ordinary outcomes."""
    assert is_told(call("GET a", result=True), result=False)
    assert not is_told(call("GET a", result=True), result=None)
    assert not is_told(call("GET a; LPOP jobs", result=True), result=False)
    assert not is_told(
        call("GET a", result=True), result=False, raised=error("WatchError", is_connection_error=True)
    )


def test_a_return_value_that_varies_between_normal_runs_does_not_signal_the_error():
    normal = call("GET a", result="id-a")
    assert not is_told(normal, result="id-b", repetition=run_of(call("GET a", result="id-c")))
    assert is_told(normal, result=False, repetition=run_of(call("GET a", result="id-c")))
    assert is_told(normal, result="id-b", repetition=run_of(call("GET a", result="id-c", occurrence=2)))


def test_a_return_value_does_not_signal_the_error_if_the_normal_run_lacks_the_call():
    assert not is_told(call("EXISTS a", location=ELSEWHERE), result=False)


def test_exception_in_a_listener_thread_does_not_reach_the_test():
    in_thread = partial(is_told, error=CLOSED, is_root=True)
    assert in_thread()
    assert not in_thread(is_detached=True)
    assert not in_thread(listeners=[SUBSCRIBER])
    assert in_thread(call("GET a", result="message"), listeners=[SUBSCRIBER])
    assert in_thread(role=Role.CLIENT, listeners=[SUBSCRIBER])


def test_an_error_in_a_thread_that_polls_an_empty_queue_does_not_reach_the_test():
    in_thread = partial(is_told, error=CLOSED, is_root=True)
    assert not in_thread("GET a; LPOP empty")
    assert in_thread("GET a; LPOP jobs")
    assert in_thread("GET a; LPOP empty", is_async=True)


def test_a_connection_error_reaches_the_test_if_a_later_call_raises_it():
    assert has_error_reached_test(
        faulted("restart", "GET a", ["GET a @error", call("GET b @error", error=CLOSED)])
    )


@pytest.mark.parametrize(
    ("failure", "listeners", "expected"),
    [
        (TIMEOUT, [], True),
        (TIMEOUT, [SUBSCRIBER], False),
        (CLOSED, [SUBSCRIBER], True),
        (replace(HANG, is_connection_error=True), [], False),
    ],
)
def test_a_connection_error_that_fails_the_test_has_reached_the_test_but_a_hang_has_not(
    failure, listeners, expected
):
    """Nor has a TimeoutError while a subscriber is disconnected: the test may have waited for it."""
    assert (
        has_error_reached_test(faulted("restart", "GET a", failure=failure, listeners=listeners)) == expected
    )


@pytest.mark.parametrize(
    ("script", "lasting"),
    [
        ("SET a 1; GET old; PUBLISH news a", ["set", "publish"]),
        ("DEL old", ["del"]),
        ("GET old; SET old 2", ["set"]),
        ("RPUSH queue a; LPOP queue", ["rpush", "lpop"]),
        ("RPUSH declared a; LMOVE declared queue LEFT LEFT", ["lmove"]),
        ("SET a 1 EX 60; SET cache 1; SET declared 1", []),
        ("GET a; SET a 1", []),
        ("SET temporary 1; DEL temporary", []),
    ],
)
def test_lasting_writes_exclude_caches_and_temporary_keys(script, lasting):
    writes = lasting_writes(run_of(script, data="SET old 1").whole, Caches(["declared"]))
    assert [sent.command for sent in writes] == lasting
