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


def test_passing_test_that_catches_the_error_is_not_counted_as_dismissed():
    run = call("GET a @error", error=CLOSED)
    assert failing("lost_request", "GET a", run) == "dismissed error_reported"
    assert failing("lost_request", "GET a", failure=CLOSED, is_traced=False) == "dismissed error_reported"
    assert failing("lost_request", "GET a", run, failure=None) is None


def test_listener_that_reconnects_too_late_is_dismissed():
    subscriber = SUBSCRIBER._replace(is_absent=False)
    consumer = CONSUMER._replace(is_absent=False)
    assert failing("restart", "GET a", listeners=[consumer, subscriber]) == "dismissed slow_listener"
    assert failing("restart", "GET a", listeners=[CONSUMER], follow_up=Run()) == "dismissed slow_listener"
    assert failing("restart", "GET a", listeners=[consumer]) == REPORTED
    assert failing("restart", call("GET a", error=CRASH), listeners=[subscriber], failure=CRASH) == REPORTED


def test_call_that_works_without_its_cache_is_dismissed():
    assert failing("lost_request", "SET a 1 EX 60", "SET a 1 EX 60 @lost @error") == "dismissed degraded"
    assert failing("lost_request", "GET a", "GET a @lost @error; INCR errors") == REPORTED


def test_write_stored_despite_a_lost_reply_is_dismissed():
    assert failing("lost_reply", "SET a 1", "SET a 1 @error") == "dismissed degraded"
    assert failing("lost_reply", "SET a 1", "SET a 1 @error; SET a 1") == REPORTED


class TestKeyExpired:
    def test_failure_after_the_expiry_fault_is_dismissed(self):
        assert failing("expiry", "GET a") == "dismissed key_expired"
        assert failing("expiry", "GET a", failure=EXIT) == "warning command_failed"

    def test_key_that_expires_during_a_failover_is_dismissed(self):
        during_failover = partial(failing, "kill", expired={b"a"})
        assert during_failover("GET b; GET a") == "dismissed key_expired"
        assert during_failover("KEYS *") == "dismissed key_expired"
        assert during_failover("GET a; GET b @fault") == REPORTED
        assert during_failover("SET a 1 NX EX 9; GET a @fault") == REPORTED
        assert during_failover("GET a", failure=NOSCRIPT) == "warning unexpected_error"

    def test_a_crash_of_the_application_is_not_excused(self):
        assert failing("expiry", call("GET a", error=CRASH), failure=CRASH) == REPORTED
        assert failing("expiry", call("GET a", role=Role.CLIENT), failure=CRASH) == REPORTED
        assert (
            failing("expiry", call("GET a", view_error=CRASH, result=Response(500, b"", is_error=True)))
            == REPORTED
        )

    def test_a_crash_of_the_test_or_one_that_it_expects_is_excused(self):
        assert failing("expiry", "GET a", failure=CRASH) == "dismissed key_expired"
        assert failing("expiry", call("GET a", error=CRASH)) == "dismissed key_expired"


class TestDelay:
    def test_slow_fault_that_the_client_survives_is_dismissed(self):
        assert failing("late_reply", "GET a", was_only_slow=True) == "dismissed delay"
        assert failing("outage", "GET a", "GET a @lost; GET a @retry") == "dismissed delay"
        assert failing("outage", "GET a", is_traced=False) == REPORTED

    def test_operation_cancelled_by_the_test_is_dismissed(self):
        assert failing("outage", "GET a", call("GET a @error", raised=CANCELLED)) == "dismissed delay"

    def test_a_crash_or_a_hang_is_not_excused(self):
        assert (
            failing("late_reply", call("GET a", error=CRASH), was_only_slow=True, failure=CRASH) == REPORTED
        )
        assert failing("late_reply", "GET a", was_only_slow=True, failure=HANG) == "warning hang"

    def test_a_held_request_is_excused_only_if_it_times_out(self):
        assert failing("race", "SET a 1", "SET a 1 @error") == "dismissed delay"
        assert failing("race", "SET a 1", was_only_slow=True) == REPORTED
