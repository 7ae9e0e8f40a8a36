"""Starts that change several files. Only the start gets the fault; then the next start is checked."""

import contextlib
import json
import shutil
from pathlib import Path

from tests.durability.file_operations import FileOperations
from tests.durability.forked_up import ForkedProgram, ForkedUp, poll
from tests.durability.scenario import FAILURES, LIMIT_AFTER_FAULT_S, LIMIT_S, ask
from tests.released.leftovers import RELEASE
from tests.released.samples import HERE, copy_for

START = "start"
_CLUSTER = ("--primaries", "2", "--replicas", "0")
_KEYS = ("{a}kept", "{b}kept")
"""In a cluster of two shards, each has one."""


class Start:
    """A start on the ports from `port`, with its files in `folder`. Failed checks raise AssertionError."""

    options = ()

    def __init__(self, port, folder: Path):
        self.port = port
        self.folder = folder
        self.data = folder / "data"
        self.data.mkdir()
        self.prepare()
        self.data.rename(folder / "prepared")

    def prepare(self):
        """Fill the directory for the start."""

    def check(self, was_ready):
        """Check the directory after the start was killed, which may have reported ready nodes before."""
        raise NotImplementedError

    def run(self, fault, number):
        """Run the start with a fault. Returns its `FileOperations`, and what is wrong afterwards."""
        shutil.rmtree(self.data, ignore_errors=True)
        shutil.copytree(self.folder / "prepared", self.data)
        operations = FileOperations(str(self.data), fault, number)
        with self._fork(self.options, operations) as up:
            poll(
                lambda: up.wait_for_primaries(0) or up.exit_code is not None or operations.description,
                LIMIT_S,
            )
            was_ready = bool(up.wait_for_primaries(LIMIT_AFTER_FAULT_S))
            if not (was_ready or operations.description):
                return operations, f"the start fails without a fault: {up.text()}"
        try:
            self.check(was_ready)
        except (AssertionError, *FAILURES) as error:
            return operations, repr(error)
        return operations, ""

    def _fork(self, options, operations=None):
        arguments = ["--port", str(self.port), "--dir", str(self.data), *options]
        return ForkedUp(arguments, self.folder / "output", operations)

    @contextlib.contextmanager
    def up(self, *options):
        """Run `up` without a fault. It is killed after the with-block."""
        with self._fork(options) as up:
            assert up.wait_for_primaries(LIMIT_S), f"the next start fails: {up.text()}"
            yield up

    def write_keys(self):
        for key in _KEYS:
            ask(self.port, "SET", key, 1)

    def read_keys(self):
        return [ask(self.port, "GET", key) for key in _KEYS]

    def check_keys(self):
        values = self.read_keys()
        assert values == [b"1", b"1"], f"the keys are {values}"

    def restore(self, *words):
        """Run `restore`, and return its output."""
        with ForkedProgram(["restore", "--dir", str(self.data), *words], self.folder / "output") as program:
            assert program.wait(LIMIT_S) == 0, program.text()
            return program.text()

    def go_back(self, reason):
        """Restore the only copy with this reason."""
        rows = [row for row in self.restore().splitlines() if reason in row]
        assert len(rows) == 1, f"the copies with the reason {reason!r} are {rows}"
        self.restore(rows[0].split()[0])


class FirstStart(Start):
    """The first start of a cluster. The next one must form a whole cluster."""

    options = _CLUSTER

    def check(self, was_ready):
        with self.up(*self.options):
            self.write_keys()
            for port in (self.port, self.port + 1):
                info = ask(port, "CLUSTER", "INFO")
                assert b"cluster_known_nodes:2\r" in info, info


class Load(Start):
    """A first start with --load. The next one has all keys or none, and a repetition loads each key once."""

    def prepare(self):
        seed = self.folder / "seed.redis"
        seed.write_text("".join(f"INCR {key}\n" for key in _KEYS))
        self.options = (*_CLUSTER, "--load", str(seed))

    def check(self, was_ready):
        interrupted = shutil.copytree(self.data, self.folder / "interrupted")
        try:
            with self.up(*_CLUSTER):
                if was_ready or any(self.read_keys()):
                    self.check_keys()
        finally:
            shutil.rmtree(self.data)
            interrupted.rename(self.data)
        with self.up(*self.options):
            self.check_keys()


class MasterName(Start):
    """Sentinels get another name for their primary. They keep their state under the remembered name."""

    options = ("--master-name", "orders")

    def prepare(self):
        with self.up("--sentinels", "2", "--replicas", "1") as up:
            self.write_keys()
            for port in (self.port + 2, self.port + 3):
                ask(port, "SENTINEL", "SET", "mymaster", "parallel-syncs", 7)
            assert up.stop(LIMIT_S), up.text()

    def check(self, was_ready):
        with self.up():
            self.check_keys()
            name = json.loads((self.data / "cluster.json").read_text())["monitoring"]["master_name"]
            assert name == "orders" or not was_ready, "the new name is forgotten"
            for port in (self.port + 2, self.port + 3):
                masters = [
                    [each.value for each in master.items] for master in ask(port, "SENTINEL", "MASTERS")
                ]
                found = [(words[1], words[words.index(b"parallel-syncs") + 1]) for words in masters]
                assert found == [(name.encode(), b"7")], f"a sentinel of {name} has {found}"


class Version(Start):
    """A start with a later version. Once that is remembered, a copy leads back to the earlier one."""

    options = ("--redis-version", "8.6")

    def prepare(self):
        with self.up("--standalone", "--replicas", "1", "--appendonly", "yes") as up:
            self.write_keys()
            assert up.stop(LIMIT_S), up.text()

    def check(self, was_ready):
        with self.up():
            self.check_keys()
            is_changed = b"redis_version:8.6" in ask(self.port, "INFO", "server")
        assert is_changed or not was_ready, "the new version is forgotten"
        if is_changed:
            self.go_back("before the first start as Redis 8.6")
            with self.up():
                self.check_keys()
                assert b"redis_version:7.2" in ask(self.port, "INFO", "server"), "the version is not restored"


class Migration(Start):
    """The first start in a directory of release 0.12, which has set the data of a replica aside."""

    def prepare(self):
        copy_for(self.port, HERE / RELEASE / "replaced-aof", self.data)

    def check(self, was_ready):
        with self.up():
            assert ask(self.port, "GET", "{b}kept") == b"1", "the saved key is lost"
        self.go_back(f"the data of node {self.port + 1}, from")
        with self.up():
            assert ask(self.port, "GET", "{b}aside") == b"2", "the key that was set aside is lost"


STARTS = {
    "first": FirstStart,
    "load": Load,
    "master-name": MasterName,
    "version": Version,
    "migration": Migration,
}
