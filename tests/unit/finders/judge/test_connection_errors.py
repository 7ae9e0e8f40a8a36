"""Whether a connection error has reached the test, and which writes matter if it has not."""

from dataclasses import replace
from functools import partial

import pytest

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.connection_errors import is_test_told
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

TIMEOUT = error("TimeoutError", is_of_connection=True)


def is_told(normal="GET a", *, listeners=(), repetition=Run(), **of_call):  # noqa: B008 - immutable
    run = call("GET a @lost @error", **of_call)
    evidence = faulted(
        "restart", normal, run, listeners=listeners, repetition=repetition, data="RPUSH jobs a"
    )
    return is_test_told(evidence)


def test_an_exception_tells_unless_it_is_an_assertion():
    assert is_told(error=CLOSED)
    assert is_told(error=CLOSED, listeners=[SUBSCRIBER])
    assert not is_told(error=WRONG)
    assert not is_told()


def test_a_framework_tells_with_its_response_or_its_error_handler():
    not_found = Response(404, b"", is_error=True)
    assert is_told(call("GET a", result=not_found), result=not_found)
    assert is_told(view_error=CLOSED)
    assert not is_told(view_error=error("Http404"))


def test_an_unusual_result_tells_unless_it_may_mean_that_nothing_was_to_do():
    assert is_told(call("GET a", result=True), result=False)
    assert not is_told(call("GET a", result=True), result=None)
    assert not is_told(call("GET a; LPOP jobs", result=True), result=False)
    assert not is_told(
        call("GET a", result=True), result=False, raised=error("WatchError", is_of_connection=True)
    )


def test_a_random_result_is_not_unusual():
    normal = call("GET a", result="id-a")
    assert not is_told(normal, result="id-b", repetition=run_of(call("GET a", result="id-c")))
    assert is_told(normal, result=False, repetition=run_of(call("GET a", result="id-c")))
    assert is_told(normal, result="id-b", repetition=run_of(call("GET a", result="id-c", occurrence=2)))


def test_a_call_without_a_twin_has_no_usual_result():
    assert not is_told(call("EXISTS a", place=ELSEWHERE), result=False)


def test_nobody_waits_for_a_thread_that_only_listens():
    in_thread = partial(is_told, error=CLOSED, is_root=True)
    assert in_thread()
    assert not in_thread(is_detached=True)
    assert not in_thread(listeners=[SUBSCRIBER])
    assert in_thread(call("GET a", result="message"), listeners=[SUBSCRIBER])
    assert in_thread(role=Role.CLIENT, listeners=[SUBSCRIBER])


def test_a_thread_that_polls_an_empty_queue_is_a_listener():
    in_thread = partial(is_told, error=CLOSED, is_root=True)
    assert not in_thread("GET a; LPOP empty")
    assert in_thread("GET a; LPOP jobs")
    assert in_thread("GET a; LPOP empty", is_async=True)


def test_one_call_that_tells_is_enough():
    assert is_test_told(faulted("restart", "GET a", ["GET a @error", call("GET b @error", error=CLOSED)]))


@pytest.mark.parametrize(
    ("failure", "listeners", "expected"),
    [
        (TIMEOUT, [], True),
        (TIMEOUT, [SUBSCRIBER], False),
        (CLOSED, [SUBSCRIBER], True),
        (replace(HANG, is_of_connection=True), [], False),
    ],
)
def test_the_failure_of_the_test_itself(failure, listeners, expected):
    assert is_test_told(faulted("restart", "GET a", failure=failure, listeners=listeners)) == expected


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
def test_which_writes_last(script, lasting):
    writes = lasting_writes(run_of(script, data="SET old 1").whole, Caches(["declared"]))
    assert [sent.command for sent in writes] == lasting
