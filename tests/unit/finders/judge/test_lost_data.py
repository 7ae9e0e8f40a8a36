"""What a crash between two writes loses."""

from functools import partial

import pytest

from tests.unit.finders.judge.examples import derived, faulted, match_of, verdict

crash = partial(derived, "app_crash")
MOVE = "LPOP a; RPUSH b job @fault"
MANY = " ".join(map(str, range(201)))
JOB = '{"job":"mail","tries":1}'
RETRIED_JOB = '{"job":"mail","tries":2}'


@pytest.mark.parametrize(
    ("data", "script"),
    [
        pytest.param("RPUSH a job", MOVE, id="an element on its way"),
        pytest.param("ZADD a 1 job 2 next", "ZREM a job; SADD b job @fault", id="a member with a score"),
        pytest.param("SET a text", "DEL a; SET b text @fault", id="a string"),
        pytest.param("HSET a id text", "HDEL a id; RPUSH b text @fault", id="the value of a field"),
        pytest.param("SET a 1", "DEL a; SET b 2 @fault; SET a 2; GET a", id="a rewritten key"),
        pytest.param(f"RPUSH a {MANY}", "DEL a; RPUSH a 1 @fault", id="a large rewritten key"),
        pytest.param("RPUSH a job", "LPOP a; RPUSH a job @fault", id="a requeued element"),
        pytest.param("RPUSH a job:1234", "LPOP a; RPUSH b x run(job:1234) @fault", id="an id in a message"),
        pytest.param(f"RPUSH a {JOB}", f"LPOP a; RPUSH b x {RETRIED_JOB} @fault", id="an edited job"),
        pytest.param("RPUSH a job; EXPIRE a 60", MOVE, id="a queue with a TTL"),
        pytest.param("RPUSH a job; XADD log * n 1", f"XLEN log; {MOVE}", id="beside a stream that is read"),
    ],
)
def test_a_crash_between_removing_data_and_storing_it_again_is_reported_as_lost_data(data, script):
    assert verdict(crash(script, data=data)) == "error lost_data"


@pytest.mark.parametrize(
    ("data", "script"),
    [
        pytest.param("RPUSH a job", "RPUSH b job; LPOP a @fault", id="stored first"),
        pytest.param("RPUSH a job", f"SADD taken job; {MOVE}", id="a copy remains"),
        pytest.param("RPUSH a job", f"XADD log * id job; {MOVE}", id="a stream may have a copy"),
        pytest.param("RPUSH a job", f"SADD big job {MANY}; {MOVE}", id="a large key may have a copy"),
        pytest.param("RPUSH a job", "LPOP a; RPUSH a next @fault", id="consumed"),
        pytest.param("SET a text EX 60", "DEL a; SET a text EX 60 @fault", id="a cache"),
        pytest.param("SET a text", "SET a new; SET b text @fault", id="an overwritten string"),
        pytest.param("HSET a id text", "HSET a id new; SET b text @fault", id="an overwritten field"),
        pytest.param("SET a 1", "DEL a; SET b 1 @fault", id="a flag"),
        pytest.param("HSET a id 1", "HDEL a id; SET b 1 @fault", id="a flag in a field"),
        pytest.param("RPUSH a job", "LPOP a; RPUSH b jobs @fault", id="a short word within another"),
        pytest.param("RPUSH a job:17", "LPOP a; RPUSH b job:18 @fault", id="a similar id"),
        pytest.param(f"RPUSH a {JOB}", f"LPOP a; HSET b last {RETRIED_JOB} @fault", id="a status record"),
        pytest.param("SET a 1", "DEL a; SET a 2 @fault; DEL a", id="deleted in the end"),
        pytest.param("SET a 1", "MULTI; DEL a; SET a 2; EXEC; INCR a @fault", id="rewritten at once"),
        pytest.param("XADD a * n 1", "DEL a; SET b 1 @fault", id="a deleted stream"),
    ],
)
def test_a_crash_is_not_reported_if_the_removed_data_has_a_copy_or_is_not_needed_again(data, script):
    assert verdict(crash(script, data=data)) is None


def test_a_lost_request_between_a_pop_and_a_push_is_not_reported_as_lost_data():
    assert verdict(faulted("lost_request", MOVE, f"{MOVE} @lost", data="RPUSH a job")) is None


def test_without_call_tracing_lost_data_is_only_a_warning_and_only_for_moved_elements():
    untraced = partial(crash, data="RPUSH a job", is_traced=False)
    assert verdict(untraced(MOVE)) == "warning lost_data"
    assert verdict(untraced("DEL a; RPUSH a job @fault")) is None


def test_a_lost_data_finding_names_the_lost_element_and_the_write_that_would_store_it():
    match = match_of(crash("LPOP a; INCR n @fault; RPUSH b job", data="RPUSH a job"))
    assert match.facts[-1].command == "rpush"
    assert match.template.startswith("{0} of {1} is lost")
    assert match_of(crash("DEL a; SET a 2 @fault", data="SET a 1")).template.startswith("{1} is lost")


@pytest.mark.parametrize(
    ("script", "fits"),
    [(MOVE, True), ("LREM a 1 job; RPUSH b job @fault", False), ("LPOP a; SADD b job @fault", False)],
)
def test_the_advice_suggests_lmove_only_for_a_pop_followed_by_a_list_push(script, fits):
    assert ("LMOVE" in match_of(crash(script, data="RPUSH a job")).advice) == fits
