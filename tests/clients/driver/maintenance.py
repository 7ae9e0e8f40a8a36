"""Replaces a node under a writing client, once with and once without maintenance notifications."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

import redis

from tests.clients.driver.processes import place
from tests.clients.driver.program import Program, check, running
from tests.clients.driver.stage import HOST, OURS, standalone, until, up

_OPTIONS = ("--maint-notifications", "yes", "--enable-fault-command", "local")
_PAUSE_MS = {"single": 1300, "cluster": 2300}
"""Longer than the programs' timeout of 1 s. In a cluster, go-redis tries twice, as it must follow MOVED."""
_WRITES = 50


class Outcome(NamedTuple):
    """Increments that were acknowledged, stored and refused, and connections that the server closed."""

    acknowledged: int
    stored: int
    errors: int
    closed: int
    first_error: str


def follows_replacement(command: list[str], home: Path, mode: str) -> str:
    """Check that the application sees errors only without notifications. `mode` is `single` or `cluster`."""
    told, untold = (_replace([*command, mode, switch], home, mode) for switch in ("on", "off"))
    check(not told.errors and told.stored == told.acknowledged, "despite notifications:", told)
    check(untold.errors > 0, "no error even without notifications:", untold)
    if mode == "single":
        check(told.closed == 0 < untold.closed, "MOVING made no difference:", (told, untold))
    return f"{told.acknowledged} writes, no error; {untold.errors} errors without notifications"


def _replace(command: list[str], home: Path, mode: str) -> Outcome:
    with place(3) as (port, directory):
        if mode == "single":
            servers, control_port = standalone(port, directory, [*OURS, *_OPTIONS]), port
        else:
            servers, control_port = (
                up(["--replicas", "0", "--port", str(port), *_OPTIONS], directory),
                port + 1,
            )
        with (
            servers,
            running(command, home, [f"{HOST}:{port}"], directory / "errors") as program,
            redis.Redis(HOST, control_port, protocol=2, socket_timeout=60) as control,
        ):
            _wait_for_writes(program)
            words = ("FAULT", "NODE", port, "REPLACE", "PAUSE", _PAUSE_MS[mode], "GRACE", 1)
            closed = control.execute_command(*words)[-1]
            _wait_for_writes(program)
            acknowledged, stored, errors, first_error = program.tell("stop").split(maxsplit=3)
    return Outcome(int(acknowledged), int(stored), int(errors), closed, first_error)


def _wait_for_writes(program: Program) -> None:
    def counts() -> list[int]:
        return [int(word) for word in program.tell("progress").split()]

    goals = [count + _WRITES for count in counts()]
    until(
        lambda: all(count >= goal for count, goal in zip(counts(), goals, strict=True)), "all writers write"
    )
