"""The reports on the pages of the checks and of the runs with faults are real ones."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

TASKS = Path(__file__).parents[2] / "docs/tasks"
RACES = ["--redis-find-bugs", "--redis-fault-kinds=concurrent_call"]


def steady_lines(text: str) -> list[str]:
    """The lines without the stories, whose ports and times vary."""
    return [line.rstrip() for line in text.splitlines() if not re.match(r" +\+\d", line)]


@pytest.mark.parametrize(
    ("page", "options"),
    [
        ("cluster-check.md", ["--redis-cluster-check"]),
        pytest.param(
            "hosted-redis.md", ["--redis-check-for", "elasticache-serverless"], marks=pytest.mark.level(3)
        ),
        pytest.param("faults-at-every-request.md", [], marks=pytest.mark.level(3)),
        ("finding-bugs.md", ["-oredis_server_env=REDIS_URL", *RACES]),
        pytest.param("race-conditions.md", RACES, marks=pytest.mark.level(3)),
    ],
)
def test_the_report_and_the_examples(pytester: pytest.Pytester, page: str, options: list[str]) -> None:
    text = (TASKS / page).read_text("utf-8")
    for block in re.findall(r"```python\n(.*?)```", text, re.DOTALL):
        if name := re.match(r"# (\S+)\n", block):
            (pytester.path / name[1]).write_text(block, "utf-8")
        else:
            names: dict[str, object] = {}
            exec(block, names)
            (test,) = [value for name, value in names.items() if name.startswith("test_")]
            test()
    result = pytester.runpytest_subprocess("-q", "-p", "no:asyncio", *options)
    report, *_ = re.findall(r"```text\n(.*?)```", text, re.DOTALL)
    assert result.ret == 1
    output = result.stdout.str().replace("python -m pytest", "pytest").replace(" -p no:asyncio", "")
    assert "\n".join(steady_lines(report)) in "\n".join(steady_lines(output))


@pytest.mark.level(3)
@pytest.mark.parametrize(("second_player", "errors"), [("ann", "0 errors"), ("bob", "1 error")])
def test_the_race_for_the_host_is_found_only_with_two_players(pytester, second_player, errors):
    text = (TASKS / "race-conditions.md").read_text("utf-8")
    for name, code in re.findall(r"```python\n# (\w*rooms.py)\n(.*?)```", text, re.DOTALL):
        (pytester.path / name).write_text(code.replace("bob", second_player), "utf-8")
    result = pytester.runpytest_subprocess("-q", "-p", "no:asyncio", *RACES)
    result.stdout.fnmatch_lines([f"{errors} and 0 warnings*", "Races: * tried in 1 of 1 function"])
