"""One life of a directory: a start, a save, a reshard and a stop; then `--load` and a restart are checked."""

import contextlib
import copy
import shutil
from pathlib import Path
from typing import NamedTuple

from pyredis_cluster.protocol.slots import key_slot
from tests.durability.expectations import Expectations
from tests.durability.file_operations import FileOperations
from tests.durability.forked_up import ForkedProgram, ForkedUp, poll
from tests.support.wire import ConnectionClosedError, RawClient

_CLUSTER = ("--primaries", "2", "--replicas", "1")
_REPLICATED = ("--standalone", "--replicas", "1")
_VALKEY = ("--valkey-version", "9.0")
SHAPES = {
    "standalone": ("--standalone",),
    "replicated": _REPLICATED,
    "endpoint": (*_REPLICATED, "--endpoint", "keep"),
    "sentinels": ("--sentinels", "1", "--replicas", "1"),
    "cluster": _CLUSTER,
    "atomic": ("--primaries", "2", "--replicas", "0", *_VALKEY),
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
_STEPS = ("start-1", "saved", "unsaved", "moved", "last")
"""Each step adds a key, changes one and deletes one. The first start writes the keys to delete."""
LIMIT_S = 90
LIMIT_AFTER_FAULT_S = 5


class Setup(NamedTuple):
    shape: str
    persistence: str

    def __str__(self):
        return f"{self.shape}/{self.persistence}"


class RefusedError(Exception):
    """A node has replied with an error, or has not done its work in time."""


FAILURES = (RefusedError, ConnectionClosedError, OSError)


def ask(port, *words):
    """Return the value of a reply, after redirections. Raises one of `FAILURES`."""
    is_asking = False
    for _ in range(5):
        with RawClient(port, timeout_s=LIMIT_S) as client:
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
        self._prepared = Expectations()
        for number, appendonly in enumerate(earlier):
            with self._up(appendonly) as up:
                primaries = up.wait_for_primaries(LIMIT_S)
                assert primaries, up.text()
                writes = _write(primaries, f"start-{number}", self._prepared)
                assert up.stop(LIMIT_S), up.text()
                self._prepared.mark_saved(writes)
        self._data.rename(folder / "prepared")

    def _up(self, appendonly, operations=None):
        arguments = [*SHAPES[self._setup.shape], "--port", str(self._port), "--dir", str(self._data)]
        return ForkedUp([*arguments, "--appendonly", appendonly], self._folder / "output", operations)

    def run(self, fault, number):
        """Run one life with a fault. Returns its `FileOperations`, and what is wrong afterwards."""
        shutil.rmtree(self._data, ignore_errors=True)
        shutil.copytree(self._folder / "prepared", self._data)
        operations = FileOperations(str(self._data), fault, number)
        expected = copy.deepcopy(self._prepared)
        with self._up(self._appendonly, operations) as up:
            is_complete = self._live(up, operations, expected)
            if not (is_complete or operations.description):
                return operations, f"the scenario fails without a fault: {up.text()}"
        return operations, self._check(expected)

    def _live(self, up, operations, expected):
        """Go through the steps until one fails, then stop. Notes all writes in `expected`."""
        poll(lambda: up.wait_for_primaries(0) or up.exit_code is not None or operations.description, LIMIT_S)
        primaries = up.wait_for_primaries(LIMIT_AFTER_FAULT_S)
        last = {}
        with contextlib.suppress(*FAILURES):
            if primaries:
                self._save(primaries, _write(primaries, "saved", expected), expected)
                if len(primaries) > 1:
                    _write(primaries, "unsaved", expected, [_MOVED_TAG])
                    self._reshard(*primaries, operations, expected)
                self._save_in_background(primaries[0]["port"])
                last = _write(primaries, "last", expected)
        if not up.stop(LIMIT_S):
            return False
        expected.mark_saved(last)
        return bool(last)

    def _save(self, nodes, writes, expected):
        for node in nodes:
            if self._appendonly == "yes":
                _wait_for_aof(node["port"], expected)
            else:
                ask(node["port"], "SAVE")
        expected.mark_saved(writes)

    def _save_in_background(self, port):
        ask(port, "BGREWRITEAOF" if self._appendonly == "yes" else "BGSAVE")
        poll(lambda: b"_in_progress:1" not in ask(port, "INFO", "persistence"), LIMIT_S)

    def _reshard(self, source, target, operations, expected):
        slot = key_slot(_MOVED_TAG.encode())
        if self._setup.shape == "atomic":
            ask(source["port"], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target["id"])

            def has_moved():
                return ask(source["port"], "CLUSTER", "COUNTKEYSINSLOT", slot) == b"0"

            poll(lambda: has_moved() or operations.description, LIMIT_S)
            if not poll(has_moved, LIMIT_AFTER_FAULT_S):
                raise RefusedError("the slot has not moved")
            self._change_moved_keys(source, target, expected)
            return
        ask(target["port"], "CLUSTER", "SETSLOT", slot, "IMPORTING", source["id"])
        ask(source["port"], "CLUSTER", "SETSLOT", slot, "MIGRATING", target["id"])
        _migrate(source, target, _make_writes(_MOVED_TAG, "moved"))
        self._change_moved_keys(source, target, expected)
        keys = [each.value for each in ask(source["port"], "CLUSTER", "GETKEYSINSLOT", slot, 100)]
        assert keys
        _migrate(source, target, keys)
        for node in (target, source):
            ask(node["port"], "CLUSTER", "SETSLOT", slot, "NODE", target["id"])

    def _change_moved_keys(self, source, target, expected):
        """Only the target saves these writes, so the source's files keep older values."""
        writes = _make_writes(_MOVED_TAG, "moved")
        expected.allow(writes)
        for request in _make_requests(writes):
            ask(source["port"], *request)
        self._save([target], writes, expected)

    def _check(self, expected):
        arguments = ["--standalone", "--port", str(self._port), "--load", str(self._data)]
        if self._setup.shape == "atomic":
            arguments += _VALKEY
        with ForkedUp(arguments, self._folder / "output") as up:
            if not up.wait_for_primaries(LIMIT_S):
                return f"--load fails: {up.text()}"
            loaded = _read(self._port, expected.keys)
            up.stop(LIMIT_S)  # This removes its temporary directory.
        with self._up(self._appendonly) as up:
            primaries = up.wait_for_primaries(LIMIT_S)
            if not primaries:
                return f"the next start fails: {up.text()}"
            try:
                served = _read(primaries[0]["port"], expected.keys)
                return (
                    expected.find_problem(served)
                    or _compare(served, loaded, "--load")
                    or self._check_repair(primaries, served)
                )
            except FAILURES as error:
                return f"the next start does not serve all keys: {error}"

    def _check_repair(self, primaries, served):
        """If a slot is open, `cluster fix` must close it without changing the data."""
        ports = [node["port"] for node in primaries]
        if len(ports) == 1 or not any(b"[" in ask(port, "CLUSTER", "NODES") for port in ports):
            return ""
        with ForkedProgram(["cluster", "fix", f"127.0.0.1:{ports[0]}"], self._folder / "fix") as fix:
            if fix.wait(LIMIT_S) != 0:
                return f"`cluster fix` fails: {fix.text()}"
        return _compare(served, _read(ports[0], list(served)), "`cluster fix`")


def _compare(served, found, action):
    for key, value in served.items():
        if found[key] != value:
            return f"{key} is {value} after a restart, but {found[key]} after {action}"
    return ""


def _read(port, keys):
    with RawClient(port, timeout_s=LIMIT_S) as client:
        replies = {key: client.ask("GET", key) for key in keys}
    return {
        key: ask(port, "GET", key) if reply.kind == "-" else reply.value for key, reply in replies.items()
    }


def _migrate(source, target, keys):
    ask(source["port"], "MIGRATE", "127.0.0.1", target["port"], "", 0, 1000 * LIMIT_S, "KEYS", *keys)


def _make_writes(tag, step):
    """Return the new value of each key that a step writes; None deletes the key."""
    value = step.encode()
    writes = {f"{{{tag}}}added:{step}": value, f"{{{tag}}}changed": value}
    if step in _STEPS:
        return writes | {f"{{{tag}}}deleted:{step}": None}
    return writes | {f"{{{tag}}}deleted:{later}": value for later in _STEPS}


def _make_requests(writes):
    return [("DEL", key) if value is None else ("SET", key, value) for key, value in writes.items()]


def _write(primaries, step, expected, tags=_TAGS):
    """Send the writes of a step, and return them. A pipeline is a single write to the AOF."""
    writes = {key: value for tag in tags for key, value in _make_writes(tag, step).items()}
    expected.allow(writes)
    requests = _make_requests(writes)
    for node in primaries:
        with RawClient(node["port"], timeout_s=LIMIT_S) as client:
            replies = client.pipeline(requests)
        requests = [request for request, reply in zip(requests, replies, strict=True) if reply[:1] == b"-"]
    if requests:
        raise RefusedError(f"no primary accepts {requests[0]}")
    return writes


def _wait_for_aof(port, expected):
    """Wait until a primary has synced its AOF. WAITAOF only counts the writes of its own connection."""
    writes = {f"{{{tag}}}synced": b"yes" for tag in _TAGS}
    expected.allow(writes)
    with RawClient(port, timeout_s=LIMIT_S) as client:
        replies = client.pipeline(_make_requests(writes))
        counts = client.ask("WAITAOF", 1, 0, 1000 * LIMIT_AFTER_FAULT_S).items
    if b"+OK\r\n" not in replies or not counts or counts[0].value != b"1":
        raise RefusedError("the AOF was not synced")
