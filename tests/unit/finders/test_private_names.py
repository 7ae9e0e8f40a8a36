"""If a private name of another package is missing, the search says so, and leaves out what needs it."""

import importlib.util
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pyredis_cluster.finders import private_names
from pyredis_cluster.finders.private_names import PRIVATE_NAMES, Part, PrivateName, missing_names

pytest_plugins = "pytester"

PROGRAM = Path(__file__).parents[2] / "guest/search_without_name.py"
INSTALLED = [name for name in PRIVATE_NAMES if importlib.util.find_spec(name.package)]
APP = 'def work(client): client.set("n", int(client.get("n") or 0) + 1)'
SUITE = "import app\ndef test_it(redis_server): app.work(redis_server.client())"
RACES = "--redis-fault-kinds=concurrent_call"


@pytest.mark.level(2)
def test_the_installed_dependencies_have_every_private_attribute_that_the_search_uses():
    program = f"""
import {", ".join(name.module for name in INSTALLED)}
from pyredis_cluster.finders.private_names import Part, describe_missing_names
print(*map(describe_missing_names, Part))
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True).strip() == ""


@pytest.mark.parametrize(
    ("name", "is_missing"),
    [
        (PrivateName(Part.RUNS, "threading", "Thread._gone"), True),
        (PrivateName(Part.RUNS, "threading", "Gone._target"), True),
        (PrivateName(Part.RUNS, "threading", "Thread._gone|_target"), False),
        (PrivateName(Part.RUNS, "_pytest.gone", "name"), True),
        (PrivateName(Part.RUNS, "_pytest.python", "_gone", since=(7, 0)), True),
        (PrivateName(Part.RUNS, "_pytest.python", "_gone", since=(999, 0)), False),
        (PrivateName(Part.RUNS, "not_imported", "_gone"), False),
    ],
    ids=str,
)
def test_a_private_attribute_is_reported_missing_only_if_its_package_is_imported_and_new_enough(
    monkeypatch, name, is_missing
):
    monkeypatch.setattr(private_names, "PRIVATE_NAMES", [name])
    assert bool(missing_names(Part.RUNS)) is is_missing


@pytest.mark.level(2)
@pytest.mark.parametrize(("part", "tried", "code"), [(Part.RUNS, 0, 1), (Part.RACES, 2, 0)])
def test_the_report_names_a_missing_private_attribute_of_a_module_that_a_test_imports(
    search, monkeypatch, part, tried, code
):
    monkeypatch.setattr(private_names, "PRIVATE_NAMES", [PrivateName(part, "app", "_gone")])
    options = [f"{RACES},lost_request", "--redis-fail-on=error", "-vv"]
    report = search("def test_it(plain): app.work(plain)", *options, app=APP)
    assert (report["tried"], report["result"].ret) == (tried, code)
    report["result"].stdout.fnmatch_lines(
        ["*pyredis-cluster needs app._gone, which the installed version lacks*"]
    )


@pytest.mark.level(3)
@pytest.mark.parametrize("name", INSTALLED, ids=str)
def test_the_search_skips_the_feature_that_needs_a_missing_private_attribute(name, tmp_path):
    for file, text in {"app.py": APP, "test_app.py": SUITE, "pytest.ini": ""}.items():
        (tmp_path / file).write_text(text)
    options = ["-p", "pyredis_cluster.testing.plugin", "--redis-find-bugs-json=bugs.json", RACES]
    done = subprocess.run(
        [sys.executable, PROGRAM, name.module, name.path.rpartition(".")[2], *options],
        cwd=tmp_path,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    if name.part is Part.RUNS:
        assert (done.returncode, str(name) in done.stderr) == (pytest.ExitCode.USAGE_ERROR, True), done
        return
    report = json.loads((tmp_path / "bugs.json").read_text())
    rules = [finding["rule"] for finding in report["findings"]]
    if name.part is Part.RACES:
        assert (rules, report["errors"]) == ([], [])
        assert str(name) in report["unchecked"][0]["reason"]
    else:
        assert (rules, report["errors"]) == (["race_condition"], [])
        assert str(name) in done.stdout
