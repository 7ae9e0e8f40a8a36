"""The commands of the page on Docker Compose work as they are printed, on free ports."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from tests.support.wire import RawClient

PAGE = (Path(__file__).parents[2] / "docs/tasks/coming-from-docker-compose.md").read_text("utf-8")
SET_UPS = re.findall(r"\| `pyredis-cluster (up .*?)` \|", PAGE)
OPTIONS = re.findall(r"`(--.*?)`", PAGE.partition("## Variables")[2].partition("\n## ")[0])
OF_SENTINELS = ("--master-name", "--quorum", "--sentinel-password", "--down-after-ms")


@pytest.fixture
def shell(tmp_path):
    """Runs a command line in a project that has a redis.conf. Stops the deployments that it has started."""
    (tmp_path / "redis.conf").write_text('port 6379\ndir /data\nrename-command FLUSHALL ""\n')
    path = os.pathsep.join((str(Path(sys.executable).parent), os.environ["PATH"]))
    variables = os.environ | {"PATH": path, "PYREDIS_CLUSTER_HOME": str(tmp_path / "home")}

    def run(line):
        program, *arguments = shlex.split(line)
        done = subprocess.run(
            [shutil.which(program, path=path), *arguments],
            cwd=tmp_path,
            env=variables,
            capture_output=True,
            text=True,
            timeout=120,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    yield run
    for name in ("server", "sentinel", "cluster", "valkey"):
        run(f"pyredis-cluster down --name {name}")


def free_row():
    """The first of six free ports, whose bus ports are free, too."""
    with contextlib.closing(reserve_free_ports(Shape(6, 0, 0, 0), at_random=True)) as reservation:
        return min(reservation.ports)


def with_free_ports(text):
    """Replace each first port in a text. Returns the new text, and the new ports by the old ones."""
    ports = {port: free_row() for port in re.findall(r"-port (\d+)", text)}
    return re.sub(r"(?<=-port )\d+", lambda port: str(ports[port[0]]), text), ports


def answers(port):
    try:
        with RawClient(port) as client:
            return client.call("PING").startswith((b"+PONG", b"-NOAUTH"))
    except OSError:
        return False


def test_the_page_has_its_tables():
    assert (len(SET_UPS), len(OPTIONS)) == (12, 13)


@pytest.mark.parametrize("command", SET_UPS)
def test_a_set_up_is_healthy_on_its_ports(shell, command):
    command, ports = with_free_ports(command)
    shell(f"pyredis-cluster {command} -d --name server")
    assert all(map(answers, ports.values()))
    shell("pyredis-cluster status server")


@pytest.mark.parametrize(
    ("shape", "left_out"),
    [("", OF_SENTINELS), ("--sentinels 3", ("--primaries",))],
    ids=["cluster", "sentinels"],
)
def test_the_options_for_the_variables_work_together(shell, shape, left_out):
    shell("pyredis-cluster up -d --name server --standalone --port auto --dir old")
    shell("pyredis-cluster down --name server")
    options = " ".join(option for option in OPTIONS if not option.startswith(left_out))
    options = options.replace("dump.rdb", "old")
    shell(f"pyredis-cluster up -d --name server --port auto {shape} {options}")
    shell("pyredis-cluster status server")


@pytest.mark.skipif(shutil.which("make") is None, reason="needs make")
def test_the_makefile_starts_and_stops_four_deployments(shell, tmp_path):
    makefile, ports = with_free_ports(re.search(r"```make\n(.*?)```", PAGE, re.DOTALL)[1])
    del ports["37001"]  # a bus port
    (tmp_path / "Makefile").write_text(makefile)
    shell("make redis")
    assert all(map(answers, ports.values()))
    shell("make redis-down")
    assert not any(map(answers, ports.values()))


def test_the_steps_for_ci_start_two_deployments(shell):
    steps, ports = with_free_ports("\n".join(re.findall(r"- run: (pyredis-cluster .*)", PAGE)))
    for step in steps.splitlines():
        shell(step)
    assert all(map(answers, ports.values()))
