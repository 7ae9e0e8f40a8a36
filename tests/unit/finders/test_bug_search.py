"""`pytest --redis-find-bugs`: what is a finding, the plan, the report and the baseline."""

from __future__ import annotations

import pytest
import redis

from pyredis_cluster.finders.inject.kinds import LateReply
from pyredis_cluster.finders.record.last_error import exception_class_names, last_error
from tests.support.ports import free_port

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

PAY = """
def pay(client):
    return client.incr("paid")

def test_pay(retrying):
    assert pay(retrying) == 1
"""


@pytest.mark.parametrize(
    "body",
    [
        'plain.incr("a")',
        """with contextlib.suppress(redis.ConnectionError): return plain.incr("a") and None
    raise RuntimeError("Redis Cluster cannot be connected")""",
        """try: plain.incr("a")
    except redis.ConnectionError: raise ValueError("the cache is away")""",
        """try: plain.incr("a")
    except redis.ConnectionError: logging.exception("request failed"); assert 500 == 200""",
    ],
)
def test_connection_error_that_reaches_the_caller_is_not_reported(search, body):
    report = search(f"def test_it(plain):\n    {body}", "-vv")
    assert (report["result"].ret, report["tried"], report["findings"]) == (0, 2, [])
    report["result"].stdout.fnmatch_lines(["The client does not retry: it sent 0 of 1 lost request again*"])


@pytest.mark.parametrize(
    ("output", "error"),
    [
        ("Traceback:\n  File x\nredis.ConnectionError: closed", "redis.ConnectionError: closed"),
        ("Error: read ECONNRESET\n    at f {\n  errno: -104\n}\n\nNode.js v20.1.0", "Error: read ECONNRESET"),
        ("x.RedisException: a\n\tat f\nCaused by: IOException: b\n\tat g", "Caused by: IOException: b"),
        ("Unhandled error event: Error: connect ECONNREFUSED\n    at f\na job was lost", ""),
        ("Traceback:\n  File x\nAssertionError", ""),
    ],
)
def test_last_error_returns_the_error_that_ends_the_output(output, error):
    assert last_error(output.splitlines()) == error


@pytest.mark.parametrize(
    ("error", "classes"),
    [
        ("redis.exceptions.MovedError: 866 127.0.0.1:7001", {"MovedError", "AskError"}),
        ("redis.exceptions.LockNotOwnedError: Cannot release a lock", {"LockNotOwnedError", "LockError"}),
        ("ReplyError: NOSCRIPT No matching script.", {"ReplyError", "NoScriptError"}),
        ("Error: the TASK is lost", set()),
    ],
)
def test_exception_classes_are_read_from_an_error_line(error, classes):
    assert exception_class_names(error) == classes


def test_if_no_test_passes_the_report_explains_why_no_fault_was_tried(search):
    result = search('def test_it(plain): assert plain.get("a")')["result"]
    result.stdout.fnmatch_lines(["No fault was tried, because none of the tests * has passed."])


@pytest.mark.level(1)
def test_a_finding_is_printed_with_its_line_example_and_replay_command_and_fails_the_run(search):
    report = search(PAY + PAY.replace("def test_pay", "def test_again").partition("\n\n")[2])
    assert report["result"].ret == 1
    report["result"].assert_outcomes(passed=2, errors=1)
    report["result"].stdout.fnmatch_lines(
        [
            "warning client_retry: the client's own retry repeats a write or changes its reply",
            "  at:      test_shop.py:16",
            "  example: when the reply to request 1, `INCRBY paid 1`, is lost: the client sent it again",
            "  replay:  pytest test_shop.py::test_* --redis-fault-at=lost_reply:incrby:1",
            "  accept:  Add `# pyredis-cluster: ignore?client_retry?` at test_shop.py:16.",
            "0 errors and 1 warning. *",
            "Connection faults: tried in 1 of 1 function",
        ]
    )


TAKE_JOB = """
def take(client):
    return client.eval("return redis.call('rpoplpush', KEYS[1], KEYS[2])", 2, "jobs", "active")

def test_take(retrying):
    retrying.rpush("jobs", "job-1")
    assert take(retrying) == b"job-1"
"""


def test_a_retry_that_strands_a_job_is_reported_apart_from_a_counter(search):
    findings = search(PAY + TAKE_JOB)["findings"]
    by_rule = {finding["rule"]: finding for finding in findings}
    assert by_rule["harmful_retry"]["function"] == "take"
    assert "stays in progress in the key active" in by_rule["harmful_retry"]["seen"][0]
    assert "test_shop.py:16" in [run["site"] for run in by_rule["client_retry"]["runs"]]


WAIT_FOR_LOCK = """
def work(client):
    while not client.set("lock", 1, nx=True, ex=5):
        time.sleep(0.05)
    client.delete("lock")

def test_work(retrying):
    work(retrying)
"""


def test_the_replay_of_a_run_that_timed_out_fails_although_the_wait_would_end(search):
    options = ["--redis-fault-at=lost_reply:set:1", "--redis-fault-timeout=1"]
    [finding] = search(WAIT_FOR_LOCK, *options)["findings"]
    assert "timed out" in finding["text"]
    assert "--redis-find-bugs" in finding["replay"].split()
    assert search(WAIT_FOR_LOCK, *finding["replay"].split()[1:])["result"].ret == 1


def test_a_comment_that_accepts_client_retry_does_not_hide_harmful_retry(search):
    commented = TAKE_JOB.replace('"active")', '"active")  # pyredis-cluster: ignore[client_retry]')
    assert "harmful_retry" in [finding["rule"] for finding in search(commented)["findings"]]


@pytest.mark.parametrize(
    ("client", "work", "outcomes"),
    [
        ("retrying", 'client.rpush("jobs", 1)', ["applied_twice"]),
        ("retrying", 'client.set("a", 1)', []),
        ("plain", 'client.incr(key := f"hits:{time.time()}"); client.expire(key, 60)', ["lost_ttl"]),
        ("plain", 'client.set("lock", 1, nx=True); client.delete("lock")', ["lock_left"]),
        ("plain", 'client.set("lock", 1, nx=True, ex=60); client.delete("lock")', []),
        ("retrying", 'client.set("lock", 1, nx=True, ex=60) and client.delete("lock")', ["error"]),
    ],
)
def test_duplicate_writes_lost_ttls_and_stuck_locks_are_found_and_can_be_replayed(
    search, client, work, outcomes
):
    suite = f"def work(client):\n    {work}\ndef test_it({client}):\n    work({client})"
    report = search(suite)
    assert report["outcomes"] == outcomes
    for finding in report["findings"]:
        assert search(suite, *finding["replay"].split()[1:])["outcomes"] == outcomes


def test_client_retries_at_several_lines_are_grouped_into_one_warning(search):
    result = search("".join(PAY.replace("pay", f"pay{number}") for number in range(5)))["result"]
    result.stdout.fnmatch_lines([f"  at: {','.join(['* test_shop.py:??'] * 5)}", "0 errors and 1 warning. *"])


SCRIPT = """
def call(client, sha):
    return client.evalsha(sha, 0)

def test_call(retrying):
    assert call(retrying, retrying.script_load("return 1")) == 1
"""


@pytest.mark.parametrize("kind", ["restart", "script_flush"])
def test_the_same_lost_script_error_at_several_lines_is_reported_as_one_finding(search, kind):
    suite = "".join(SCRIPT.replace("call", f"call{number}") for number in range(3))
    result = search(suite, f"--redis-fault-kinds={kind}")["result"]
    lines = ["error lost_script: *", "  also at: *, *", "  fix: * After NOSCRIPT*", "1 error and 0 *"]
    result.stdout.fnmatch_lines(lines)


@pytest.mark.level(3)
@pytest.mark.parametrize(
    ("work", "point", "advice"),
    [
        ('client.get_node_from_key("a").redis_connection.get("a")', "failover:get:1", "Follow MOVED"),
        ('with client.lock("a", timeout=5): client.get("a")', "kill:get:1", "Give the lock a TTL longer"),
    ],
)
def test_the_advice_after_a_failover_differs_for_a_moved_error_and_an_expired_lock(
    search, work, point, advice
):
    suite = f"def test_it(redis_cluster):\n    client = redis_cluster.client()\n    {work}"
    (finding,) = search(suite, f"--redis-fault-at={point}")["findings"]
    assert finding["advice"].startswith(advice)


@pytest.mark.parametrize(
    ("before", "advice"), [("pass", "Let the"), ('retrying.register_script("return 1")()', "Load scripts")]
)
def test_the_advice_after_a_restart_is_to_load_scripts_only_if_the_test_uses_scripts(search, before, advice):
    suite = f"""
    def test_it(retrying):
        {before}
        run_id = retrying.info()["run_id"]
        retrying.set("a", 1)
        assert retrying.info()["run_id"] == run_id
    """
    (finding,) = search(suite, "--redis-fault-at=restart:set:1")["findings"]
    assert finding["advice"].startswith(advice)


@pytest.mark.parametrize(
    ("call", "advice"), [('incrby("a")', "Make the write"), ('lpop("jobs")', "A popped")]
)
def test_an_applied_twice_finding_gives_different_advice_for_incrby_and_lpop(search, call, advice):
    suite = f"""
    def work(client):
        for _ in range(2):
            with contextlib.suppress(redis.ConnectionError):
                return int(client.{call})

    def test_it(plain):
        plain.rpush("jobs", 1, 2)
        assert work(plain) == 1
    """
    (finding,) = search(suite, f"--redis-fault-at=lost_reply:{call.partition('(')[0]}:1")["findings"]
    assert (finding["rule"], finding["advice"].startswith(advice)) == ("applied_twice", True)


def test_an_identical_request_sent_after_a_late_reply_is_not_reported_as_a_duplicate_write(search):
    suite = """
    RUNS = itertools.count()

    def work(client):
        client.incr("polls")
        if next(RUNS) > 1:  # The delay has made another poll due.
            client.incr("polls")

    def test_it(plain):
        work(plain)
    """
    report = search(suite, "--redis-fault-at=late_reply:incrby:1", "--redis-fault-outage=0.2")
    assert (report["tried"], report["findings"]) == (1, [])


def test_set_and_expire_sent_by_the_test_itself_are_not_reported_as_a_lost_ttl(search):
    suite = """
    def test_it(plain):
        plain.set("a", 1)
        plain.expire("a", 60)
    """
    assert search(suite)["outcomes"] == []


@pytest.mark.parametrize(("read", "outcomes"), [("== b'1'", []), (".decode()", ["wrong_result"])])
def test_expired_cache_value_is_reported_only_if_the_code_crashes(search, read, outcomes):
    suite = f"""
    def test_it(plain):
        plain.set("a", 1, ex=60)
        assert plain.get("a") {read}
    """
    assert search(suite, "--redis-fault-kinds=expiry")["outcomes"] == outcomes


@pytest.mark.level(3)
def test_key_that_expires_during_a_failover_is_not_blamed_on_the_application(search):
    suite = """
    def test_it(redis_cluster):
        client = redis_cluster.client()
        client.set("a", 1, ex=10)
        assert client.get("a") == b"1"
    """
    report = search(suite, "--redis-fault-at=dead:set:1:after")
    assert (report["tried"], report["findings"]) == (1, [])


@pytest.mark.parametrize(("mends", "outcomes"), [(False, ["no_recovery"]), (True, [])])
def test_a_client_that_stays_broken_after_the_fault_is_reported_as_no_recovery(search, mends, outcomes):
    suite = f"""
    class Store:
        is_broken = False

        def add(self, client):
            if self.is_broken and not {mends}:
                raise ConnectionError("closed")
            self.is_broken = True
            count = client.incr("a")
            self.is_broken = False
            return count

    @pytest.fixture
    def store(plain):
        plain.set("a", 5)
        return Store()

    def test_it(store, plain):
        assert store.add(plain) == 6
    """
    assert search(suite)["outcomes"] == outcomes


def test_a_test_that_cannot_be_called_twice_is_not_reported_as_no_recovery(search):
    suite = """
    @pytest.fixture
    def once():
        return [1]

    def test_it(once, plain):
        once.pop()
        plain.get("a")
    """
    assert search(suite)["outcomes"] == []


@pytest.mark.level(3)
@pytest.mark.parametrize(
    ("address", "outcomes"), [("primary.client(**RETRY)", ["no_recovery"]), ("client()", [])]
)
def test_a_client_pinned_to_a_dead_primary_is_reported_but_a_sentinel_client_is_not(
    search, address, outcomes
):
    suite = f"""
    @pytest.fixture
    def client(redis_sentinel):
        return redis_sentinel.{address}

    def test_it(client):
        assert client.incr("a") == 1
    """
    assert search(suite, "--redis-fault-kinds=dead")["outcomes"] == outcomes


@pytest.mark.level(3)
@pytest.mark.skipif(redis.VERSION < (8, 2), reason="older versions refresh after each error")
@pytest.mark.parametrize(("retry_count", "failure_count"), [(10, 0), (0, 1)])
def test_a_cluster_client_that_limits_its_slot_refreshes_is_not_reported_as_no_recovery(
    search, retry_count, failure_count
):
    suite = f"""
    @pytest.fixture
    def client(redis_cluster):
        retry = redis.retry.Retry(PAUSES, {retry_count})
        with redis.RedisCluster.from_url(redis_cluster.url, retry=retry) as client:
            yield client

    def test_it(client):
        assert app.count(client) == 1
    """
    report = search(suite, "--redis-fault-at=dead:incrby:1", app="def count(client): return client.incr('a')")
    assert (report["tried"], report["findings"]) == (1, [])
    assert len(report["dismissed"]) == failure_count


@pytest.mark.level(3)
def test_a_blpop_consumer_that_does_not_reconnect_after_a_restart_is_reported(search):
    suite = """
    def consume(client, jobs):
        with contextlib.suppress(redis.ConnectionError):
            jobs.append(client.blpop("jobs", 1))

    def test_it(plain, retrying):
        consumer = threading.Thread(target=consume, args=[plain, jobs := []])
        consumer.start()
        while consumer.is_alive() and not retrying.info()["blocked_clients"]:
            pass
        retrying.rpush("jobs", 1)
        consumer.join()
        assert jobs
    """
    point = "--redis-fault-at=restart:blpop:1:waiting"
    assert search(suite, point)["outcomes"] == ["not_back"]


def test_a_failure_that_cannot_be_reproduced_is_listed_as_flaky_and_does_not_fail_the_run(search):
    suite = """
    RUNS = itertools.count()

    def test_it(retrying):
        retrying.get("a")
        assert next(RUNS) != 2
    """
    report = search(suite)
    assert (report["result"].ret, report["findings"], len(report["flaky"])) == (0, [], 1)


@pytest.mark.parametrize(("hanging_runs", "rules", "flaky"), [((2,), [], 1), ((2, 4), ["hang"], 0)])
def test_a_hang_is_reported_only_if_it_happens_again(search, hanging_runs, rules, flaky):
    suite = f"""
    from pyredis_cluster.finders.record.failures import TookTooLong
    RUNS = itertools.count()

    def test_it(retrying):
        retrying.get("a")
        if next(RUNS) in {hanging_runs}:
            raise TookTooLong("too long")
    """
    report = search(suite, "--redis-fail-on=error")
    assert (report["rules"], len(report["flaky"])) == (rules, flaky)


def test_a_test_that_fails_when_rerun_without_a_fault_is_listed_but_produces_no_finding(search):
    report = search(
        "RUNS = itertools.count()\ndef test_it(retrying):\n    retrying.get('a')\n    assert not next(RUNS)"
    )
    assert (report["result"].ret, report["findings"], report["tried"]) == (1, [], 0)
    report["result"].stdout.fnmatch_lines(["  test_shop.py::test_it: AssertionError: assert not 1"])
    report["result"].stdout.no_fnmatch_line("*Gradle*")


def test_a_small_fault_budget_is_spread_over_call_sites_and_counts_a_transaction_once(search):
    suite = """
    def count(client):
        client.incr("a")

    def fill(client):
        for _ in range(2):
            pipeline = client.pipeline()
            for _ in range(20):
                pipeline.rpush("jobs", 1)
            with contextlib.suppress(redis.ConnectionError):
                return pipeline.execute()

    @pytest.mark.parametrize("number", range(9))
    def test_count(retrying, number):
        retrying.incr("of the test")
        count(retrying)

    def test_fill(retrying):
        fill(retrying)
    """
    report = search(suite, "--redis-fault-kinds=lost_reply", "--redis-fault-budget=2")
    assert sorted(each["entry"].partition("::")[2] for each in report["findings"][0]["runs"]) == [
        "count",
        "fill",
    ]
    assert (report["tried"], report["points"]) == (2, 4)


def test_with_a_baseline_only_a_new_finding_fails_the_run(search, pytester):
    assert search(PAY, "--redis-baseline=known", "--redis-baseline-update")["result"].ret == 0
    assert (pytester.path / "known").read_text().splitlines()[1:] == ["client_retry test_shop.py::pay"]
    result = search("\n\n" + PAY, "--redis-baseline=known")["result"]
    assert result.ret == 0
    result.stdout.fnmatch_lines(["0 errors and 0 warnings; 1 more in the baseline. *", "1 passed in *"])
    report = search(PAY + PAY.replace("pay", "refund"), "--redis-baseline=known")
    assert (report["result"].ret, [each["function"] for each in report["findings"]]) == (1, ["refund"])


def test_baseline_update_refuses_to_overwrite_an_unrelated_file(pytester):
    path = pytester.makepyfile(app="import os")
    result = pytester.runpytest_inprocess(
        "--redis-find-bugs", "--redis-baseline=app.py", "--redis-baseline-update"
    )
    assert (result.ret, path.read_text()) == (pytest.ExitCode.USAGE_ERROR, "import os")


def test_the_bug_search_prints_its_findings_so_far_after_ctrl_c(search):
    suite = """
    RUNS = itertools.count()

    def test_it(retrying):
        if next(RUNS) == 5:
            raise KeyboardInterrupt
        assert retrying.incr("a") == retrying.incr("b") == retrying.decr("c") + 2
    """
    result = search(suite, "--redis-fault-kinds=lost_reply")["result"]
    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.stdout.fnmatch_lines(["warning client_retry: *", "*The search was interrupted."])


@pytest.mark.parametrize("options", [(), ("--redis-baseline=known.txt", "--redis-baseline-update")])
def test_internal_error_fails_the_search_and_keeps_earlier_findings(search, monkeypatch, options):
    async def late_reply(self, active):
        raise KeyError("bug")

    monkeypatch.setattr(LateReply, "cause", late_reply)
    report = search(PAY, "--redis-fault-kinds=lost_reply,late_reply", *options)
    assert (report["result"].ret, report["tried"], report["outcomes"]) == (1, 1, ["wrong_result"])
    lines = [
        "An error in pyredis-cluster *",
        "KeyError: 'bug'",
        "* at the injection point late_reply:incrby:1.",
    ]
    report["result"].stdout.fnmatch_lines([*lines, "* The search is incomplete."])
    assert report["left_out"] == {"after the error": 1}
    assert ("update the baseline again" in str(report["result"].stdout)) == bool(options)


@pytest.mark.level(3)
def test_the_time_limit_stops_a_fixture_teardown_that_hangs_after_the_fault(search):
    suite = """
    @pytest.fixture
    def worker(redis_server):
        yield
        while redis_server.run("GET", "a") == b"2":
            time.sleep(0.01)

    def test_it(retrying, worker):
        retrying.incr("a")
    """
    assert search(suite, "--redis-fault-timeout=0.5")["outcomes"] == ["applied_twice"]


@pytest.mark.level(3)
def test_results_of_xdist_workers_are_merged_into_one_report(search):
    report = search(PAY + PAY.replace("pay", "refund"), "-p", "xdist.plugin", "-n", "2")
    assert (len(report["findings"][0]["runs"]), report["tried"], report["tests"]) == (2, 4, 2)


def test_the_replay_command_keeps_the_redis_server_port_option(search):
    port = free_port()
    suite = f"""
    def test_it(redis_server):
        assert redis_server.port == {port}
        with redis.Redis("localhost", {port}, **RETRY) as client:
            assert client.incr("a") == 1
    """
    (finding,) = search(suite, f"--redis-server-port={port}")["findings"]
    assert f" --redis-server-port={port} " in finding["replay"]
