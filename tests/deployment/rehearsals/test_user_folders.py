"""Whatever a rehearsal does in a user's folder, the saved keys can be recovered with `restore`.

`PYREDIS_TEST_REHEARSALS=100` runs that many sequences under `up --dir`, and as many with `dir` in Python.
"""

import contextlib
import os
import random
import re
from pathlib import Path

import pytest

from pyredis_cluster import Server, StartError
from pyredis_cluster.cli.commands import run_subcommand
from tests.deployment.drivers import RefusedError, ask, version_arguments
from tests.support.detached import DetachedUp
from tests.support.program import wait_until
from tests.support.seed import SEED
from tests.support.wire import ConnectionClosedError

pytestmark = pytest.mark.level(2)

COUNT = int(os.environ.get("PYREDIS_TEST_REHEARSALS", "2"))
SAVED = {f"saved:{number}".encode(): str(number).encode() for number in range(20)}
SHAPES = [
    "--standalone --replicas 1",
    "--primaries 2 --replicas 0",
    "--sentinels 1 --quorum 1 --replicas 1 --down-after-ms 200",
    "--standalone --replicas 1 --endpoint --down-after-ms 200",
    "--primaries 1 --replicas 1",
    "--standalone",
]
VERSIONS = ["6.2", "7.0", "7.2", "7.4", "8.6", "valkey-8.1", "valkey-9.1"]
SETTINGS = [("appendonly", "yes"), ("appendonly", "no"), ("save", ""), ("save", "3600 1"), ("hz", "20")]
HARMFUL_SETTINGS = [("maxmemory", "1"), ("maxmemory-policy", "allkeys-random")]
WRITES = ["SET other 1", "BGSAVE", "BGREWRITEAOF", "SAVE"]
HARMFUL_WRITES = ["FLUSHALL", "SET saved:1 changed", "DEL saved:2", "HSETEX h EX 999 FIELDS 1 f 1"]
NODE_ERRORS = (RefusedError, OSError, ConnectionClosedError)
"""A node may be down, or refuse a request."""
COPY_IN_MESSAGE = re.compile(r"(?:first change is in|safety copy in) (.+?)[.;] [Tt]o go back")


class Rehearsal:
    """Draws the steps. Those that harm the saved keys by themselves come only after a changed start."""

    def __init__(self, seed):
        self.random = random.Random(f"{SEED} {seed}")
        self.steps = []
        self.has_changed = False
        self.messages = ""
        self.ports = []

    def play(self):
        harmless = self.random.choices([self.configure, self.write], k=self.random.randrange(3))
        others = self.random.choices([self.change, self.change, self.configure, self.write, self.write], k=6)
        for step in [*harmless, self.change, *others]:
            step()

    def send(self, port, *words):
        """Return the reply or the error."""
        self.steps.append((port, *words))
        try:
            return str(ask(port, *words))
        except NODE_ERRORS as error:
            return str(error)

    def draw_setting(self):
        return self.random.choice(SETTINGS + HARMFUL_SETTINGS if self.has_changed else SETTINGS)

    def configure(self):
        port = self.random.choice(self.ports)
        self.send(port, "CONFIG", "SET", *self.draw_setting())
        if self.random.random() < 0.5:
            self.send(port, "CONFIG", "REWRITE")

    def write(self):
        command = self.random.choice(WRITES + HARMFUL_WRITES if self.has_changed else WRITES)
        for port in self.ports:
            self.send(port, *command.split())

    def change(self):
        port = self.random.choice(self.ports)
        version = self.random.choice(VERSIONS)
        setting = self.random.choice(SETTINGS + HARMFUL_SETTINGS)
        if self.random.random() < 0.5:
            self.change_without_fault(port, version, setting)
            return
        ((name, number),) = version_arguments(version).items()
        options = self.random.choice([(name.replace("_", "-"), number), ("CONFIG", *setting)])
        action = self.random.choice(["RESTART", "REBOOT"])
        other = self.ports[self.ports.index(port) - 1]
        reply = self.send(other, "FAULT", "NODE", port, action, *options)
        self.has_changed |= "OK" in reply or "cannot be started" in reply
        if "connection closed" in reply:  # The node has restarted itself. Its start may fail.
            self.has_changed = True
            with contextlib.suppress(AssertionError):
                wait_until(lambda: is_serving(port), limit_s=3)

    def find_copy(self):
        """Return the first copy that the user was told of, or None."""
        match = COPY_IN_MESSAGE.search(self.messages)
        return match and Path(match[1])


class RehearsalOfUp(Rehearsal):
    def __init__(self, seed, project):
        super().__init__(seed)
        hosting = ["--processes"] if seed % 5 == 1 else []
        self.nodes = DetachedUp(project, "--enable-fault-command", "yes", *hosting)
        aof = self.random.choice(["yes", "no"])
        shape = SHAPES[seed % len(SHAPES)]
        self.nodes.up("--port", "auto", "--appendonly", aof, *shape.split())
        self.ports = self.nodes.ports[:-1] if "--sentinels" in shape else self.nodes.ports

    def change_without_fault(self, port, version, setting):
        ((name, number),) = version_arguments(version).items()
        self.steps.append(("node restart", port, version))
        code, text = self.nodes.attempt("node", "restart", port, f"--{name.replace('_', '-')}", number)
        self.has_changed |= code == 0 or "cannot be started" in text
        self.messages += text

    def stop(self):
        if self.nodes.attempt("down")[0]:  # A node cannot save.
            self.nodes.attempt("down")


class RehearsalInPython(Rehearsal):
    def __init__(self, seed, server):
        super().__init__(seed)
        self.server = server
        self.ports = [server.port]

    def change_without_fault(self, port, version, setting):
        arguments = self.random.choice([version_arguments(version), {"config": dict([setting])}])
        self.steps.append(("restart", arguments))
        with contextlib.suppress(ValueError):
            with contextlib.suppress(StartError):
                self.server.restart(**arguments)
            self.has_changed = True


def is_serving(port):
    with contextlib.suppress(*NODE_ERRORS):
        return ask(port, "PING") == b"PONG"
    return False


def save_keys(ports):
    for port in ports:
        for key, value in SAVED.items():
            with contextlib.suppress(RefusedError):  # Another node has the key.
                ask(port, "SET", key, value)
    for port in ports:
        ask(port, "SAVE")


def read_saved_keys(ports):
    found = {}
    for port in ports:
        if ask(port, "ROLE")[0] == b"master":
            found |= {key: ask(port, "GET", key) for key in ask(port, "KEYS", "saved:*")}
    return found


def go_back(copy, folder):
    assert run_subcommand(["restore", "--dir", str(folder), copy.name]) == 0


@pytest.mark.parametrize("seed", range(COUNT))
def test_saved_keys_of_up_can_be_recovered_after_a_rehearsal(seed, tmp_path):
    rehearsal = RehearsalOfUp(seed, tmp_path)
    nodes = rehearsal.nodes
    try:
        save_keys(rehearsal.ports)
        rehearsal.play()
        rehearsal.messages += nodes.run("logs")
        rehearsal.stop()
        if seed % 3 == 2 and nodes.attempt("up", "--detach", "--dir", "data")[0] in (0, 3):
            rehearsal.play()
            rehearsal.messages += nodes.run("logs")
            rehearsal.stop()
        if copy := rehearsal.find_copy():
            go_back(copy, nodes.directory)
        nodes.up()
        assert read_saved_keys(rehearsal.ports) == SAVED, rehearsal.steps
        assert copy or not rehearsal.has_changed, "no safety copy was named"
    finally:
        rehearsal.stop()


@pytest.mark.parametrize("seed", range(max(COUNT, 10)))
def test_saved_keys_of_a_server_can_be_recovered_after_a_rehearsal(seed, tmp_path):
    save_points = "3600 1" if seed % 4 < 2 else ""
    config = {"dir": str(tmp_path), "appendonly": seed % 2 == 1, "save": save_points}
    with Server(config=config) as server:
        save_keys([server.port])
    copy = None
    has_changed = False
    for run in range(2):
        # After a rehearsal, the server may be unable to read its files.
        with (
            contextlib.suppress(StartError),
            Server(config=config | {"enable-fault-command": True}) as server,
        ):
            rehearsal = RehearsalInPython(2 * seed + run, server)
            rehearsal.has_changed = has_changed
            rehearsal.play()
            rehearsal.messages = server.story
            copy = copy or rehearsal.find_copy()
            has_changed = rehearsal.has_changed
    if copy:
        go_back(copy, tmp_path)
    with Server(config=config) as server:
        assert read_saved_keys([server.port]) == SAVED, rehearsal.steps
    assert copy or not has_changed, "no safety copy was named"
