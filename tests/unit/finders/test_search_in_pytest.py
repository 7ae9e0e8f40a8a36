"""The search beside pytest's own features and other plugins, and what fails a run."""

from __future__ import annotations

from xml.etree import ElementTree

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

ERRORS = "--redis-fail-on=error"
WORK = "def test_it(plain): assert app.work(plain) or plain.llen('jobs')"
LOST_TTL = 'def work(client): return client.incr("a") and client.expire("a", 60)'
SWALLOWED = 'def work(client):\n    with contextlib.suppress(Exception): client.rpush("jobs", 1)'
READ = 'def work(client): return not client.get("a")'


def test_an_error_finding_appears_in_the_pytest_summary_and_in_the_junit_report(search, pytester):
    result = search(WORK, ERRORS, "--junitxml=junit.xml", app=LOST_TTL)["result"]
    assert (result.ret, result.parseoutcomes()) == (1, {"passed": 1, "errors": 1})
    (failure,) = ElementTree.parse(pytester.path / "junit.xml").iter("error")
    assert failure.text.startswith("error lost_ttl: a key loses its TTL at app.py:3, in work")


@pytest.mark.parametrize(("options", "code"), [([ERRORS], 0), (["--redis-fail-on=warning"], 1), ([], 1)])
def test_a_warning_fails_the_run_with_fail_on_warning_but_not_with_fail_on_error(search, options, code):
    report = search("def test_it(retrying): retrying.incr('a')", *options)
    assert (report["result"].ret, [each["level"] for each in report["findings"]]) == (code, ["warning"])


def test_very_verbose_output_lists_each_dismissed_failure_and_their_number_per_rule(search):
    lines = ["dismissed error_reported at app.py:3; replay: pytest *"] * 2
    search(WORK, "-vv", app=READ)["result"].stdout.fnmatch_lines([*lines, "Expected *: 2 error_reported."])


def test_skipped_injection_points_do_not_use_up_the_fault_budget(search):
    suite = f"""
    {WORK}
    test_second = test_third = test_it
    def test_write(retrying): [retrying.set("a", 1) for _ in range(4)]
    """
    report = search(suite, "--redis-fault-kinds=lost_reply", "--redis-fault-budget=5", app=READ)
    assert (report["tried"], report["left_out"]) == (5, {"because an equivalent fault was already tried": 2})


@pytest.mark.parametrize(
    "steps",
    [
        "get('key'); cluster.node_for('key').kill()",
        "get('key'); cluster.replicas_for('key')[0].stop()",
        "get('key'); cluster.replicas_for('key')[0].faults.hold_replication()",
        "cluster.partition(cluster.replicas, cluster.primaries); get('key')",
    ],
)
def test_node_faults_are_skipped_in_a_test_that_stops_or_disconnects_nodes_itself(search, steps):
    suite = f"def test_it(redis_cluster): cluster = redis_cluster; get = cluster.client().get; {steps}"
    report = search(suite, "--redis-fault-kinds=dead,frozen,kill,restart,reshard,lost_request")
    assert (report["rules"], report["tried"]) == ([], 1)
    assert list(report["left_out"]) == ["because their test injects its own faults"]


def test_a_test_that_stops_its_servers_by_leaving_a_with_block_still_gets_faults(search):
    suite = """
    def test_it():
        from pyredis_cluster import Server
        with Server() as server:
            server.client().get("key")
    """
    report = search(suite, "--redis-fault-kinds=restart")
    assert (report["tried"], report["left_out"]) == (1, {})


def test_a_test_that_controls_a_node_killed_by_the_fault_is_listed_as_not_reached(search):
    suite = """
    def test_it(redis_cluster):
        redis_cluster.client().get("key")
        for node in redis_cluster.nodes:
            node.faults.drop_connections()
    """
    report = search(suite, "--redis-fault-kinds=dead")
    assert (report["rules"], list(report["not_reached"])) == (
        [],
        ["the test tries to control a node that the fault has stopped"],
    )


def test_the_advice_says_that_a_retried_watch_transaction_ran_twice(search):
    app = """
    def count(client):
        def step(pipe):
            visits = int(pipe.get("visits") or 0)
            pipe.multi()
            pipe.set("visits", visits + 1)
        client.transaction(step, "visits")
    """
    suite = "def test_it(plain): app.count(plain); assert plain.get('visits') == b'1'"
    (finding,) = search(suite, app=app)["findings"]
    assert finding["advice"].startswith("The transaction ran twice.")


def test_a_baseline_does_not_hide_another_bug_in_the_same_function(search):
    search(WORK, "--redis-baseline=known", "--redis-baseline-update", app=LOST_TTL)
    assert search(WORK, "--redis-baseline=known", app=SWALLOWED)["rules"] == ["swallowed_error"]


def test_a_baseline_that_names_faults_asks_for_one_update(search, pytester):
    path = pytester.makefile("", known="lost_reply app.py::work # ticket 1\nlost_reply app.py::other")
    result = search(WORK, "--redis-baseline=known", app=LOST_TTL)["result"]
    result.stdout.fnmatch_lines(["*known is from an older version*Update it with --redis-baseline-update."])
    assert result.ret == 1
    search(WORK, "--redis-baseline=known", "--redis-baseline-update", app=LOST_TTL)
    assert path.read_text().splitlines()[1:] == [
        "# lost_reply app.py::work # ticket 1",
        "lost_ttl app.py::work",
    ]
    assert search(WORK, "--redis-baseline=known", app=LOST_TTL)["result"].ret == 0


def test_other_plugins_see_the_test_once_and_no_failures_from_runs_with_faults(search, pytester):
    pytester.makeconftest("""
    SEEN = []
    def pytest_runtest_protocol(): SEEN.append("protocol")
    def pytest_runtest_makereport(call): SEEN.extend(["failure"] * bool(call.excinfo))
    def pytest_unconfigure(): print("seen:", *SEEN)
    """)
    search(WORK, app=READ)["result"].stdout.fnmatch_lines(["seen: protocol"])


def test_report_is_printed_despite_an_error_in_the_session_teardown(search):
    suite = f"@pytest.fixture(scope='session', autouse=True)\ndef broken(): yield; 1 / 0\n{WORK}"
    result = search(suite, app=READ)["result"]
    result.stdout.fnmatch_lines(
        ["The teardown of a fixture fails *", "ZeroDivisionError*", "* tried in 1 of 1 function"]
    )
    assert result.ret == 1


@pytest.mark.skipif(pytest.version_tuple < (9,), reason="needs pytest 9")
def test_subtests_are_counted_once_although_the_search_reruns_them(search):
    suite = "def test_it(plain, subtests):\n    with subtests.test(): app.work(plain); assert plain.keys()"
    report = search(suite, app=SWALLOWED)
    assert report["rules"] == ["swallowed_error"]
    report["result"].stdout.fnmatch_lines(["1 passed, 1 error, 1 subtests passed *"])


def test_report_contains_no_passwords_or_terminal_escapes(search):
    suite = r"""
    @pytest.mark.redis_server(config={"requirepass": "s3cret/word"})
    def test_it(plain, redis_server):
        app.work(plain)
        assert plain.keys(), f"\x1b]0;title\x07 {redis_server.url} s3cret/word"
    """
    (finding,) = search(suite, app=SWALLOWED)["findings"]
    assert finding["text"].startswith(r"AssertionError: \x1b]0;title\x07 redis://:***@127.0.0.1")
    assert "s3cret" not in str(finding)


def test_with_keep_data_a_script_loaded_by_a_module_fixture_is_restored_for_each_rerun(search):
    suite = """
    @pytest.fixture(scope="module")
    def script():
        with redis.from_url(__import__("os").environ["URL"], **RETRY) as client:
            yield client, client.script_load("return 1")

    def test_it(script):
        assert script[0].evalsha(script[1], 0)
    """
    report = search(suite, "--redis-keep-data", "-o", "redis_server_env=URL", "--redis-fault-kinds=restart")
    assert (report["rules"], report["unrepeatable"]) == (["lost_script"], [])


@pytest.mark.level(3)
def test_a_crashed_xdist_worker_fails_the_bug_search(search):
    suite = f"""
    {WORK}
    def test_dies(plain):
        try: plain.get("b")
        except redis.ConnectionError: __import__("os")._exit(0)
    """
    report = search(suite, "-p", "xdist.plugin", "-n", "2", "--max-worker-restart=0", app=READ)
    assert (report["result"].ret, "died" in report["errors"][0]) == (1, True)


def test_the_bug_search_fails_if_most_tests_fail_when_they_are_rerun_without_a_fault(search):
    suite = WORK + "\nSEEN = set()"
    suite += "".join(
        f"\ndef test_{x}(plain): plain.get(1); assert {x} not in SEEN; SEEN.add({x})" for x in "123"
    )
    report = search(suite, app=READ)
    assert (report["result"].ret, report["tried"], len(report["unrepeatable"])) == (1, 2, 3)


def test_a_function_that_overwrites_a_key_with_a_random_value_is_listed_as_not_checked(search):
    app = """
    import uuid

    def work(client):
        client.get("a")
        return client.set("a", f"x{uuid.uuid4()}")
    """
    suite = "def test_it(plain): plain.set('a', 'x'); app.work(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", app=app)
    assert (report["rules"], report["functions"]["not_checked"]) == ([], ["app.py::work"])
    assert "varies between runs" in report["unchecked"][0]["reason"]
