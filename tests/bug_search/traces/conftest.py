"""Searches a copy of `project/` for races, beside a second Redis and a SQL database."""

import contextlib
import glob
import gzip
import importlib.util
import json
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from pyredis_cluster import Server
from tests.support.ports import free_port
from tests.support.servers import skip_without


class Project:
    def __init__(self, home, broker):
        self.home = home
        self._broker = broker
        self.environment = {
            **os.environ,
            "BROKER_PORT": str(broker.port),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        }

    def test(self, *arguments):
        options = ("-q", "-ppyredis_cluster.testing.plugin", "-oredis_server_env=REDIS_URL")
        command = [sys.executable, "-m", "pytest", *options, *arguments]
        done = subprocess.run(
            command, cwd=self.home, env=self.environment, capture_output=True, text=True, timeout=240
        )
        print(done.stdout, done.stderr)
        assert re.match(r"\.+\s", done.stdout)  # All tests have passed.
        return done.stdout

    def search(self, *arguments):
        """Search some tests. Returns whether it has a race, and why pairs were left out."""
        kinds = "--redis-fault-kinds=concurrent_call"
        self.output = self.test("--redis-find-bugs-json=bugs.json", kinds, *arguments)
        report = json.loads((self.home / "bugs.json").read_text())
        assert (report["errors"], report["unrepeatable"], bool(report["points"])) == ([], [], True)
        reasons = {each["reason"] for each in report["unchecked"]}
        assert reasons.issuperset(report["not_reached"])
        return bool(report["findings"]), "; ".join(report["not_reached"])

    def traces(self):
        with contextlib.closing(sqlite3.connect(self.home / "orders.db")) as database:
            rows = database.execute("SELECT * FROM orders").fetchall()
        return [
            *rows,
            *(self.home / "receipts").iterdir(),
            *(self.home / "ledger.txt").read_text().split(),
            *gzip.decompress((self.home / "archive.gz").read_bytes()).split(),
            *self._broker.run("LRANGE", "jobs", 0, -1),
        ]


@pytest.fixture
def project(tmp_path):
    home = shutil.copytree(Path(__file__).with_name("project"), tmp_path / "project")
    (home / "receipts").mkdir()
    with Server() as broker:
        yield Project(home, broker)


@pytest.fixture(scope="session")
def postgresql():
    """The port of a new PostgreSQL server."""
    folders = sorted(glob.glob("/usr/lib/postgresql/*/bin/initdb"))
    if not folders or importlib.util.find_spec("psycopg2") is None:
        skip_without("PostgreSQL and psycopg2")
    user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root.
    port = free_port()
    with tempfile.TemporaryDirectory() as home:

        def run(program, *arguments):
            command = [Path(folders[-1]).with_name(program), "-D", "data", *arguments]
            subprocess.run(command, cwd=home, user=user, check=True, stdout=subprocess.DEVNULL, timeout=120)

        if user is not None:
            shutil.chown(home, user)
        run("initdb", "--auth=trust", "--username=shop", "--no-sync", "--encoding=UTF8")
        run("pg_ctl", "start", "-l", "log", "-o", f"-F -h 127.0.0.1 -p {port} -k {home}")
        try:
            yield port
        finally:
            run("pg_ctl", "stop", "--mode=immediate")
