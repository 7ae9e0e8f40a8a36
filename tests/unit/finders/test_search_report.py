"""The report tells what was checked, and names the comments and patterns that had no effect."""

from __future__ import annotations

import json
import sys

import pytest

from pyredis_cluster.cli.run import runner
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.finders.report import progress_lines
from pyredis_cluster.finders.report.ignore_comments import IgnoreComments
from pyredis_cluster.finders.report.results import Results
from pyredis_cluster.finders.report.search_report import SearchReport

pytest_plugins = "pytester"

COMMENT = "# pyredis-cluster: ignore[lost_ttl]"
APP = f"""\
def count(r): r.incr("a"); r.expire("a", 60)  {COMMENT}
def show(r): r.get("page:1")  {COMMENT}
"""
UNUSED = ["The cache pattern `typo:[*]` matches no key*", "app.py:2: the ignore comment has no effect*"]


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


@pytest.fixture
def results():
    return Results(
        tests=1,
        requests=3,
        points=3,
        tried=2,
        functions={"a.py::f", "a.py::g", "a.py::h"},
        checked={("a.py::f", "restart"), ("a.py::g", "restart"), ("a.py::g with a.py::g", "concurrent_call")},
    )


def lines_of(results, *, is_verbose=False):
    return str(
        SearchReport(results, str, for_run=False, strict_option="", is_verbose=is_verbose)
    ).splitlines()


def test_the_summary_does_not_count_a_pair_of_concurrent_calls_as_a_function(results):
    results.skip(["a.py::f with a.py::view"], "concurrent_call", Obstacle("they hang", "Fix it."))
    assert lines_of(results)[-3:] == [
        "  they hang: concurrent_call in a.py::f with a.py::view",
        "  no fault was tried in a.py::h",
        "0 errors and 0 warnings. 2 of 3 points tried in 1 test."
        " 2 of 3 functions checked, 1 of them only partly. Finished in time.",
    ]
    assert "  a.py::h" in lines_of(results, is_verbose=True)


def test_the_summary_line_counts_the_injection_points_that_were_not_reached(results):
    results.not_reached["they hang"] = 1
    assert "2 of 3 points tried in 1 test; 1 not reached." in lines_of(results)[-1]


def test_an_unchecked_function_is_listed_with_the_reason_or_else_with_no_fault_was_tried(results):
    assert lines_of(results)[-2] == "  no fault was tried in a.py::h"
    results.skip(["a.py::h"], "restart", OUT_OF_TIME)
    assert lines_of(results)[-2] == "  beyond the time limit: restart in a.py::h"


def test_the_summary_says_that_time_ran_out_even_if_no_planned_injection_point_was_left_out(results):
    results.skip(["a.py::h"], "concurrent_call", OUT_OF_TIME)
    assert lines_of(results)[-1].endswith("2 of 3 functions checked. The time ran out.")


def test_similar_not_checked_reasons_are_collapsed_so_that_a_rare_one_stays_visible(results):
    names = [f"b.py::f{number}" for number in range(50)] + ["a.py::f with a.py::g"]
    for port in range(6380, 6400):
        obstacle = Obstacle(f"they use the server at 127.0.0.1:{port}", "Use ours.")
        results.skip(names, "concurrent_call", obstacle)
        results.not_reached[obstacle.reason] += 1
    results.skip(["a.py::h"], "concurrent_call", Obstacle(f"they write {'/deep' * 99}/out.txt", "Mock it."))

    lines = lines_of(results)
    assert lines[1] == "  they use the server at 127.0.0.1:6380: concurrent_call in 50 functions and 1 pair"
    assert lines[2].endswith("/out.txt: concurrent_call in a.py::h")
    assert lines[7] == "  and 15 similar reasons"
    assert max(map(len, lines)) < 160
    assert {"  b.py::f49", "  Use ours."} <= set(lines_of(results, is_verbose=True))


def test_the_run_command_prints_its_progress_only_after_the_interval_has_passed(monkeypatch, capsys):
    with runner._show_progress(5) as advance:
        advance()
        monkeypatch.setattr(progress_lines, "_INTERVAL_S", 0)
        advance()
    assert capsys.readouterr().err.startswith("2 of 5 points done after ")


@pytest.mark.long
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
    result.stdout.fnmatch_lines([*UNUSED, "*1 ignored by comments. * 1 of 2 functions checked. Finished*"])
    assert "1 of 1 point done after" in result.stdout.str() + result.stderr.str()
    report = json.loads((pytester.path / "bugs.json").read_text())
    assert len(report["without_effect"]) == 2
    assert report["functions"]["not_checked"] == ["app.py::show"]


@pytest.mark.long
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
    result.stderr.fnmatch_lines([*UNUSED, "*1 ignored by comments. * of 2 functions checked. Finished*"])
    result.stderr.no_fnmatch_line("The cache pattern `page*")
