"""Mistakes in the code that handles a connection error."""

import math
from functools import partial

import pytest

from pyredis_cluster.finders.judge.advice import POPPED
from tests.unit.finders.judge.examples import (
    CLOSED,
    CRASH,
    ELSEWHERE,
    HANDLER,
    HANG,
    WORK,
    WRONG,
    call,
    faulted,
    match_of,
    verdict,
)

PUSH = "RPUSH jobs a"
LOST_PUSH = "RPUSH jobs a @lost @error"
lost_request = partial(faulted, "lost_request", failure=WRONG)
lost_reply = partial(faulted, "lost_reply", failure=WRONG)


def test_an_except_clause_that_misses_the_clients_connection_error_is_reported_as_wrong_except():
    assert (
        verdict(lost_request(PUSH, call(LOST_PUSH, error=CLOSED, missed_handler=HANDLER)))
        == "error wrong_except"
    )


def test_a_crashing_error_handler_is_reported_but_dismissed_if_an_option_allows_the_error():
    run = call(LOST_PUSH, error=CRASH)
    assert verdict(lost_request(PUSH, run)) == "error broken_handler"
    assert verdict(lost_request(PUSH, run, is_allowed=True)) == "dismissed allowed"


class TestAppliedTwice:
    def test_an_application_retry_is_reported_only_if_the_retry_changes_the_data_again(self):
        assert verdict(faulted("lost_reply", "INCR a", "INCR a @error; INCR a")) == "error applied_twice"
        assert verdict(faulted("lost_reply", "SET a 1", "SET a 1 @error; SET a 1")) is None

    def test_an_application_retry_after_a_lost_write_is_not_reported_as_applied_twice(self):
        assert verdict(faulted("lost_write", "INCR a", "INCR a @error; INCR a")) is None

    def test_a_request_that_the_normal_run_also_sends_twice_is_not_reported_as_applied_twice(self):
        assert verdict(faulted("lost_reply", "INCR a; INCR a", "INCR a @error; INCR a")) is None

    def test_applied_twice_findings_are_grouped_by_the_function_that_retries(self):
        twice = "INCR a @error; INCR a"
        assert match_of(lost_reply("INCR a", twice)).cause == HANDLER.function
        assert match_of(lost_reply("INCR a", call(twice, handler=None))).cause == ""

    def test_only_a_retried_pop_gets_the_advice_that_a_popped_element_is_lost_with_its_reply(self):
        assert (
            match_of(faulted("lost_reply", "LPOP a", "LPOP a @error; LPOP a", data="RPUSH a 1 2")).advice
            == POPPED
        )
        assert match_of(faulted("lost_reply", "INCR a", "INCR a @error; INCR a")).advice == ""


class TestSwallowedError:
    def test_a_swallowed_error_that_loses_a_queued_job_is_reported_only_if_the_test_fails(self):
        assert verdict(lost_request(PUSH, LOST_PUSH)) == "error swallowed_error"
        assert verdict(lost_request(PUSH, LOST_PUSH, failure=None)) is None

    def test_a_swallowed_error_is_reported_at_the_except_clause_or_else_at_the_call(self):
        assert match_of(lost_request(PUSH, LOST_PUSH)).location == HANDLER
        assert match_of(lost_request(PUSH, call(LOST_PUSH, handler=None))).location == WORK

    def test_a_swallowed_error_is_reported_if_the_lost_transaction_would_have_queued_a_job(self):
        script = "MULTI; DEL old; RPUSH jobs a; EXEC"
        assert verdict(lost_request(script, f"{script} @lost @error")) == "error swallowed_error"

    @pytest.mark.parametrize("script", ["INCR a", "PUBLISH news a", "RPUSH log a; EXPIRE log 60"])
    def test_a_swallowed_error_is_only_a_warning_if_the_lost_write_is_not_a_queued_job(self, script):
        run = script.partition(";")[0] + " @lost @error"
        assert verdict(lost_request(script, run)) == "warning swallowed_error"

    def test_a_swallowed_error_is_only_a_warning_if_the_call_returns_none_instead_of_its_result(self):
        assert verdict(lost_request(call(PUSH, result=1), LOST_PUSH)) == "warning swallowed_error"

    def test_a_swallowed_error_in_an_unfinished_call_is_reported_only_if_the_test_hangs(self):
        in_thread = call(LOST_PUSH, ended=math.inf, is_root=True)
        assert verdict(lost_request(PUSH, in_thread)) == "dismissed delay"
        assert verdict(lost_request(call(PUSH, result=1), in_thread, failure=HANG)) == "error swallowed_error"
        of_test = call(LOST_PUSH, ended=math.inf)
        assert verdict(lost_request(PUSH, of_test, failure=HANG)) == "warning swallowed_error"

    def test_a_swallowed_error_is_reported_if_the_lost_reply_contained_a_popped_element(self):
        assert verdict(lost_reply("LPOP jobs", "LPOP jobs @error", data=PUSH)) == "error swallowed_error"
        assert verdict(lost_reply("LPOP jobs", "LPOP jobs @error")) == "dismissed degraded"

    def test_an_error_swallowed_by_an_unrelated_call_is_not_blamed_for_a_lost_list_element(self):
        normal = ["LPOP jobs", call("GET a", location=ELSEWHERE)]
        run = ["LPOP jobs @fault", call("GET a @error", location=ELSEWHERE)]
        assert verdict(lost_reply(normal, run, data=PUSH)) == "dismissed degraded"

    def test_a_swallowed_error_is_dismissed_in_a_call_that_the_normal_run_does_not_make(self):
        run = ["GET a @fault", call(LOST_PUSH, location=ELSEWHERE)]
        assert verdict(lost_request("GET a", run)) == "dismissed degraded"

    @pytest.mark.parametrize("request_", [PUSH, "PUBLISH news a"])
    def test_a_successful_retry_is_not_reported_as_a_swallowed_error(self, request_):
        assert (
            verdict(lost_request(request_, f"{request_} @lost @error; {request_}")) == "warning wrong_result"
        )

    def test_a_publish_whose_reply_is_lost_is_not_reported_as_a_swallowed_error(self):
        assert verdict(lost_reply("PUBLISH news a", "PUBLISH news a @error")) == "warning wrong_result"

    def test_a_swallowed_error_is_reported_only_if_a_write_that_changes_data_was_lost(self):
        script = "SADD a old; SADD a new"
        on_set = partial(lost_request, data="SADD a old")
        assert verdict(on_set(script, f"{script} @lost @error")) == "warning swallowed_error"
        assert verdict(on_set(f"{script}; GET b", f"{script}; GET b @error")) == "warning wrong_result"
