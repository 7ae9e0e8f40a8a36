"""One life of a directory: a start, a save, a reshard and a stop; then the start that checks the keys."""

import contextlib
import shutil
from pathlib import Path
from typing import NamedTuple

from pyredis_cluster.protocol.slots import key_slot
from tests.durability.file_operations import FileOperations
from tests.durability.forked_up import ForkedUp, poll
from tests.support.wire import ConnectionClosedError, RawClient

_CLUSTER = ("--primaries", "2", "--replicas", "1")
_REPLICATED = ("--standalone", "--replicas", "1")
SHAPES = {
    "standalone": ("--standalone",),
    "replicated": _REPLICATED,
    "endpoint": (*_REPLICATED, "--endpoint", "keep"),
    "sentinels": ("--sentinels", "1", "--replicas", "1"),
    "cluster": _CLUSTER,
    "atomic": ("--primaries", "2", "--replicas", "0", "--valkey-version", "9.0"),
    "processes": ("--primaries", "2", "--replicas", "0", "--processes"),
}
PERSISTENCE = {
    "rdb": ("no", "no"),
    "aof": ("yes", "yes"),
    "aof-off": ("yes", "no"),
    "aof-on-again": ("yes", "no", "yes"),
}
"""The value of `appendonly` in each start. The last start gets the fault."""

_MOVED_TAG = "b"
_TAGS = ("a", _MOVED_TAG, "c", "d")
"""In a cluster of two shards, the first has `b` and `c`."""
_LIMIT_S = 90
_LIMIT_AFTER_FAULT_S = 5


class Setup(NamedTuple):
    shape: str
    persistence: str

    def __str__(self):
        return f"{self.shape}/{self.persistence}"


class RefusedError(Exception):
    """A node has replied with an error, or has not done its work in time."""


_FAILURES = (RefusedError, ConnectionClosedError, OSError)


def ask(port, *words):
    """Return the value of a reply, after redirections. Raises one of `_FAILURES`."""
    is_asking = False
    for _ in range(5):
        with RawClient(port, timeout_s=_LIMIT_S) as client:
            if is_asking:
                client.ask("ASKING")
            reply = client.ask(*words)
        if reply.kind != "-":
            return reply.value
        if not reply.value.startswith((b"MOVED", b"ASK")):
            break
        port, is_asking = int(reply.value.rpartition(b":")[2]), reply.value.startswith(b"ASK")
    raise RefusedError(reply.value.decode())


class Scenario:
    """Lives of one setup on the ports from `port`, with their files in `folder`."""

    def __init__(self, setup, port, folder: Path):
        self._setup = setup
        self._port = port
        self._folder = folder
        self._data = folder / "data"
        *earlier, self._appendonly = PERSISTENCE[setup.persistence]
        self._earlier_keys = []
        for number, appendonly in enumerate(earlier):
            with self._up(appendonly) as up:
                primaries = up.wait_for_primaries(_LIMIT_S)
                assert primaries, up.text()
                self._earlier_keys += _write(primaries, f"start-{number}")
                assert up.stop(_LIMIT_S), up.text()
        self._data.rename(folder / "prepared")

    def _up(self, appendonly, operations=None):
        arguments = [*SHAPES[self._setup.shape], "--port", str(self._port), "--dir", str(self._data)]
        return ForkedUp([*arguments, "--appendonly", appendonly], self._folder / "output", operations)

    def run(self, fault, number):
        """Run one life with a fault. Returns its `FileOperations`, and what is wrong afterwards."""
        shutil.rmtree(self._data, ignore_errors=True)
        shutil.copytree(self._folder / "prepared", self._data)
        operations = FileOperations(str(self._data), fault, number)
        saved = list(self._earlier_keys)
        with self._up(self._appendonly, operations) as up:
            is_complete = self._live(up, operations, saved)
            if not (is_complete or operations.description):
                return operations, f"the scenario fails without a fault: {up.text()}"
        return operations, self._check(saved)

    def _live(self, up, operations, saved):
        """Go through the steps until one fails, then stop. Adds the keys that were reported as saved."""
        poll(lambda: up.wait_for_primaries(0) or up.exit_code is not None or operations.description, _LIMIT_S)
        primaries = up.wait_for_primaries(_LIMIT_AFTER_FAULT_S)
        unsaved = []
        with contextlib.suppress(*_FAILURES):
            if primaries:
                saved += self._write_and_save(primaries)
                if len(primaries) > 1:
                    self._reshard(*primaries, operations)
                self._save_in_background(primaries[0]["port"])
                unsaved = _write(primaries, "last")
        if not up.stop(_LIMIT_S):
            return False
        saved += unsaved
        return bool(unsaved)

    def _write_and_save(self, primaries):
        keys = _write(primaries, "saved")
        for node in primaries:
            if self._appendonly == "yes":
                _wait_for_aof(node["port"], keys)
            else:
                ask(node["port"], "SAVE")
        return keys

    def _save_in_background(self, port):
        ask(port, "BGREWRITEAOF" if self._appendonly == "yes" else "BGSAVE")
        poll(lambda: b"_in_progress:1" not in ask(port, "INFO", "persistence"), _LIMIT_S)

    def _reshard(self, source, target, operations):
        slot = key_slot(_MOVED_TAG.encode())
        if self._setup.shape == "atomic":
            ask(source["port"], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target["id"])

            def has_moved():
                return ask(source["port"], "CLUSTER", "COUNTKEYSINSLOT", slot) == b"0"

            poll(lambda: has_moved() or operations.description, _LIMIT_S)
            if not poll(has_moved, _LIMIT_AFTER_FAULT_S):
                raise RefusedError("the slot has not moved")
            return
        ask(target["port"], "CLUSTER", "SETSLOT", slot, "IMPORTING", source["id"])
        ask(source["port"], "CLUSTER", "SETSLOT", slot, "MIGRATING", target["id"])
        keys = [each.value for each in ask(source["port"], "CLUSTER", "GETKEYSINSLOT", slot, 100)]
        assert keys
        ask(source["port"], "MIGRATE", "127.0.0.1", target["port"], "", 0, 1000 * _LIMIT_S, "KEYS", *keys)
        for node in (target, source):
            ask(node["port"], "CLUSTER", "SETSLOT", slot, "NODE", target["id"])

    def _check(self, saved):
        with self._up(self._appendonly) as up:
            primaries = up.wait_for_primaries(_LIMIT_S)
            if not primaries:
                return f"the next start fails: {up.text()}"
            try:
                lost = [key for key in saved if ask(primaries[0]["port"], "GET", key) != key.encode()]
            except _FAILURES as error:
                return f"the next start does not serve all keys: {error}"
        return f"{len(lost)} of {len(saved)} saved keys are lost, such as {lost[0]}" if lost else ""


def _write(primaries, name):
    """Write a key for each hash tag, with its name as its value. Returns the keys."""
    keys = [f"{{{tag}}}{name}" for tag in _TAGS]
    for key in keys:
        ask(primaries[0]["port"], "SET", key, key)
    return keys


def _wait_for_aof(port, keys):
    """Wait until a primary has synced these keys. WAITAOF only counts the writes of its own connection."""
    with RawClient(port, timeout_s=_LIMIT_S) as client:
        replies = client.pipeline([("SET", key, key) for key in keys])
        counts = client.ask("WAITAOF", 1, 0, 1000 * _LIMIT_AFTER_FAULT_S).items
    if b"+OK\r\n" not in replies or not counts or counts[0].value != b"1":
        raise RefusedError("the AOF was not synced")
