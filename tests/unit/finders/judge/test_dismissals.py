"""The failures that are the expected result of their fault."""

from functools import partial

from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.values import Response
from tests.unit.finders.judge.examples import (
    CANCELLED,
    CLOSED,
    CONSUMER,
    CRASH,
    EXIT,
    HANG,
    NOSCRIPT,
    SUBSCRIBER,
    WRONG,
    call,
    faulted,
    verdict,
)

REPORTED = "warning wrong_result"


def failing(*scripts, **fields):
    return verdict(faulted(*scripts, **{"failure": WRONG, **fields}))


def test_a_connection_error_that_reaches_the_test_is_dismissed_only_if_the_test_fails():
    run = call("GET a @error", error=CLOSED)
    assert failing("lost_request", "GET a", run) == "dismissed error_reported"
    assert failing("lost_request", "GET a", failure=CLOSED, is_traced=False) == "dismissed error_reported"
    assert failing("lost_request", "GET a", run, failure=None) is None


def test_a_failure_is_dismissed_if_a_subscriber_or_consumer_only_reconnects_too_late():
    subscriber = SUBSCRIBER._replace(is_absent=False)
    consumer = CONSUMER._replace(is_absent=False)
    assert failing("restart", "GET a", listeners=[consumer, subscriber]) == "dismissed slow_listener"
    assert failing("restart", "GET a", listeners=[CONSUMER], follow_up=Run()) == "dismissed slow_listener"
    assert failing("restart", "GET a", listeners=[consumer]) == REPORTED
    assert failing("restart", call("GET a", error=CRASH), listeners=[subscriber], failure=CRASH) == REPORTED


def test_a_failure_is_dismissed_if_the_application_only_skipped_a_cache_write():
    assert failing("lost_request", "SET a 1 EX 60", "SET a 1 EX 60 @lost @error") == "dismissed degraded"
    assert failing("lost_request", "GET a", "GET a @lost @error; INCR errors") == REPORTED


def test_a_failure_after_a_lost_reply_is_dismissed_if_the_write_ran_exactly_once():
    assert failing("lost_reply", "SET a 1", "SET a 1 @error") == "dismissed degraded"
    assert failing("lost_reply", "SET a 1", "SET a 1 @error; SET a 1") == REPORTED


class TestKeyExpired:
    def test_a_failed_assertion_after_the_expiry_fault_is_dismissed_but_a_bad_exit_code_is_not(self):
        assert failing("expiry", "GET a") == "dismissed key_expired"
        assert failing("expiry", "GET a", failure=EXIT) == "warning command_failed"

    def test_a_failure_is_dismissed_if_the_test_reads_a_key_that_expired_during_the_failover(self):
        during_failover = partial(failing, "kill", expired={b"a"})
        assert during_failover("GET b; GET a") == "dismissed key_expired"
        assert during_failover("KEYS *") == "dismissed key_expired"
        assert during_failover("GET a; GET b @fault") == REPORTED
        assert during_failover("SET a 1 NX EX 9; GET a @fault") == REPORTED
        assert during_failover("GET a", failure=NOSCRIPT) == "warning unexpected_error"

    def test_an_application_crash_after_a_key_expires_is_reported(self):
        assert failing("expiry", call("GET a", error=CRASH), failure=CRASH) == REPORTED
        assert failing("expiry", call("GET a", role=Role.CLIENT), failure=CRASH) == REPORTED
        assert (
            failing("expiry", call("GET a", view_error=CRASH, result=Response(500, b"", is_error=True)))
            == REPORTED
        )

    def test_a_crash_after_a_key_expires_is_dismissed_if_the_test_causes_or_catches_it(self):
        assert failing("expiry", "GET a", failure=CRASH) == "dismissed key_expired"
        assert failing("expiry", call("GET a", error=CRASH)) == "dismissed key_expired"


class TestDelay:
    def test_a_failure_is_dismissed_if_the_fault_only_delayed_the_client(self):
        assert failing("late_reply", "GET a", was_only_slow=True) == "dismissed delay"
        assert failing("outage", "GET a", "GET a @lost; GET a @retry") == "dismissed delay"
        assert failing("outage", "GET a", is_traced=False) == REPORTED

    def test_a_failure_is_dismissed_if_the_test_cancels_a_call_during_an_outage(self):
        assert failing("outage", "GET a", call("GET a @error", raised=CANCELLED)) == "dismissed delay"

    def test_a_crash_or_a_hang_after_a_late_reply_is_reported(self):
        assert (
            failing("late_reply", call("GET a", error=CRASH), was_only_slow=True, failure=CRASH) == REPORTED
        )
        assert failing("late_reply", "GET a", was_only_slow=True, failure=HANG) == "warning hang"

    def test_a_failure_under_the_race_fault_is_dismissed_only_if_the_paused_request_timed_out(self):
        assert failing("race", "SET a 1", "SET a 1 @error") == "dismissed delay"
        assert failing("race", "SET a 1", was_only_slow=True) == REPORTED
