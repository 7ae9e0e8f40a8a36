"""The commands of docs/tutorial.md print what it says. Each `up` begins a part that is a test of its own."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from tests.support.program import started, wait_until
from tests.support.servers import our_program

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs a shell")

TEXT = (Path(__file__).parents[2] / "docs/tutorial.md").read_text("utf-8")
SESSION = "".join(re.findall(r"```console\n(.*?)```", TEXT, re.DOTALL))
PARTS = re.split(r"^(?=\$ pyredis-cluster up )", SESSION, flags=re.MULTILINE)[1:]
LIMIT_S = 60
# A reader takes time to type. Commands that change nothing are repeated until their output fits.
CHANGES_NOTHING = re.compile(r" GET | status | check | INFO$")


def fits(output: str, shown: str) -> bool:
    pattern = re.escape(shown.strip()).replace("…\\\n", "…").replace("\\\n…", "…").replace("…", ".*")
    return re.fullmatch(pattern, output.strip(), re.DOTALL) is not None


def type_in(line: str, shown: str, directory: Path) -> None:
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    # The tutorial shows what a terminal gets. Within `$(…)`, replies are raw there, too.
    script = re.sub(r"(^|; )pyredis-cli", r"\1pyredis-cli --no-raw", line)

    def works() -> bool:
        done = subprocess.run(
            ["bash", "-c", script],
            input="yes\n",
            cwd=directory,
            env={**os.environ, "PATH": path},
            capture_output=True,
            text=True,
            timeout=10 * LIMIT_S,  # The reshard takes minutes on a slow, busy machine.
        )
        is_right = fits(done.stdout, shown) and (done.returncode == 0 or " status " in line)
        assert is_right or CHANGES_NOTHING.search(line), f"{line}\n{done.stdout[-2000:]}{done.stderr}"
        return is_right

    print(line)
    wait_until(works, LIMIT_S)


def first_port(stack: contextlib.ExitStack) -> int:
    """The port that stands for the tutorial's 7000: PYREDIS_TEST_TUTORIAL_PORT, or else a free one."""
    if port := os.environ.get("PYREDIS_TEST_TUTORIAL_PORT"):
        return int(port)
    reservation = reserve_free_ports(Shape(7, 0, 0, 0), at_random=True)
    stack.callback(reservation.close)
    return min(reservation.ports)


@pytest.mark.parametrize("part", PARTS, ids=["replication", "sentinels", "cluster"])
def test_the_commands_work(part: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYREDIS_CLUSTER_HOME", str(tmp_path / "home"))
    with contextlib.ExitStack() as stack:
        first = first_port(stack)
        part = re.sub(r"\b700(\d)\b", lambda match: str(first + int(match[1])), part)
        for step in re.split(r"^\$ ", part, flags=re.MULTILINE)[1:]:
            line, _, shown = step.partition("\n")
            if not re.match("pyredis-cluster (up|--port)", line):
                type_in(line, shown, tmp_path)
                continue
            is_up = " up " in line
            words = shlex.split(line)[1:] + ["--port", str(first)] * is_up
            process = stack.enter_context(started(our_program(), *words, directory=tmp_path))
            process.wait_for("Ctrl-C ends it." if is_up else "Ready to accept connections")
            assert fits(process.text(), shown)
            stack.callback(lambda process=process: assert_no_traceback(process.text()))


def assert_no_traceback(text: str) -> None:
    assert "Traceback" not in text
