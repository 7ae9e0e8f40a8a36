"""The checks of CI fail when they should, and list what they repeat."""

from __future__ import annotations

from pathlib import Path

import pytest

from pyredis_cluster.deployment.ports import PortReservation
from tests.clients.driver.parts import Parts
from tests.clients.driver.processes import place
from tests.clients.driver.program import HangError
from tests.support import lacking

pytest_plugins = "pytester"

SKIPPING = """
from tests.support.servers import skip_without
def test_required(): skip_without("redis-7.2")
def test_other(): skip_without("valkey-8.1")
"""


@pytest.mark.parametrize(("error", "failed", "listed"), [(OSError, 0, "REPEATED part\n"), (HangError, 1, "")])
def test_a_failed_part_is_repeated_and_listed_unless_it_hangs(
    error: type[Exception], failed: int, listed: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    repeated = tmp_path / "repeated"
    repeated.touch()
    monkeypatch.setenv("PYREDIS_TEST_REPEATED", str(repeated))
    errors = [error()]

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


@pytest.mark.slow
def test_missing_servers_take_one_line(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(SKIPPING)
    result = pytester.runpytest("-p", "no:asyncio", plugins=[lacking.Lacking(is_strict=False)])
    assert result.ret == 0
    result.stdout.fnmatch_lines(["2 tests were skipped for lack of redis-7.2 (*); valkey-8.1 (* --all)."])


@pytest.mark.slow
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
