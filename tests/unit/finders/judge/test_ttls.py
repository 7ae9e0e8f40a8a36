"""When a missing TTL is a bug."""

import math
from dataclasses import replace
from functools import partial

import pytest

from pyredis_cluster.finders.record.runs import Run
from tests.unit.finders.judge.examples import (
    CALLER,
    CANCELLED,
    CRASH,
    HANG,
    call,
    derived,
    faulted,
    match_of,
    verdict,
)

crash = partial(derived, "app_crash")
COUNT = "INCR a; EXPIRE a 60 @fault"
HALF_COUNT = "INCR a; EXPIRE a 60 @lost @error"


class TestLostTtl:
    def test_a_fault_between_a_write_and_its_expire_is_reported_as_a_lost_ttl(self):
        assert verdict(crash(COUNT)) == "error lost_ttl"
        assert verdict(faulted("lost_request", COUNT, HALF_COUNT)) == "error lost_ttl"
        assert verdict(faulted("lost_request", COUNT, f"{HALF_COUNT}; EXPIRE a 60")) is None

    def test_a_lost_ttl_is_reported_even_if_the_key_has_a_random_name(self):
        assert verdict(faulted("lost_request", COUNT, "INCR x; EXPIRE x 60 @lost")) == "error lost_ttl"

    def test_a_lost_ttl_is_not_reported_if_the_call_is_cancelled_or_still_running(self):
        assert verdict(faulted("outage", COUNT, call(HALF_COUNT, error=CANCELLED))) is None
        assert verdict(faulted("outage", COUNT, call(HALF_COUNT, ended=math.inf))) is None
        assert "lost_ttl" not in verdict(faulted("outage", COUNT, HALF_COUNT, failure=HANG))

    def test_a_key_left_without_a_ttl_after_the_expiry_fault_is_not_reported_as_a_lost_ttl(self):
        assert verdict(faulted("expiry", f"GET b; {COUNT}", "GET b; INCR a")) is None

    def test_a_lost_ttl_is_not_reported_if_the_key_also_lacks_a_ttl_before_or_after_a_normal_call(self):
        assert verdict(crash(f"DEL a; {COUNT}", data="SET a 1")) is None
        assert verdict(crash(f"{COUNT}; PERSIST a")) is None

    def test_a_lost_ttl_is_not_reported_for_a_key_that_the_call_deletes_again(self):
        assert verdict(crash("SET a 1; DEL a @fault")) is None

    def test_a_lost_ttl_stays_an_error_if_later_expire_commands_are_pipelined(self):
        assert verdict(crash(f"{COUNT}; EXPIRE a 70; EXPIRE a 80 @piped")) == "error lost_ttl"

    def test_a_lost_ttl_is_not_reported_if_the_key_already_had_a_ttl(self):
        assert verdict(crash(COUNT, data="SET a 1 EX 9")) is None

    def test_a_lost_ttl_is_only_a_warning_if_the_write_and_the_expire_share_a_pipeline(self):
        assert verdict(crash(f"{COUNT} @piped")) == "warning lost_ttl"
        assert verdict(crash(f"INCR a; {COUNT} @piped")) == "error lost_ttl"

    def test_a_lost_ttl_is_not_reported_if_a_worker_later_overwrites_the_key_with_a_ttl(self):
        assert verdict(crash("SET job queued; SET job done EX 60 @fault @worker")) is None
        assert verdict(crash("SET job queued; SET job done EX 60 @fault")) == "error lost_ttl"
        assert verdict(crash(f"{COUNT} @worker")) == "error lost_ttl"

    def test_a_lost_ttl_is_not_reported_if_the_write_and_the_expire_come_from_different_calls(self):
        assert verdict(crash(["SET a 1", "EXPIRE a 60 @fault"])) is None
        assert verdict(crash(f"{COUNT} @worker", is_traced=False, caller=CALLER)) is None

    def test_an_untraced_lost_ttl_is_an_error_under_the_run_command_but_a_warning_in_pytest(self):
        assert verdict(crash(COUNT, is_traced=False)) == "error lost_ttl"
        assert verdict(crash(COUNT, is_traced=False, is_of_command=False)) == "warning lost_ttl"

    def test_without_call_tracing_a_lost_ttl_is_reported_only_if_expire_closely_follows(self):
        distant = "INCR a; GET b; GET b; GET b; EXPIRE a 60"
        assert verdict(faulted("lost_request", distant, f"{distant} @lost")) == "error lost_ttl"
        assert verdict(faulted("lost_request", distant, f"{distant} @lost", is_traced=False)) is None
        assert verdict(faulted("lost_request", COUNT, "INCR a; GET b @lost", is_traced=False)) is None
        assert verdict(crash("SET a 1; SET a 2 EX 60 @fault", is_traced=False)) is None

    def test_without_call_tracing_a_write_and_an_expire_on_two_connections_are_not_reported(self):
        assert verdict(crash("INCR a @other; EXPIRE a 60 @fault", is_traced=False)) is None

    def test_lost_ttl_findings_without_a_call_site_are_grouped_by_key(self):
        assert match_of(crash(COUNT, is_traced=False)).cause == "a"
        assert match_of(crash(COUNT)).cause == ""


class TestRemovedTtl:
    def verdict_on(self, scripts, **fields):
        return verdict(derived("no_fault", scripts, data="SET a 1 EX 60", **fields))

    def test_reading_a_key_and_overwriting_it_without_keepttl_is_reported_as_removed_ttl(self):
        assert self.verdict_on("GET a; SET a 2 @fault") == "error removed_ttl"
        assert self.verdict_on("GET a; SET a 2 KEEPTTL @fault") is None

    def test_a_removed_ttl_is_only_a_warning_if_the_key_was_not_read_first_or_a_library_writes_it(self):
        assert self.verdict_on("SET a 2; GET a") == "warning removed_ttl"
        assert self.verdict_on("GET a; SET a 2 @fault @package") == "warning removed_ttl"

    def test_a_removed_ttl_is_only_a_warning_without_call_tracing(self):
        assert self.verdict_on("GET a; SET a 2 @fault @untraced") == "warning removed_ttl"
        assert self.verdict_on("SET b 1 EX 9; SET b 2 @fault", is_traced=False) == "warning removed_ttl"

    def test_a_removed_ttl_is_only_a_warning_if_the_test_reads_the_ttl_afterwards(self):
        assert self.verdict_on(["GET a; SET a 2 @fault", "TTL a"]) == "warning removed_ttl"
        assert self.verdict_on(["GET a; SET a 2 @fault; TTL a", "GET a"]) == "error removed_ttl"
        assert self.verdict_on(["TTL a", "GET a; SET a 2 @fault"]) == "error removed_ttl"

    @pytest.mark.parametrize(
        "script",
        [
            "SET b pending EX 9; SET b done @fault",
            "SET a 2; EXPIRE a 60",
            "PERSIST a; SET a 2 @fault",
            "SET a 2 KEEPTTL; PERSIST a",
        ],
    )
    def test_a_removed_ttl_is_not_reported_if_the_call_sets_or_clears_the_ttl_on_purpose(self, script):
        assert self.verdict_on(script) is None

    def test_a_removed_ttl_is_not_reported_again_in_runs_with_a_fault(self):
        assert verdict(faulted("restart", "SET a 2", data="SET a 1 EX 60")) is None


def expiring(script, *, data="SET a 1 EX 60", **of_call):
    """The verdict if the key `a` expires at the `!` in a script."""
    run = call(script.replace("!", "DEL a @unseen; "), **of_call)
    return verdict(faulted("expiry", script.replace("!", ""), run, data=data))


class TestExpiryRace:
    RECORD = "HSET a name ann state new; EXPIRE a 60"

    def test_a_crash_on_a_key_that_expires_right_after_a_check_is_reported_as_expiry_race(self):
        assert expiring("EXISTS a; !GET a @fault", error=CRASH) == "error expiry_race"
        assert expiring("EXISTS a; !GET a @fault") is None

    def test_expiry_race_is_also_reported_if_the_call_checked_another_key_with_a_ttl(self):
        script = "GET b; MULTI; !GET a; EXEC @fault"
        assert expiring(script, data="SET a 1 EX 60; SET b 1 EX 60", error=CRASH) == "error expiry_race"
        assert expiring(script, data="SET a 1 EX 60; SET b 1", error=CRASH) is None
        assert expiring("MGET a b; !GET a @fault", error=CRASH) == "error expiry_race"

    def test_a_crash_is_reported_as_expiry_race_only_if_the_expiry_fault_caused_the_crash(self):
        crashing = call("EXISTS a; GET a @fault", error=CRASH)
        assert verdict(faulted("expiry", crashing, data="SET a 1 EX 60")) is None
        assert verdict(faulted("kill", "EXISTS a; GET a", crashing, data="SET a 1 EX 60")) is None

    def test_a_counter_that_expires_after_a_check_and_is_recreated_without_ttl_is_reported(self):
        assert expiring("GET a; GET b; !INCR a @fault") == "error expiry_race"
        assert expiring("GET a; !INCR a @fault @untraced") == "warning expiry_race"

    @pytest.mark.parametrize(
        "script",
        [
            "!INCR a",
            "SET a 1 EX 60; !INCR a @fault",
            "GET a; !INCR a @fault; EXPIRE a 60",
            "GET a; !SET a 2 @fault",
            "GET a; !GET a @fault; SET a 2",
        ],
    )
    def test_expiry_race_is_not_reported_if_the_key_was_not_checked_or_ends_as_in_the_normal_run(
        self, script
    ):
        assert expiring(script) is None

    def test_expiry_race_is_not_reported_for_a_write_that_the_normal_run_does_not_send(self):
        run = "GET a; DEL a @unseen; INCR a @fault"
        assert verdict(faulted("expiry", "GET a", run, data="SET a 1 EX 60")) is None

    def test_expiry_race_is_only_a_warning_if_the_write_may_recreate_the_whole_hash(self):
        on_record = partial(expiring, data=self.RECORD)
        assert on_record("GET b; EXISTS a; MULTI; HSET a state done; !EXEC @fault") == "error expiry_race"
        assert on_record("EXISTS a; !HSET a name ann state done @fault") == "warning expiry_race"
        assert on_record("EXISTS a; GET b; !HSET a state done @fault") == "warning expiry_race"

    def test_an_expire_sent_before_the_write_that_recreates_the_key_is_reported_as_expiry_race(self):
        on_record = partial(expiring, data=self.RECORD)
        assert on_record("!EXPIRE a 60; HSET a beat 1") == "error expiry_race"
        assert on_record("MULTI; EXPIRE a 60; HSET a beat 1; !EXEC @fault") == "error expiry_race"
        assert on_record("!MULTI; EXPIRE a 60; MULTI @other; HSET a n 1; EXEC @fault") == "error expiry_race"
        assert on_record("!HSET a beat 1; EXPIRE a 60") is None
        assert on_record("!EXPIRE a 60; HSET a beat 1; EXPIRE a 60") is None
        assert on_record("!EXPIRE a 60; HSET a beat 1; PERSIST a") is None

    def test_storing_a_default_without_ttl_for_an_expired_key_is_not_reported(self):
        run = "DEL a @unseen; EXPIRE a 60; SET a offline"
        assert verdict(faulted("expiry", "EXPIRE a 60", run, data=self.RECORD)) is None

    def test_expiry_race_is_not_reported_for_a_key_whose_ttl_was_just_renewed(self):
        assert expiring("EXPIRE a 60; !HSET a beat 1 @fault", data=self.RECORD) is None


class TestStuckLock:
    def test_stuck_lock_is_reported_only_for_a_lock_without_a_ttl(self):
        assert verdict(crash("SETNX lock 1; DEL lock @fault")) == "warning stuck_lock"
        assert verdict(crash("SET lock 1 NX EX 60; DEL lock @fault")) is None

    def test_a_setnx_key_that_the_normal_run_never_deletes_is_not_reported_as_a_stuck_lock(self):
        assert verdict(crash("SETNX name ann; INCR users @fault")) is None

    def test_stuck_lock_is_reported_only_if_the_lock_was_acquired_before_the_fault(self):
        assert verdict(crash("SETNX lock 1; DEL lock @fault", data="SET lock 1")) is None
        assert verdict(faulted("kill", "GET a; SETNX lock 1; DEL lock", "GET a; SETNX lock 1")) is None

    def test_a_call_that_is_cancelled_before_releasing_its_lock_is_not_reported_as_stuck_lock(self):
        run = call("SETNX lock 1; DEL lock @lost", error=CANCELLED)
        assert verdict(faulted("outage", "SETNX lock 1; DEL lock", run)) is None

    def test_stuck_lock_is_not_reported_for_a_concurrent_call_run_without_requests(self):
        evidence = faulted("concurrent_call", "SETNX lock 1; DEL lock")
        assert verdict(replace(evidence, run=Run(injection=evidence.run.injection))) is None
