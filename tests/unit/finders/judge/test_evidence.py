"""How the requests, calls and keys of a faulted run are matched with those of the normal run."""

import pytest

from tests.unit.finders.judge.examples import ELSEWHERE, call, faulted


@pytest.mark.parametrize(
    ("normal", "run", "is_resent"),
    [
        ("GET a", "GET a; GET b; GET a @retry", True),
        ("GET a; GET b; GET a", "GET a; GET a @retry", True),
        ("GET a; GET a", "GET a; GET a @retry", False),
        ("GET a; GET b; GET a", "GET a; GET b; GET a @retry", False),
        ("GET a", "GET a; GET a", False),
        ("GET a", "GET a; GET b @retry", False),
    ],
)
def test_without_call_tracing_a_request_is_a_retry_if_sent_earlier_or_more_often_than_normal(
    normal, run, is_resent
):
    assert faulted("lost_reply", normal, run, is_traced=False).is_resent == is_resent


def test_a_request_that_is_repeated_after_its_late_reply_arrived_is_not_a_retry():
    evidence = faulted("late_reply", "GET a", "GET a; GET a @other", is_traced=False, was_only_slow=True)
    assert not evidence.is_resent


def test_a_retry_is_attributed_to_the_application_only_if_the_client_raised_an_error_first():
    by_client = faulted("lost_reply", "GET a", "GET a; GET a @retry")
    assert (len(by_client.client_repeats), len(by_client.application_repeats)) == (1, 0)
    by_application = faulted("lost_reply", "GET a", "GET a @error; GET a")
    assert (len(by_application.client_repeats), len(by_application.application_repeats)) == (0, 1)


def test_a_call_in_a_fault_run_is_matched_to_the_nearest_call_of_its_function_in_the_normal_run():
    background = call("EXISTS b", location=ELSEWHERE)
    evidence = faulted("restart", [background, "GET a @fault", "GET c; GET d @untraced", background])
    assert evidence.find_counterpart(evidence.call) is evidence.normal.calls[1]
    assert evidence.find_counterpart(evidence.run.calls[-1]) is evidence.normal.calls[-1]


def test_knows_calls_is_true_only_if_the_call_was_traced_both_with_and_without_the_fault():
    assert faulted("restart", "GET a").knows_calls
    assert not faulted("restart", "GET a", "GET a @untraced").knows_calls
    assert not faulted("restart", "GET a @untraced", "GET a").knows_calls


@pytest.mark.parametrize(
    ("normal", "counterpart"), [("GET a; GET y", b"y"), ("GET x; GET a", b"x"), ("GET a; EXISTS y", b"x")]
)
def test_a_randomly_named_key_is_matched_to_the_normal_run_by_request_position_and_command(
    normal, counterpart
):
    assert faulted("restart", normal, "GET a; GET x").counterpart_key(b"x") == counterpart
