"""The manual's commands that start single nodes and form a cluster of them work as they are printed."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.ports import free_ports, release_port
from tests.support.program import connect, wait_until

PAGE = Path(__file__).parents[2] / "docs/tasks/running-a-cluster.md"

pytestmark = [pytest.mark.level(2), pytest.mark.skipif(os.name != "posix", reason="needs a shell")]


def has_ended(group: int) -> bool:
    """Whether all processes of a process group have ended."""
    try:
        os.killpg(group, 0)
    except ProcessLookupError:
        return True
    return False


def test_three_nodes_become_a_cluster(tmp_path: Path) -> None:
    blocks = re.findall(r"```sh\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    (start,) = [block for block in blocks if "--cluster-enabled --dir" in block]
    (join,) = [block for block in blocks if "pyredis-cli --cluster create" in block]
    ports = free_ports(3, with_bus=True)
    for number, port in enumerate(ports):
        start, join = (text.replace(f"700{number}", str(port)) for text in (start, join))
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    shell = ["bash", "-c", f"{start}\nwait"]
    nodes = subprocess.Popen(shell, cwd=tmp_path, env={**os.environ, "PATH": path}, start_new_session=True)
    try:
        for port in ports:
            connect(port).close()
        output = subprocess.run(
            ["bash", "-c", join], env={**os.environ, "PATH": path}, capture_output=True, text=True, timeout=60
        )
        assert "[OK] All 16384 slots covered." in output.stdout
    finally:
        os.killpg(nodes.pid, signal.SIGTERM)
        nodes.wait()
        wait_until(lambda: has_ended(nodes.pid))
        for port in ports:
            release_port(port)
