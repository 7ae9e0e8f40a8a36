"""The report tells what was checked, and names the comments and patterns that had no effect."""

from __future__ import annotations

import json
import sys

import pytest

from pyredis_cluster.cli.run import runner
from pyredis_cluster.finders.plan.time_budget import OUT_OF_SHARE, OUT_OF_TIME
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.finders.report import progress_lines
from pyredis_cluster.finders.report.ignore_comments import IgnoreComments, first_project_line
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.search_report import SearchReport

pytest_plugins = "pytester"

COMMENT = "# pyredis-cluster: ignore[lost_ttl]"
APP = f"""\
def count(r): r.incr("a"); r.expire("a", 60)  {COMMENT}
def show(r): r.get("page:1")  {COMMENT}
"""
UNUSED = ["The cache pattern `typo:[*]` matches no key*", "app.py:2: the ignore comment has no effect*"]
SUMMARY = ["*; 1 ignored. *", "Crashes: * tried in 1 of 1 function; nothing to try in 1 more"]


def is_ignored(folder, source):
    """Whether `lost_ttl` is ignored at the line that calls `send`."""
    (folder / "app.py").write_text(source)
    number = source[: source.index("send()")].count("\n") + 1
    results = Results()
    with PROJECT.use_root(folder):
        answer = IgnoreComments(results).ignore("lost_ttl", [f"app.py:{number}"])
    assert results.comments
    assert not results.wrong_comments
    return answer


@pytest.mark.parametrize(
    "source",
    [
        f"def f():  {COMMENT}\n    pass\n    send()",
        f"{COMMENT}\n@route\nasync def f():\n    send()",
        f"def f(\n    a,\n):  {COMMENT}\n    send()",
        f"class A:  {COMMENT}\n    def f():\n        send()",
        f"send()  # pyredis-cluster: ignore[hang]  {COMMENT}",
        "send()  # one worker; pyredis-cluster: ignore[lost_ttl]",
        "send()  # pyredis_cluster: ignore('lost-ttl')",
        "send()  # pyredis: disable=hang, lost_ttl because it is rare",
        "send()  # pyredis-cluster ignore[lost_ttl]",
    ],
)
def test_an_ignore_comment_applies_in_any_accepted_spelling_on_a_line_function_or_class(tmp_path, source):
    assert is_ignored(tmp_path, source)


@pytest.mark.parametrize(
    "source",
    [
        f"def f():  {COMMENT}\n    pass\ndef g():\n    send()",
        f"def f():\n    pass\n    {COMMENT}\ndef g():\n    send()",
        f"send()\n{COMMENT}\n",
    ],
)
def test_an_ignore_comment_does_not_apply_to_other_functions_or_earlier_lines(tmp_path, source):
    assert not is_ignored(tmp_path, source)


def test_only_a_line_of_the_project_is_offered_for_a_comment(tmp_path):
    (tmp_path / "app.py").touch()
    others = ["click/core.py:3", "json/decoder.py:3", "missing.py:3", "GET cart:1", "PING"]
    with PROJECT.use_root(tmp_path):
        assert first_project_line(others) == ""
        assert first_project_line([*others, "app.py:3"]) == "app.py:3"


@pytest.fixture
def results():
    functions = {"a.py::f", "a.py::g", "a.py::h"}
    kinds = ["concurrent_call", "app_crash", "lost_request", "lost_reply", "black_hole"]
    checked = {("a.py::f", "concurrent_call"), *((name, "lost_request") for name in functions)}
    return Results(
        tests=2,
        requests=3,
        points=9,
        tried=4,
        chosen=kinds,
        possible=kinds[:],
        functions=functions,
        checked=checked,
    )


def lines_of(results, *, for_run=False, is_verbose=False):
    report = str(SearchReport(results, str, for_run=for_run, strict_option="", is_verbose=is_verbose))
    ending = report.split("\n\n")[-1].splitlines()
    assert len(ending) <= 6
    assert max(map(len, ending)) <= 100
    return report.splitlines()


def test_a_skipped_race_differs_from_a_skipped_black_hole_and_from_nothing_to_try(results):
    results.skip(["a.py::g"], "concurrent_call", OUT_OF_TIME)
    results.skip(results.functions, "black_hole", OUT_OF_SHARE)
    assert lines_of(results) == [
        "0 errors and 0 warnings. The time ran out.",
        "Races:             tried in 1 of 2 functions; nothing to try in 1 more",
        "Crashes:           nothing to try in 3 functions",
        "Connection faults: tried in 3 of 3 functions",
        "To check more, raise the time limit with --redis-find-bugs-time=SECONDS.",
        "To try the skipped faults, pass --redis-fault-budget=9.",
    ]


@pytest.mark.parametrize(("is_verbose", "hint"), [(False, " Pass -v for details."), (True, "")])
def test_a_finished_search_without_findings_says_that_it_misses_bugs(results, is_verbose, hint):
    lines = lines_of(results, is_verbose=is_verbose)
    assert f"0 errors and 0 warnings. The search misses many bugs.{hint}" in lines


def test_under_run_races_are_not_checked_and_options_have_no_prefix(results):
    results.skip(["a.py::g"], "lost_reply", OUT_OF_TIME)
    _, races, _, connections, advice = lines_of(results, for_run=True)
    assert races.endswith("not tried; this needs pytest --redis-find-bugs")
    assert connections.endswith("tried in 3 of 3 functions (1 only partly)")
    assert " --find-bugs-time=" in advice


def test_a_skipped_pair_makes_its_function_partly_checked(results):
    results.skip(["a.py::f with a.py::view"], "concurrent_call", Obstacle("they hang", "Fix it."))
    lines = lines_of(results)
    assert lines[1].endswith("tried in 1 of 1 function (1 only partly); nothing to try in 2 more")
    assert lines[-1] == "Not checked for races in 1 pair: they hang. Fix it."


def test_the_other_call_of_a_pair_is_checked_unless_its_own_race_search_was_skipped(results):
    results.checked.add(("a.py::f with a.py::g", "concurrent_call"))
    assert lines_of(results)[1].endswith("tried in 2 of 2 functions; nothing to try in 1 more")
    results.skip(["a.py::g"], "concurrent_call", OUT_OF_TIME)
    assert lines_of(results)[1].endswith("tried in 1 of 2 functions; nothing to try in 1 more")


def test_the_first_suggestion_concerns_the_functions_that_the_summary_counts(results):
    results.skip(["GET a", "GET b", "GET c"], "concurrent_call", Obstacle("they fork", "Do not."))
    results.skip(["a.py::g", "PING"], "concurrent_call", Obstacle("they hang", "Fix it."))
    assert lines_of(results)[4] == "Not checked for races in 1 function: they hang. Fix it."


def test_more_time_is_not_the_first_suggestion_if_an_obstacle_keeps_more_functions_from_races(results):
    results.skip(["a.py::g", "a.py::h"], "concurrent_call", Obstacle("they fork", "Do not."))
    results.skip(["a.py::f with a.py::g"], "concurrent_call", OUT_OF_TIME)
    results.skip(results.functions, "black_hole", OUT_OF_TIME)
    assert lines_of(results)[4] == "Not checked for races in 2 functions: they fork. Do not."


def test_an_interrupted_search_does_not_claim_that_there_was_nothing_to_try(results):
    results.interrupt()
    assert lines_of(results)[:3] == [
        "0 errors and 0 warnings. The search was interrupted.",
        "Races:             tried in 1 of 3 functions",
        "Crashes:           tried in 0 of 3 functions",
    ]


def test_the_summary_names_kinds_that_were_not_selected_or_need_other_servers(results):
    results.chosen = ["lost_request", "kill"]
    lines = lines_of(results)
    assert lines[1].endswith("not selected; add concurrent_call to --redis-fault-kinds")
    assert lines[-1] == "Not tried: kill. Use redis_cluster or redis_sentinel."


def test_a_replay_counts_no_functions(results):
    results.chosen = []
    assert lines_of(results)[1:] == ["Only the fault selected by --redis-fault-at was tried."]


def test_unrepeatable_tests_are_counted_and_are_listed_if_the_search_fails(results):
    results.unrepeatable.append("test_a: KeyError")
    assert lines_of(results)[0].endswith("repeated: 1 test (-v lists them).")
    results.errors.append("Most tests fail.")
    assert "  test_a: KeyError" in lines_of(results)


def test_a_long_reason_without_a_path_is_shown_in_full(results):
    reason = "the test changes patches, settings or contexts between the calls"
    results.skip(["a.py::g", "a.py::f with a.py::g"], "concurrent_call", Obstacle(reason, "Do not."))
    report = str(SearchReport(results, str, for_run=False, strict_option="", is_verbose=False))
    assert report.splitlines()[-2:] == [
        f"Not checked for races in 1 function and 1 pair: {reason}.",
        "Do not.",
    ]


def test_of_many_long_reasons_the_summary_shows_the_main_one_and_verbose_shows_all(results):
    for port in range(6380, 6400):
        obstacle = Obstacle(f"they use the server at 127.0.0.1:{port}", "Use ours.")
        results.skip(["a.py::g"], "concurrent_call", obstacle)
        results.not_reached[obstacle.reason] += 1
    obstacle = Obstacle(f"they write {'/deep' * 99}/out.txt", "Mock it.")
    results.skip(["a.py::g", "a.py::h"], "concurrent_call", obstacle)

    line = lines_of(results)[4]
    assert line.startswith("Not checked for races in 2 functions: they write /deep")
    assert line.endswith("/out.txt. Mock it.")
    details = {"  a.py::h", "  Use ours.", "4 of 9 points tried in 2 tests; 20 not reached."}
    assert details <= set(lines_of(results, is_verbose=True))


def test_the_run_command_prints_its_progress_only_after_the_interval_has_passed(monkeypatch, capsys):
    with runner._show_progress(5) as advance:
        advance()
        monkeypatch.setattr(progress_lines, "_INTERVAL_S", 0)
        advance()
    assert capsys.readouterr().err.startswith("2 of 5 points done after ")


@pytest.mark.level(3)
@pytest.mark.parametrize("workers", ["-n0", "-n2"])
def test_the_search_reports_progress_unused_comments_and_patterns_and_unchecked_functions(pytester, workers):
    pytester.makeconftest(f"import {progress_lines.__name__} as lines\nlines._INTERVAL_S = 0")
    pytester.makepyfile(
        app=APP,
        test_a="import app\ndef test_count(redis_server): app.count(redis_server.client())",
        test_b="import app\ndef test_show(redis_server): app.show(redis_server.client())",
    )
    options = ["--redis-fault-kinds=app_crash", "--redis-cache-keys=page:*,typo:*"]
    result = pytester.runpytest_subprocess(workers, "--redis-find-bugs-json=bugs.json", *options)
    result.stdout.fnmatch_lines([*UNUSED, *SUMMARY])
    assert "1 of 1 point done after" in result.stdout.str() + result.stderr.str()
    report = json.loads((pytester.path / "bugs.json").read_text())
    assert len(report["without_effect"]) == 2
    assert report["functions"]["not_checked"] == ["app.py::show"]


@pytest.mark.level(3)
def test_the_run_command_reports_unused_comments_and_patterns_and_checked_functions(pytester):
    suite = """
    import app, os, redis
    def test_it():
        client = redis.from_url(os.environ["REDIS_URL"])
        app.count(client)
        app.show(client)
    """
    pytester.makepyfile(app=APP, test_it=suite)
    options = ["--standalone", "--find-bugs", "--fault-kinds=app_crash", "--cache-keys='page:*' typo:*"]
    command = [sys.executable, "-m", "pytest"]
    result = pytester.run(sys.executable, "-m", "pyredis_cluster", "run", *options, "--", *command)
    result.stderr.fnmatch_lines([*UNUSED, *SUMMARY])
    result.stderr.no_fnmatch_line("The cache pattern `page*")
