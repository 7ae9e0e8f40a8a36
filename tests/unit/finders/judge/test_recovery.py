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
    def test_listener_is_reported_only_if_nothing_else_explains_the_failure(self):
        assert verdict(listening()) == "error dead_listener"
        assert verdict(listening(failure=NOSCRIPT)) == "warning unexpected_error"
        assert verdict(listening(call(BROKEN_READ, error=CLOSED))) == "dismissed error_reported"
        assert find_follow_up(listening(failure=None)) is None

    def test_listener_that_reconnects_in_the_follow_up_is_not_reported(self):
        assert find_follow_up(listening()).has_fault
        for follow_up in (listening(failure=None), listening(listeners=[])):
            assert verdict(listening(follow_up=follow_up.run)) == "dismissed slow_listener"

    def test_subscriber_whose_thread_dies_after_resubscribing_is_reported(self):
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

    def test_silent_connection_counts_only_if_the_client_noticed_it(self):
        assert verdict(listening(fault="black_hole")) == "error dead_listener"
        assert verdict(listening("GET a", fault="black_hole")) == "warning no_timeout"

    def test_listener_whose_thread_survives_is_only_a_warning(self):
        assert verdict(listening(call(BROKEN_READ, is_root=True))) == "warning dead_listener"
        assert verdict(listening(call(BROKEN_READ, is_root=True, is_fatal=True))) == "error dead_listener"

    def test_a_follow_up_that_misses_its_fault_proves_nothing(self):
        untraced = listening("GET a; PUBLISH news a", failure=EXIT, is_traced=False)
        follow_up = replace(untraced.run, injection=untraced.run.injection._replace(hit=None))
        assert verdict(replace(untraced, follow_up=follow_up)) == "warning command_failed"

    def test_another_rule_does_not_show_the_failure_of_its_follow_up(self):
        evidence = listening(call("GET a", error=CRASH), failure=CRASH, follow_up=Run(failure=WRONG))
        assert match_of(evidence).failure is None

    def test_listeners_own_handler_is_blamed(self):
        assert (
            match_of(listening([BROKEN_READ, call(BROKEN_READ, handler=ELSEWHERE, is_fatal=True)])).location
            == ELSEWHERE
        )
        assert match_of(listening(call(BROKEN_READ, handler=None))).location == WORK

    def test_listener_in_another_process_is_only_a_warning(self):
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
    def test_listener_under_run_is_reported_only_if_it_missed_something(self, awaited, later, is_dead):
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
    def test_failure_of_the_second_call_is_reported(self, second_call):
        assert verdict(relapsing(second_call)) == "error no_recovery"

    @pytest.mark.parametrize("failure", [None, WRONG, NOSCRIPT])
    def test_second_failure_unrelated_to_the_connection_is_not_reported(self, failure):
        assert verdict(relapsing(SecondCall(failure))) == "dismissed error_reported"

    @pytest.mark.parametrize("control", [SecondCall(CLOSED, keeps_connections=True), SecondCall()])
    def test_rule_requires_a_test_that_passes_twice_with_the_same_clients(self, control):
        assert verdict(relapsing(SecondCall(CLOSED), control)) == "dismissed error_reported"

    def test_an_allowed_failure_is_not_examined(self):
        assert verdict(relapsing(SecondCall(CLOSED), is_allowed=True)) == "dismissed allowed"

    def test_second_call_follow_up_precedes_the_listener_follow_up(self):
        assert not find_follow_up(
            relapsing(SecondCall(CLOSED), failure=WRONG, listeners=[SUBSCRIBER])
        ).has_fault

    def test_a_client_that_cannot_be_followed_gets_a_warning(self):
        relapse = SecondCall(CLOSED)
        assert verdict(relapsing(relapse, normal=call("GET a", client=GLIDE))) == "warning no_recovery"
        with_both = ["GET a", call("GET b", client=GLIDE)]
        assert verdict(relapsing(relapse, normal=with_both)) == "error no_recovery"
        assert verdict(relapsing(relapse, normal=["GET a @untraced", *with_both])) == "warning no_recovery"
        assert verdict(relapsing(relapse, normal=["GET a @untraced", "GET b"])) == "error no_recovery"
        assert verdict(relapsing(relapse, is_traced=False)) == "warning no_recovery"
        assert verdict(relapsing(relapse, normal=call("GET a", role=Role.CLIENT))) == "error no_recovery"
