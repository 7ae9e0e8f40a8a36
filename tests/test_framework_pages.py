"""The projects on the pages for Django, FastAPI and Celery pass their tests.

Each code block begins with the name of its file. A later section adds files to the project, or replaces some.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.slow

TASKS = Path(__file__).parent.parent / "docs/tasks"


@pytest.mark.parametrize(
    ("framework", "up_to", "passed"),
    [
        ("django", "## A failover", 1),
        ("django", None, 2),
        ("fastapi", "## A failover", 1),
        ("fastapi", None, 2),
        ("celery", None, 1),
    ],
    ids=["django-server", "django-failover", "fastapi-server", "fastapi-cluster", "celery-server"],
)
def test_project_of_the_page_passes(pytester, monkeypatch, framework, up_to, passed):
    pytest.importorskip(framework)
    page = (TASKS / f"{framework}.md").read_text("utf-8")
    if up_to:
        page = page[: page.index(up_to)]
    for name, text in re.findall(r"```\w+\n# (\S+)\n(.*?)```", page, re.DOTALL):
        (pytester.path / name).write_text(text, "utf-8")

    # Loading all installed plugins would take longer than the tests.
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    plugins = ["-p", "pyredis_cluster.testing.plugin"]
    if framework == "django":
        plugins += ["-p", "pytest_django.plugin"]
    pytester.runpytest_subprocess(*plugins, timeout=120).assert_outcomes(passed=passed)
