"""The checks of CI fail when they should, and list what they repeat."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pyredis_cluster.deployment.ports import PortReservation
from tests.clients.driver.parts import Parts
from tests.clients.driver.processes import place
from tests.clients.driver.program import HangError, ProgramError, WrongError
from tests.support import lacking

pytest_plugins = "pytester"

SKIPPING = """
from tests.support.servers import skip_without
def test_required(): skip_without("redis-7.2")
def test_other(): skip_without("valkey-8.1")
"""
FAILING_ONCE = """
import pathlib, pytest
def fail_once(name):
    if not pathlib.Path(name).exists():
        pathlib.Path(name).touch()
        pytest.fail(name)
@pytest.mark.real_timing
def test_timing(): fail_once("late")
def test_chaos(): fail_once("lost")
"""
TESTS = Path(__file__).parents[1]


@pytest.mark.level(2)
@pytest.mark.skipif(not Path("/proc/self").exists(), reason="CI needs /proc of Linux")
@pytest.mark.parametrize(
    ("selected", "code", "said"),
    [
        ("timing", 0, "REPEATED test_it.py::test_timing"),
        ("timing or chaos", 1, "FAILED, and not marked real_timing: test_it.py::test_chaos"),
    ],
)
def test_only_marked_tests_are_repeated(selected: str, code: int, said: str, tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(FAILING_ONCE)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = real_timing")
    (tmp_path / ".venv").symlink_to(sys.prefix)
    script = '. "$0"; .venv/bin/python -m pytest -q -k "$1" || repeat_failed'
    result = subprocess.run(
        ["bash", "-euc", script, TESTS.parent / ".ci/shared.sh", selected],
        cwd=tmp_path,
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYREDIS_TEST_REPEATED": os.devnull},
        capture_output=True,
        text=True,
    )
    assert result.returncode == code, result
    assert said in result.stdout.splitlines()


@pytest.mark.skipif(not Path("/proc/self").exists(), reason="CI needs /proc of Linux")
def test_the_output_ends_with_the_errors_of_failed_steps(tmp_path: Path) -> None:
    script = """
    . "$0"; work=$1
    broken() { echo "FAILED test_it"; seq 100; false; echo "went on"; }
    step good true; report_failures
    step early broken; step hidden false >/dev/null & wait $!; step last echo "the end"; report_failures
    """
    command = ["bash", "-euo", "pipefail", "-c", script, TESTS.parent / ".ci/shared.sh", tmp_path]
    result = subprocess.run(command, capture_output=True, text=True)
    report = result.stdout.partition("the end")[2].splitlines()
    assert (result.returncode, report[-2:]) == (1, ["early", "hidden"]), result
    assert {"FAILED test_it", "50", "100", "went on"}.intersection(report) == {"FAILED test_it", "100"}


def test_no_test_with_the_seed_of_the_run_may_be_repeated() -> None:
    texts = [path.read_text("utf-8") for path in TESTS.glob("integration/test_*.py")]
    seeded = [text for text in texts if "import SEED" in text]
    assert seeded
    assert not any("real_timing" in text for text in seeded)


@pytest.mark.parametrize(
    ("error", "failed", "listed"),
    [
        (ProgramError("set: ! Command timed out"), 0, "REPEATED part\n"),
        (subprocess.CalledProcessError(1, "program", "i/o timeout"), 0, "REPEATED part\n"),
        (subprocess.CalledProcessError(1, "program --timeout 1", "RuntimeError: a job is lost"), 1, ""),
        (WrongError("a write is lost after a timeout"), 1, ""),
        (HangError("timeout"), 1, ""),
    ],
)
def test_a_failed_part_is_repeated_and_listed_only_after_a_timeout_of_its_library(
    error: Exception, failed: int, listed: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    repeated = tmp_path / "repeated"
    repeated.touch()
    monkeypatch.setenv("PYREDIS_TEST_REPEATED", str(repeated))
    errors = [error]

    def fails_once() -> str:
        if errors:
            raise errors.pop()
        return ""

    parts = Parts()
    parts._part("part", fails_once)
    parts._repeat_failed()
    assert (parts.failed, repeated.read_text()) == (failed, listed)


def test_all_ports_of_a_place_are_reserved() -> None:
    for _ in range(10):
        with place(4) as (port, _), pytest.raises(RuntimeError):
            PortReservation(1, among=range(port, port + 4))


@pytest.mark.level(2)
def test_missing_servers_take_one_line(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(SKIPPING)
    result = pytester.runpytest("-p", "no:asyncio", plugins=[lacking.Lacking(is_strict=False)])
    assert result.ret == 0
    result.stdout.fnmatch_lines(["2 tests were skipped for lack of redis-7.2 (*); valkey-8.1 (* --all)."])


@pytest.mark.level(2)
def test_ci_fails_only_without_a_required_server(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytester.makepyfile(SKIPPING)
    monkeypatch.setattr(lacking, "REQUIRED_TOOLS", ())
    monkeypatch.setattr(lacking, "find_real_servers", dict)
    result = pytester.runpytest("-p", "no:asyncio", plugins=[lacking.Lacking(is_strict=True)])
    assert result.ret == pytest.ExitCode.USAGE_ERROR

    monkeypatch.setattr(lacking, "REQUIRED_SERVERS", ())
    result = pytester.runpytest("-p", "no:asyncio", plugins=[lacking.Lacking(is_strict=True)])
    result.assert_outcomes(failed=1, skipped=1)
