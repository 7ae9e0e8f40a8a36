"""A user's project folder, in which tests run `up --detach` and the commands that manage it."""

import contextlib
import json
import os
import signal
import socket
import subprocess

from pyredis_cluster.cli.up.background.selection import list_detached_clusters
from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE
from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from tests.support.program import LIMIT_S
from tests.support.servers import our_program

KILL = getattr(signal, "SIGKILL", signal.SIGTERM)


class Project:
    """A folder, and seven reserved ports from `port` on."""

    def __init__(self, folder, port):
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.port = port

    def run(self, line, code=0):
        """Run `pyredis-cluster` with the words of `line`, and check its exit code, unless that is None."""
        argv = [*our_program().argv, *line.split()]
        done = subprocess.run(argv, cwd=self.folder, capture_output=True, text=True, timeout=6 * LIMIT_S)
        assert code in (None, done.returncode), done.stdout + done.stderr
        assert "Traceback" not in done.stdout + done.stderr
        return done

    def json(self, line, code=0):
        """Run a command with `--json`, and parse its output."""
        return json.loads(self.run(f"{line} --json", code).stdout)


@contextlib.contextmanager
def new_project(tmp_path, monkeypatch):
    """Yield a project of a user without other deployments. Kill those that are left at the end."""
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path / "home"))
    with contextlib.closing(reserve_free_ports(Shape(7, 0, 0, 0), at_random=True)) as reservation:
        try:
            yield Project(tmp_path / "project", min(reservation.ports))
        finally:
            for cluster in list_detached_clusters():
                os.kill(cluster.pid, KILL)


def listens(port):
    """Return whether a port of this host accepts connections."""
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0
