"""The warnings about a client's timeouts and retries."""

from dataclasses import replace

import pytest

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.faults import When
from tests.unit.finders.judge.examples import EXIT, HANG, SUBSCRIBER, WRONG, faulted, match_of, verdict


class TestNoTimeout:
    def test_a_client_that_hangs_on_a_silent_connection_gets_a_no_timeout_warning(self):
        assert verdict(faulted("black_hole", "GET a", failure=HANG)) == "warning no_timeout"
        assert verdict(faulted("outage", "GET a", failure=HANG)) == "warning hang"
        assert verdict(faulted("black_hole", "GET a", "GET a @error", failure=HANG)) == "warning hang"
        assert verdict(faulted("black_hole", "GET a", failure=WRONG)) == "warning wrong_result"
        assert verdict(faulted("black_hole", "GET a", listeners=[SUBSCRIBER])) is None

    def test_the_no_timeout_advice_depends_on_the_clients_socket_timeout(self):
        def advice_with(**settings):
            return match_of(faulted("black_hole", "GET a", failure=HANG, caller=Caller(**settings))).advice

        assert advice_with(client="Connection", timeout_s=60).startswith("socket_timeout is 60 s")
        assert advice_with(client="Connection").startswith("Set socket_timeout")
        assert advice_with() == ""


def retried(request, fault="lost_reply", **fields):
    return verdict(faulted(fault, request, f"{request}; {request} @retry", **fields))


class TestClientRetry:
    @pytest.mark.parametrize("is_traced", [True, False])
    def test_a_client_retry_that_changes_the_data_a_second_time_is_a_warning(self, is_traced):
        assert retried("INCR a", is_traced=is_traced) == "warning client_retry"
        assert retried("SET a 1", is_traced=is_traced) is None

    def test_a_client_retry_is_not_reported_if_the_first_write_was_lost_or_never_arrived(self):
        assert retried("INCR a", "lost_write") is None
        assert verdict(faulted("lost_request", "INCR a", "INCR a @lost; INCR a @retry")) is None

    @pytest.mark.parametrize("is_traced", [True, False])
    def test_a_test_failure_after_the_client_resends_a_write_is_reported_as_client_retry(self, is_traced):
        failing = {"failure": WRONG, "is_traced": is_traced}
        assert retried("SADD a 1", **failing) == "warning client_retry"
        assert retried("PUBLISH news a", **failing) == "warning client_retry"
        assert retried("GET a", **failing) == "warning wrong_result"
        assert verdict(faulted("lost_reply", "SADD a 1", **failing)) == "warning wrong_result"

    def test_a_test_failure_is_not_blamed_on_a_client_retry_if_a_subscriber_was_disconnected(self):
        listeners = [SUBSCRIBER._replace(is_absent=False)]
        assert retried("SADD a 1", failure=WRONG, listeners=listeners) == "dismissed slow_listener"

    @pytest.mark.parametrize(
        ("run", "expected"),
        [
            ("SADD a 1; GET b @piped @lost; SADD a 1 @retry; GET b @piped", "warning client_retry"),
            ("SADD a 1; GET b @piped @lost; GET b @retry", "warning wrong_result"),
            ("SADD a 1 @lost; SADD a 1 @retry", "warning wrong_result"),
            ("GET b @fault; SADD a 1 @piped", "warning wrong_result"),
            ("PUBLISH a 1 @other; PUBLISH a 1 @piped @fault", "warning wrong_result"),
        ],
    )
    def test_a_pipelined_write_is_reported_as_client_retry_only_if_the_write_ran_twice(self, run, expected):
        assert verdict(faulted("lost_request", "SADD a 1; GET b @piped", run, failure=WRONG)) == expected


@pytest.mark.parametrize(
    ("fault", "when", "last_error", "rule"),
    [
        ("restart", When.BEFORE, "ECONNRESET", "uncaught_disconnect"),
        ("outage", When.AFTER, "ECONNRESET", "uncaught_disconnect"),
        ("restart", When.AFTER, "ECONNRESET", "command_failed"),
        ("kill", When.BEFORE, "ECONNRESET", "command_failed"),
        ("restart", When.BEFORE, "TypeError", "command_failed"),
    ],
)
def test_a_command_that_exits_with_the_injected_disconnect_is_reported_as_uncaught_disconnect(
    fault, when, last_error, rule
):
    failure = replace(EXIT, last_error=last_error)
    assert verdict(faulted(fault, "GET a", when=when, failure=failure, is_traced=False)) == f"warning {rule}"
