"""The warning for a client's retry that does damage."""

import pytest

from tests.unit.finders.judge.examples import CALLER, CLOSED, HANG, call, error, faulted, match_of, verdict

HARMFUL = "warning harmful_retry"
LOCK = "SET lock 1 NX EX 60"
JOBS = "RPUSH jobs job-1 job-2 job-3"
NOT_FOUND = error("TaskNotFound")


def twice(request):
    return f"{request}; {request} @retry"


def retried(request, fault="lost_reply", **fields):
    return faulted(fault, request, twice(request), **fields)


def damage_of(evidence):
    assert verdict(evidence) == HARMFUL
    match = match_of(evidence)
    return match.template.format(*match.facts)


@pytest.mark.parametrize("is_traced", [True, False])
@pytest.mark.parametrize(
    ("data", "request_"),
    [
        (JOBS, "RPOP jobs"),
        (JOBS, "BLPOP empty jobs 1"),
        ("RPUSH jobs only", "LPOP jobs"),
        ("RPUSH jobs " + "same " * 300, "LPOP jobs"),
        ("ZADD jobs 1 job-1", "ZPOPMIN jobs"),
        ("SET jobs 1", "GETDEL jobs"),
        (JOBS, "EVAL return(redis.call('lpop',KEYS[1])) 1 jobs"),
    ],
)
def test_a_retried_pop_loses_an_element_even_if_the_test_passes(data, request_, is_traced):
    damage = damage_of(retried(request_, data=data, is_traced=is_traced))
    assert damage.startswith("data from the key b'jobs' is lost")


@pytest.mark.parametrize(
    ("data", "request_", "holder"),
    [
        (JOBS, "LMOVE jobs active LEFT RIGHT", "active"),
        (JOBS, "EVAL return(redis.call('rpoplpush',KEYS[1],KEYS[2])) 2 jobs active", "active"),
        ("XADD jobs 1 a b; XGROUP CREATE jobs g 0", "XREADGROUP GROUP g c STREAMS jobs >", "jobs"),
    ],
)
def test_a_retried_move_strands_a_task(data, request_, holder):
    assert damage_of(retried(request_, data=data)).startswith(
        f"a task stays in progress in the key b'{holder}'"
    )


@pytest.mark.parametrize(
    ("request_", "fault", "expected"),
    [
        ("LPOP empty", "lost_reply", None),
        ("LPOP jobs", "lost_write", None),
        ("LREM jobs 1 job-1", "lost_reply", None),
        ("RPOPLPUSH jobs jobs", "lost_reply", "warning client_retry"),
        ("RPUSH jobs job-4", "lost_reply", "warning client_retry"),
    ],
)
def test_a_retry_that_withholds_no_element_is_not_harmful(request_, fault, expected):
    assert verdict(retried(request_, fault, data=JOBS)) == expected


def test_a_pop_loses_an_element_even_if_the_normal_run_found_none():
    run = "RPUSH jobs job; RPOP jobs @fault; RPOP jobs @retry"
    assert verdict(faulted("lost_reply", "RPOP jobs", run)) == HARMFUL


def test_a_consumer_that_gets_no_entry_strands_none():
    request = "XREADGROUP GROUP g c STREAMS jobs >"
    assert verdict(retried(request, data="XGROUP CREATE jobs g 0 MKSTREAM")) is None


@pytest.mark.parametrize(("then", "expected"), [("LINDEX active 0", None), ("LLEN active", HARMFUL)])
def test_a_task_is_not_stranded_if_the_call_reads_it_back(then, expected):
    move = "RPOPLPUSH jobs active"
    evidence = faulted("lost_reply", f"{move}; {then}", f"{twice(move)}; {then}", data="RPUSH jobs job")
    assert verdict(evidence) == expected


def test_a_pop_is_repeated_with_the_rest_of_its_pipeline():
    run = "LPOP jobs; GET b @piped @lost; LPOP jobs @retry; GET b @piped"
    assert verdict(faulted("lost_request", "LPOP jobs; GET b @piped", run, data=JOBS)) == HARMFUL


def test_a_retried_set_nx_is_harmful_if_the_lock_is_never_released():
    normal = f"{LOCK}; DEL lock"
    assert "locked by its own first attempt" in damage_of(faulted("lost_reply", normal, twice(LOCK)))
    assert verdict(faulted("lost_reply", normal, f"{twice(LOCK)}; DEL lock")) is None
    assert verdict(faulted("lost_reply", normal, twice(LOCK), data=LOCK)) is None
    assert verdict(faulted("lost_reply", normal, LOCK)) is None
    assert verdict(retried(LOCK)) is None


def test_a_retried_set_nx_is_harmful_if_the_call_waits_for_the_lock():
    waiting = f"{twice(LOCK)}; {LOCK}"
    assert "locked by its own first attempt" in damage_of(faulted("lost_reply", LOCK, waiting))
    assert "locked by its own first attempt" in damage_of(retried(LOCK, failure=HANG))


@pytest.mark.parametrize(
    ("normal_error", "raised", "expected"),
    [
        (None, NOT_FOUND, HARMFUL),
        (error("KeyError"), NOT_FOUND, HARMFUL),
        (NOT_FOUND, NOT_FOUND, None),
        (None, CLOSED, None),
    ],
)
def test_a_retry_is_harmful_if_the_call_raises_a_new_exception(normal_error, raised, expected):
    normal, run = call("DEL jobs", error=normal_error), call(twice("DEL jobs"), error=raised)
    assert verdict(faulted("lost_reply", normal, run, data=JOBS)) == expected


def test_a_retry_is_harmful_if_its_reply_makes_the_call_skip_a_write():
    def judged(run):
        return faulted("lost_reply", "ZREM due job; RPUSH jobs job", run, data="ZADD due 1 job")

    assert "the call skips" in damage_of(judged(twice("ZREM due job")))
    assert verdict(judged(twice("ZREM due job") + "; RPUSH jobs job")) is None
    assert verdict(faulted("lost_reply", "SET a 1; SET b 1", twice("SET a 1"))) is None


def test_each_line_gets_its_own_finding():
    assert match_of(retried("LPOP jobs", data=JOBS)).cause == CALLER.source
