"""Clients that do not get back to work after a fault."""

from dataclasses import replace

import pytest

from pyredis_cluster.finders.judge.rules import find_follow_up
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.runs import Run, SecondCall
from tests.unit.finders.judge.examples import (
    CLOSED,
    CONSUMER,
    CRASH,
    ELSEWHERE,
    EXIT,
    GLIDE,
    HANG,
    NOSCRIPT,
    SUBSCRIBER,
    WORK,
    WRONG,
    call,
    error,
    faulted,
    match_of,
    verdict,
)

BROKEN_READ = "GET a @lost @error"


def listening(run=BROKEN_READ, normal="GET a", fault="restart", **fields):
    return faulted(fault, normal, run, **{"listeners": [SUBSCRIBER], "failure": WRONG, **fields})


class TestDeadListener:
    def test_a_dead_listener_is_reported_only_if_nothing_else_explains_the_failure(self):
        assert verdict(listening()) == "error dead_listener"
        assert verdict(listening(failure=NOSCRIPT)) == "warning unexpected_error"
        assert verdict(listening(call(BROKEN_READ, error=CLOSED))) == "dismissed error_reported"
        assert find_follow_up(listening(failure=None)) is None

    def test_a_failure_is_dismissed_if_the_listener_reconnects_when_the_run_is_repeated(self):
        assert find_follow_up(listening()).has_fault
        for follow_up in (listening(failure=None), listening(listeners=[])):
            assert verdict(listening(follow_up=follow_up.run)) == "dismissed slow_listener"

    def test_a_subscriber_whose_thread_dies_after_resubscribing_is_reported_as_a_dead_listener(self):
        ending = [call(BROKEN_READ, is_fatal=True), BROKEN_READ]
        assert (
            verdict(listening(ending, listeners=[SUBSCRIBER._replace(is_absent=False)]))
            == "error dead_listener"
        )
        assert (
            verdict(listening(ending, listeners=[CONSUMER._replace(is_absent=False)])) == "dismissed degraded"
        )
        assert (
            verdict(listening(listeners=[SUBSCRIBER._replace(is_absent=False)])) == "dismissed slow_listener"
        )

    def test_a_black_hole_is_reported_as_dead_listener_only_if_the_client_got_an_error(self):
        assert verdict(listening(fault="black_hole")) == "error dead_listener"
        assert verdict(listening("GET a", fault="black_hole")) == "warning no_timeout"

    def test_a_disconnected_listener_whose_thread_survives_is_only_a_warning(self):
        assert verdict(listening(call(BROKEN_READ, is_root=True))) == "warning dead_listener"
        assert verdict(listening(call(BROKEN_READ, is_root=True, is_fatal=True))) == "error dead_listener"

    def test_a_failure_stays_a_warning_if_the_fault_does_not_occur_when_the_run_is_repeated(self):
        untraced = listening("GET a; PUBLISH news a", failure=EXIT, is_traced=False)
        follow_up = replace(untraced.run, injection=untraced.run.injection._replace(faulted_request=None))
        assert verdict(replace(untraced, follow_up=follow_up)) == "warning command_failed"

    def test_a_finding_of_another_rule_omits_the_failure_of_the_rerun_that_checks_listeners(self):
        evidence = listening(call("GET a", error=CRASH), failure=CRASH, follow_up=Run(failure=WRONG))
        assert match_of(evidence).failure is None

    def test_a_dead_listener_is_reported_at_its_except_clause_or_else_at_its_call(self):
        assert (
            match_of(listening([BROKEN_READ, call(BROKEN_READ, handler=ELSEWHERE, is_fatal=True)])).location
            == ELSEWHERE
        )
        assert match_of(listening(call(BROKEN_READ, handler=None))).location == WORK

    def test_a_dead_listener_in_another_process_is_only_a_warning(self):
        assert verdict(listening("GET a", "GET a; GET b @untraced")) == "warning dead_listener"
        assert verdict(listening("GET a", "GET a; SUBSCRIBE news @untraced")) == "error dead_listener"

    @pytest.mark.parametrize(
        ("awaited", "later", "is_dead"),
        [
            ("SUBSCRIBE news", "PUBLISH news a", True),
            ("SUBSCRIBE room[1]", "PUBLISH room[1] a", True),
            ("PSUBSCRIBE n*", "PUBLISH other a; PUBLISH news a", True),
            ("BLPOP jobs 0", "RPUSH jobs a", True),
            ("SUBSCRIBE news", "PUBLISH other a; SET news a", False),
            ("BLPOP jobs 0", "LLEN jobs", False),
        ],
    )
    def test_without_call_tracing_a_dead_listener_is_reported_only_if_it_missed_a_message(
        self, awaited, later, is_dead
    ):
        listener = SUBSCRIBER._replace(request=tuple(awaited.encode().split()))
        evidence = listening(f"GET a; {later}", listeners=[listener], failure=EXIT, is_traced=False)
        assert verdict(evidence) == ("error dead_listener" if is_dead else "warning command_failed")


def relapsing(second_call, control=SecondCall(keeps_connections=True), normal="GET a", **fields):  # noqa: B008
    fields = {"failure": CLOSED, "follow_up": Run(second_call=control), **fields}
    return faulted("kill", normal, BROKEN_READ, second_call=second_call, **fields)


class TestNoRecovery:
    @pytest.mark.parametrize(
        "second_call",
        [
            SecondCall(CLOSED),
            SecondCall(HANG),
            SecondCall(error("StoreError", is_connection_error=True)),
            SecondCall(WRONG, has_lost_listener=True),
        ],
    )
    def test_no_recovery_is_reported_if_the_client_still_fails_after_the_fault_has_ended(self, second_call):
        assert verdict(relapsing(second_call)) == "error no_recovery"

    @pytest.mark.parametrize("failure", [None, WRONG, NOSCRIPT])
    def test_no_recovery_is_not_reported_if_a_second_call_passes_or_fails_for_another_reason(self, failure):
        assert verdict(relapsing(SecondCall(failure))) == "dismissed error_reported"

    @pytest.mark.parametrize("control", [SecondCall(CLOSED, keeps_connections=True), SecondCall()])
    def test_no_recovery_is_reported_only_if_the_test_can_pass_twice_with_the_same_clients(self, control):
        assert verdict(relapsing(SecondCall(CLOSED), control)) == "dismissed error_reported"

    def test_an_allowed_failure_is_dismissed_even_if_the_client_does_not_recover(self):
        assert verdict(relapsing(SecondCall(CLOSED), is_allowed=True)) == "dismissed allowed"

    def test_the_rerun_that_checks_recovery_comes_before_the_rerun_that_checks_listeners(self):
        assert not find_follow_up(
            relapsing(SecondCall(CLOSED), failure=WRONG, listeners=[SUBSCRIBER])
        ).has_fault

    def test_no_recovery_is_only_a_warning_if_the_clients_calls_cannot_be_traced(self):
        relapse = SecondCall(CLOSED)
        assert verdict(relapsing(relapse, normal=call("GET a", client=GLIDE))) == "warning no_recovery"
        with_both = ["GET a", call("GET b", client=GLIDE)]
        assert verdict(relapsing(relapse, normal=with_both)) == "error no_recovery"
        assert verdict(relapsing(relapse, normal=["GET a @untraced", *with_both])) == "warning no_recovery"
        assert verdict(relapsing(relapse, normal=["GET a @untraced", "GET b"])) == "error no_recovery"
        assert verdict(relapsing(relapse, is_traced=False)) == "warning no_recovery"
        assert verdict(relapsing(relapse, normal=call("GET a", role=Role.CLIENT))) == "error no_recovery"
