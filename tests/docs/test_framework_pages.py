"""The projects for Django, FastAPI and Celery in the manual pass their tests, and the bug search.

Each code block begins with the name of its file. A subsection adds files to the project, or replaces some.
"""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

PAGE = Path(__file__).parents[2] / "docs/tasks/frameworks.md"
SEARCH = (
    "--redis-find-bugs-json=bugs.json",
    "--redis-fail-on=error",
    # The kinds that wait in real time would take minutes.
    "--redis-fault-kinds=concurrent_call,app_crash,no_fault,lost_request,lost_reply,restart,expiry",
    "--redis-fault-budget=12",
)


@pytest.fixture(autouse=True)
def only_named_plugins(monkeypatch):
    """Loading all installed plugins would take longer than the tests."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


def section_of(framework):
    """The framework's section of the page, with its subsections."""
    sections = PAGE.read_text("utf-8").split("\n## ")
    (section,) = [text for text in sections if text.lower().startswith(f"{framework}\n")]
    return section


def write_project(pytester, framework, up_to):
    pytest.importorskip(framework)
    section = section_of(framework)
    if up_to:
        section = section[: section.index(up_to)]
    for name, text in re.findall(r"```\w+\n# (\S+)\n(.*?)```", section, re.DOTALL):
        (pytester.path / name).write_text(text, "utf-8")


def run_project(pytester, framework, *options):
    plugins = ["-p", "pyredis_cluster.testing.plugin"]
    if framework == "django":
        plugins += ["-p", "pytest_django.plugin"]
    return pytester.runpytest_subprocess(*plugins, *options, timeout=180)


def found_rules(pytester):
    report = json.loads((pytester.path / "bugs.json").read_text())
    return {finding["rule"] for finding in report["findings"]}


@pytest.mark.parametrize(
    ("framework", "up_to", "passed"),
    [
        ("django", "### A failover", 1),
        ("django", None, 2),
        ("fastapi", "### A failover", 1),
        ("fastapi", None, 2),
        ("celery", None, 1),
    ],
    ids=["django-server", "django-failover", "fastapi-server", "fastapi-cluster", "celery-server"],
)
def test_project_of_the_page_passes(pytester, framework, up_to, passed):
    write_project(pytester, framework, up_to)
    run_project(pytester, framework).assert_outcomes(passed=passed)


@pytest.mark.level(3)
@pytest.mark.parametrize(
    ("framework", "up_to"),
    [("fastapi", "### A failover"), ("fastapi", None), ("celery", None)],
    ids=["fastapi-server", "fastapi-cluster", "celery-server"],
)
def test_project_passes_the_search_and_its_page_names_each_warning(pytester, framework, up_to):
    write_project(pytester, framework, up_to)
    assert run_project(pytester, framework, *SEARCH).ret == 0
    for rule in found_rules(pytester):
        assert f"`{rule}`" in section_of(framework)


@pytest.mark.level(3)
def test_django_project_passes_the_search_with_either_change_that_its_page_advises(pytester):
    write_project(pytester, "django", "### A failover")
    options = (*SEARCH, "--redis-fault-budget=50")
    comment = "# pyredis-cluster: ignore[expiry_race]"
    assert f"Add `{comment}` at urls.py:8." in run_project(pytester, "django", *options).stdout.str()
    assert found_rules(pytester) == {"expiry_race"}

    path = pytester.path / "urls.py"
    view = path.read_text()
    for old, new in [('incr("visits")})', f'incr("visits")}})  {comment}'), (", 0)", ", 0, timeout=None)")]:
        path.write_text(view.replace(old, new))
        assert run_project(pytester, "django", *options).ret == 0
