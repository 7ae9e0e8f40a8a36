"""`up --dir` starts again after each step of the tutorial, and after each cluster subcommand."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import sys

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE
from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from pyredis_cluster.protocol.slots import key_slot
from tests.support.program import LIMIT_S, run, started, wait_until
from tests.support.servers import our_program

OURS = our_program()
KEYS = [f"key:{number}" for number in range(30)]
TIMEOUT = ("--cluster-node-timeout", "2000")
ADDED = 6

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")
either_way = pytest.mark.parametrize("way", [(), ("--processes",)], ids=["one", "processes"])


class Laptop:
    """Runs `up --dir kept`. Nodes are given by their distance from the first port."""

    def __init__(self, directory, stack):
        self.directory = directory
        self._stack = stack
        reservation = stack.enter_context(
            contextlib.closing(reserve_free_ports(Shape(9, 0, 0, 0), at_random=True))
        )
        self.port = min(reservation.ports)

    def _start(self, *words):
        return self._stack.enter_context(started(OURS, *map(str, words), directory=self.directory))

    def up(self, *options):
        self.process = self._start(
            "up", "--dir", "kept", "--port", self.port, "--json", "--enable-fault-command", "yes", *options
        )
        return self.announcement(0)

    def announcement(self, number):
        def lines():
            assert self.process.process.poll() is None, self.process.text()
            return [line for line in self.process.text().splitlines() if line.endswith("}")]

        wait_until(lambda: len(lines()) > number, 3 * LIMIT_S)
        return json.loads(lines()[number])

    def stop(self):
        self.process.signal(signal.SIGINT)
        assert self.process.wait() == 0
        assert "Traceback" not in self.process.text()

    def restart(self, *options):
        self.stop()
        return self.up(*options)

    def address(self, node):
        return f"127.0.0.1:{self.port + node}"

    def folder(self, node):
        return self.directory / "kept" / str(self.port + node)

    def ask(self, node, *words, **login):
        options = {"decode_responses": True, "protocol": 2, "retry": Retry(NoBackoff(), 0), **login}
        with redis.Redis("127.0.0.1", self.port + node, socket_timeout=2 * LIMIT_S, **options) as client:
            return client.execute_command(*words)

    def id_of(self, node):
        return self.ask(node, "CLUSTER", "MYID")

    def administer(self, *words):
        code, output = run(OURS, "cluster", *map(str, words), directory=self.directory, stdin=b"yes\n" * 3)
        assert code == 0, output
        assert "ERR setting" not in output

    def serve(self, node, folder, *options):
        folder.mkdir(exist_ok=True)
        process = self._start("--port", self.port + node, "--bind", "127.0.0.1", "--dir", folder, *options)
        process.wait_for("Ready to accept connections")
        return process

    def start_added(self, folder=None):
        return self.serve(ADDED, folder or self.directory / "added", "--cluster-enabled", "yes", *TIMEOUT)

    def add_node(self):
        self.administer("add-node", self.address(ADDED), self.address(0))
        self.wait_for_agreement()

    def wait_for_agreement(self):
        for node in range(ADDED + 1):
            wait_until(lambda node=node: self.ask(node, "CLUSTER", "NODES").count(" connected") == 7)
            wait_until(lambda node=node: "handshake" not in self.ask(node, "CLUSTER", "NODES"))
            wait_until(lambda node=node: "cluster_state:ok" in self.ask(node, "CLUSTER", "INFO"))

    def reshard(self, source, target, count):
        nodes = ("--cluster-from", self.id_of(source), "--cluster-to", self.id_of(target))
        self.administer("reshard", self.address(0), *nodes, "--cluster-slots", count, "--cluster-yes")

    def new_cluster(self, *options):
        self.up(*TIMEOUT, *options)
        with redis.RedisCluster("127.0.0.1", self.port) as client:
            for key in KEYS:
                client.set(key, key)

    def assert_ready_with_all_keys(self, told):
        assert (told["ready"], told["problems"]) == (True, [])
        with redis.RedisCluster.from_url(told["url"], decode_responses=True) as client:
            assert [client.get(key) for key in KEYS] == KEYS


@pytest.fixture
def laptop(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Laptop(tmp_path, stack)


def end(process):
    process.signal(signal.SIGTERM)
    assert process.wait() == 0


def role_of(told, port):
    return next(node["role"] for node in told["nodes"] if node["port"] == port)


@pytest.mark.parametrize(
    "shape", [("--standalone", "--replicas", 2), ("--sentinels", 3, "--down-after-ms", 1000)]
)
def test_restart_keeps_the_data_after_a_primary_was_killed(laptop, shape):
    laptop.up(*shape, "--appendonly", "yes")
    laptop.ask(0, "SET", "greeting", "hello")
    assert laptop.restart()["ready"]
    laptop.ask(1, "FAULT", "NODE", laptop.port, "KILL")
    if "--sentinels" in shape:
        laptop.ask(1, "FAULT", "WAIT")
    told = laptop.restart()
    assert told["ready"]
    assert role_of(told, laptop.port) == ("replica" if "--sentinels" in shape else "primary")
    assert [laptop.ask(node, "GET", "greeting") for node in range(3)] == ["hello"] * 3


def test_restart_is_ready_after_a_failover_a_lost_majority_and_a_partition(laptop):
    laptop.new_cluster("--appendonly", "yes")
    laptop.ask(0, "FAULT", "NODE", laptop.port + 2, "KILL")
    laptop.ask(0, "FAULT", "WAIT")
    told = laptop.restart()
    laptop.assert_ready_with_all_keys(told)
    assert role_of(told, laptop.port + 2) == "replica"

    for node in (0, 1):
        laptop.ask(5, "FAULT", "NODE", laptop.port + node, "KILL")
    wait_until(lambda: "cluster_state:fail" in laptop.ask(5, "CLUSTER", "INFO"))
    laptop.assert_ready_with_all_keys(laptop.restart())

    laptop.ask(0, "FAULT", "PARTITION", laptop.port + 5)
    wait_until(lambda: laptop.ask(2, "ROLE")[0] == "master")
    laptop.assert_ready_with_all_keys(laptop.restart())


@either_way
def test_restart_is_ready_with_an_external_node_or_says_how_to_drop_it(laptop, way):
    laptop.new_cluster()
    added = laptop.start_added()
    laptop.add_node()
    laptop.assert_ready_with_all_keys(laptop.restart(*way))
    laptop.wait_for_agreement()
    laptop.reshard(0, ADDED, 5)
    laptop.assert_ready_with_all_keys(laptop.restart(*way))

    end(added)
    told = laptop.restart(*way)
    assert not told["ready"]
    [problem] = told["problems"]
    assert problem.startswith(f"Node {laptop.address(ADDED)} owns slots 0-4, but is missing. Start it, or")
    added = laptop.start_added()
    laptop.assert_ready_with_all_keys(laptop.announcement(1))

    end(added)
    [problem] = laptop.restart(*way)["problems"]
    laptop.administer(*problem.split("`")[1].split()[2:])
    laptop.assert_ready_with_all_keys(laptop.announcement(1))
    laptop.assert_ready_with_all_keys(laptop.restart(*way))


def test_a_node_with_its_folder_in_the_directory_is_started_too(laptop):
    laptop.new_cluster()
    added = laptop.start_added(laptop.folder(ADDED))
    laptop.add_node()
    laptop.reshard(0, ADDED, 5)
    assert len(laptop.restart()["nodes"]) == 6
    end(added)
    told = laptop.restart()
    laptop.assert_ready_with_all_keys(told)
    assert told["nodes"][ADDED]["slots"] == [[0, 4]]


def test_restart_keeps_all_keys_after_an_unfinished_migration(laptop):
    laptop.new_cluster()
    key = laptop.ask(0, "RANDOMKEY")
    slot = key_slot(key.encode())
    laptop.ask(1, "CLUSTER", "SETSLOT", slot, "IMPORTING", laptop.id_of(0))
    laptop.ask(0, "CLUSTER", "SETSLOT", slot, "MIGRATING", laptop.id_of(1))
    laptop.ask(0, "MIGRATE", "127.0.0.1", laptop.port + 1, key, 0, 5000)
    laptop.assert_ready_with_all_keys(laptop.restart())
    laptop.administer("fix", laptop.address(0))
    laptop.assert_ready_with_all_keys(laptop.restart())


def test_restart_keeps_all_keys_after_the_other_cluster_subcommands(laptop):
    laptop.new_cluster()
    laptop.serve(ADDED, laptop.directory / "source")
    laptop.ask(ADDED, "SET", "b", "imported")
    for name, *words in (
        ("import", "--cluster-from", laptop.address(ADDED)),
        ("rebalance", "--cluster-weight", f"{laptop.id_of(0)}=1.02", "--cluster-threshold", "0.1"),
        ("set-timeout", 3000),
        ("call", "BGSAVE"),
        ("backup", "kept"),
        ("check",),
        ("info",),
    ):
        laptop.administer(name, laptop.address(0), *words)
        laptop.assert_ready_with_all_keys(laptop.restart())
    assert laptop.ask(0, "GET", "b") == "imported"


def test_restart_leaves_out_a_node_removed_by_del_node(laptop):
    laptop.new_cluster()
    laptop.administer("del-node", laptop.address(0), laptop.id_of(5))
    told = laptop.restart()
    laptop.assert_ready_with_all_keys(told)
    assert laptop.address(5) not in told["startup_nodes"]
    assert laptop.ask(5, "PING")
    laptop.stop()
    shutil.rmtree(laptop.folder(5))
    laptop.assert_ready_with_all_keys(laptop.up())
    assert not laptop.folder(5).exists()


def test_restart_after_cluster_reset_becomes_ready_after_create(laptop):
    laptop.up("--replicas", 0)
    laptop.administer("call", laptop.address(0), "CLUSTER", "RESET", "HARD")
    assert laptop.restart()["problems"][0].startswith("No node owns a slot.")
    laptop.administer("create", *map(laptop.address, range(3)), "--cluster-yes")
    assert laptop.announcement(1)["ready"]
    assert laptop.restart()["ready"]


def test_detached_up_exits_with_3_if_slots_are_missing(laptop, monkeypatch):
    monkeypatch.setenv(HOME_VARIABLE, str(laptop.directory / "home"))
    laptop.up("--replicas", 0, "--cluster-require-full-coverage", "no")
    laptop.administer("call", laptop.address(0), "CLUSTER", "DELSLOTS", 7)
    laptop.stop()

    def call(*words):
        return run(OURS, *words, directory=laptop.directory)

    code, output = call("run", "--dir", "kept", "--", sys.executable, "-V")
    assert (code, "No node owns slot 7." in output, "Python" in output) == (1, True, False)
    try:
        code, output = call("up", "--dir", "kept", "--detach")
        assert (code, "No node owns slot 7." in output, "is ready" in output) == (3, True, False)
        laptop.administer("fix", laptop.address(0))
        wait_until(lambda: call("up", "--dir", "kept", "--detach")[0] == 0)
    finally:
        call("down")


def test_a_deleted_primary_does_not_empty_its_replicas(laptop):
    laptop.up("--standalone", "--replicas", 2)
    laptop.ask(0, "SET", "greeting", "hello")
    laptop.stop()
    shutil.rmtree(laptop.folder(1))
    assert role_of(laptop.up(), laptop.port + 1) == "replica"
    laptop.stop()
    shutil.rmtree(laptop.folder(0))
    assert f"cannot replicate its primary {laptop.address(0)}" in laptop.up()["problems"][0]
    assert laptop.ask(1, "GET", "greeting") == "hello"


def test_restart_after_sentinel_remove_becomes_ready_after_monitor(laptop):
    laptop.up("--sentinels", 1, "--replicas", 1, "--down-after-ms", 2000)
    laptop.ask(2, "SENTINEL", "REMOVE", "mymaster")
    assert "monitors no primary" in laptop.restart()["problems"][0]
    laptop.ask(2, "SENTINEL", "MONITOR", "mymaster", "127.0.0.1", laptop.port, 1)
    assert laptop.announcement(1)["ready"]


def test_the_options_of_sentinels_are_remembered_and_can_change(laptop):
    def settings(name, password):
        fields = laptop.ask(ADDED, "SENTINEL", "MASTER", name, password=password)
        return [fields[fields.index(each) + 1] for each in ("quorum", "down-after-milliseconds", "port")]

    laptop.up(
        *("--sentinels", 3, "--replicas", 1, "--sentinel-port", laptop.port + ADDED, "--quorum", 3),
        *("--master-name", "orders", "--sentinel-password", "one", "--down-after-ms", 1000),
    )
    laptop.ask(1, "FAULT", "NODE", laptop.port, "KILL")
    laptop.ask(1, "FAULT", "WAIT")
    told = laptop.restart()
    assert (told["master_name"], told["sentinel_password"]) == ("orders", "one")
    assert settings("orders", "one") == ["3", "1000", str(laptop.port + 1)]
    laptop.restart("--master-name", "shop", "--sentinel-password", "two", "--quorum", 2)
    assert settings("shop", "two") == ["2", "1000", str(laptop.port + 1)]
    with pytest.raises(redis.AuthenticationError):
        settings("shop", "one")


@pytest.mark.parametrize("shape", [("--primaries", 1), ("--sentinels", 1)], ids=["cluster", "sentinels"])
def test_config_rewrite_keeps_changes_beside_the_users_file(laptop, shape):
    file = laptop.directory / "redis.conf"
    text = "maxmemory 100mb\ntimeout 100\nsave 5 5\nuser old on >pw +ping\nuser same on >pw +ping\n"
    file.write_text(text)
    laptop.up(*shape, "--config", file)
    laptop.ask(0, "CONFIG", "SET", "maxmemory", 0, "save", "70 1 60 2")
    laptop.ask(0, "ACL", "SETUSER", "new", "on", ">pw", "+ping")
    laptop.ask(0, "ACL", "SETUSER", "old", "+echo")
    laptop.ask(0, "ACL", "SETUSER", "default", "-flushall")
    laptop.ask(0, "CONFIG", "REWRITE")
    assert file.read_text() == text

    file.write_text(text.replace("timeout 100", "timeout 200").replace("same on >pw", "same on >other"))
    for _ in range(2):
        assert laptop.restart()["ready"]
        values = [laptop.ask(0, "CONFIG", "GET", name)[1] for name in ("maxmemory", "save", "timeout")]
        assert values == ["0", "70 1 60 2", "200"]
        assert laptop.ask(0, "PING", username="new", password="pw")
        assert laptop.ask(0, "ECHO", "hi", username="old", password="pw") == "hi"
        assert laptop.ask(0, "PING", username="same", password="other")
        with pytest.raises(redis.exceptions.NoPermissionError):
            laptop.ask(0, "FLUSHALL")
        laptop.ask(0, "CONFIG", "REWRITE")


def test_restart_uses_a_password_that_was_changed_or_removed(laptop):
    (laptop.directory / "redis.conf").write_text("requirepass one\n")
    laptop.up("--standalone", "--replicas", 1, "--config", "redis.conf")
    for old, new in (("one", "two"), ("two", None)):
        for node in (0, 1):
            laptop.ask(node, "CONFIG", "SET", "requirepass", new or "", password=old)
            laptop.ask(node, "CONFIG", "REWRITE", password=new)
        told = laptop.restart()
        assert (told["ready"], told["password"]) == (True, new)


@either_way
def test_primaries_are_saved_first_and_a_slow_save_shows_progress(laptop, way):
    laptop.up("--standalone", "--replicas", 1, *way)
    laptop.ask(0, "FAULT", "FAILOVER")
    laptop.ask(1, "SET", "greeting", "hello")
    wait_until(lambda: laptop.ask(0, "DBSIZE") == 1)
    laptop.ask(0, "CONFIG", "SET", "rdb-key-save-delay", 100_000_000)
    laptop.process.signal(signal.SIGINT)
    laptop.process.wait_for("Saving the data. Another Ctrl-C will lose what is not saved yet.")
    laptop.process.wait_for("Saving: 1 of 2 nodes done")
    laptop.process.signal_again(signal.SIGINT)
    assert laptop.process.wait() == 1
    assert laptop.up()["ready"]
    assert laptop.ask(0, "GET", "greeting") == "hello"


@either_way
def test_a_node_starts_again_in_a_renamed_directory(laptop, way):
    laptop.up("--standalone", "--replicas", 1, "--appendonly", "yes", *way)
    laptop.ask(0, "SET", "greeting", "hello")
    (laptop.directory / "kept").rename(laptop.directory / "renamed")
    for action in ("KILL", "START"):
        laptop.ask(1, "FAULT", "NODE", laptop.port, action)
    assert laptop.ask(0, "GET", "greeting") == "hello"
    laptop.stop()
    assert not (laptop.directory / "kept").exists()


def test_a_missing_primary_is_noticed_before_any_ping(laptop):
    laptop.up("--primaries", 5, "--replicas", 0, "--cluster-node-timeout", 600_000)
    laptop.stop()
    laptop.folder(0).rename(laptop.folder(ADDED))  # Under that name, it is not started.
    assert laptop.up()["problems"][0].startswith(f"Node {laptop.address(0)} owns slots 0-")


def test_up_becomes_ready_after_a_first_start_that_was_killed(laptop):
    laptop.up("--replicas", 0)
    laptop.stop()
    (laptop.directory / "kept/cluster.json").rename(laptop.directory / "kept/first-start-is-unfinished")
    (laptop.folder(2) / "nodes.conf").write_text("")
    told = laptop.up("--replicas", 0)
    assert (told["ready"], len(told["nodes"])) == (True, 3)


def test_run_starts_sentinels_that_are_bound_to_a_host_name(tmp_path):
    options = (
        "--sentinels",
        "3",
        "--bind",
        "localhost",
        "--master-name",
        "shop",
        "--sentinel-password",
        "pw",
    )
    command = ("sh", "-c", "echo $REDIS_MASTER_NAME $REDIS_SENTINEL_PASSWORD")
    assert run(OURS, "run", *options, "--", *command, directory=tmp_path) == (0, "shop pw\n")


def data_files(laptop):
    files = [path for path in (laptop.directory / "kept").rglob("*") if "safety-copies" not in path.parts]
    return {path: path.read_bytes() for path in files if path.suffix in (".rdb", ".aof", ".json")}


@either_way
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_refused_start_changes_no_data_file(laptop, way, appendonly):
    laptop.new_cluster("--replicas", 0, "--redis-version", "8.0", "--appendonly", appendonly)
    laptop.ask(1, "JSON.SET", "c", "$", "1")
    laptop.stop()
    before = data_files(laptop)
    code, output = run(
        OURS, "up", "--dir", "kept", "--redis-version", "7.2", *way, directory=laptop.directory
    )
    assert code == 1, output
    assert data_files(laptop) == before
    laptop.assert_ready_with_all_keys(laptop.up())


def test_refused_start_leaves_the_sentinel_options_unchanged(laptop):
    laptop.up("--sentinels", 1, "--replicas", 1)
    laptop.stop()
    (laptop.folder(0) / "dump.rdb").rename(laptop.directory / "dump.rdb")
    (laptop.folder(0) / "dump.rdb").write_bytes(b"REDIS0011 cut")
    options = ("--master-name", "other", "--sentinel-password", "secret")
    assert run(OURS, "up", "--dir", "kept", *options, directory=laptop.directory)[0] == 1
    (laptop.directory / "dump.rdb").replace(laptop.folder(0) / "dump.rdb")
    laptop.up()
    assert laptop.ask(2, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") == ["127.0.0.1", str(laptop.port)]


def move_saved_keys(laptop, *options, how=()):
    """Save two keys on the first node, and move their slot to the second."""
    laptop.up("--replicas", 0, *options)
    laptop.ask(0, "MSET", "{b}kept", 1, "{b}changed", 1)
    laptop.ask(0, "SAVE")
    laptop.ask(0, "FAULT", "MIGRATE", "KEY", "b", *how)


def kill_and_restart(laptop):
    laptop.process.signal(signal.SIGKILL)
    laptop.process.wait()
    return laptop.up()


@pytest.mark.parametrize("source_saves", [False, True])
@pytest.mark.parametrize(
    ("options", "how"),
    [((), ()), (("--redis-version", "8.4"), ("ATOMIC",)), (("--valkey-version", "9.0"), ("ATOMIC",))],
)
def test_saved_keys_survive_a_reshard_and_a_kill(laptop, options, how, source_saves):
    move_saved_keys(laptop, *options, how=how)
    if source_saves:
        laptop.ask(0, "SAVE")
    kill_and_restart(laptop)
    assert laptop.ask(1, "MGET", "{b}kept", "{b}changed") == ["1", "1"]
    assert laptop.ask(0, "DBSIZE") == 0
    assert "dropped" not in laptop.process.text()
    laptop.administer("check", laptop.address(0))


def test_an_import_log_that_a_snapshot_covers_is_not_replayed(laptop):
    move_saved_keys(laptop)
    (log,) = laptop.folder(1).glob("imported-keys-*")
    content = log.read_bytes()
    laptop.ask(1, "SET", "{b}changed", 2)
    laptop.ask(1, "SAVE")
    assert not log.exists()
    log.write_bytes(content)
    kill_and_restart(laptop)
    assert laptop.ask(1, "GET", "{b}changed") == "2"


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_an_import_log_does_not_overwrite_what_another_server_has_saved(laptop, appendonly):
    move_saved_keys(laptop)
    laptop.ask(0, "SAVE")
    laptop.process.signal(signal.SIGKILL)
    laptop.process.wait()
    plain = laptop.serve(1, laptop.folder(1), "--appendonly", appendonly)
    laptop.ask(1, "SET", "{b}changed", 2)
    plain.signal(signal.SIGTERM)
    plain.wait()
    laptop.up()
    assert laptop.ask(1, "MGET", "{b}kept", "{b}changed") == [None, "2"]
    (copy,) = laptop.directory.glob("kept/safety-copies/*/*.aof")
    assert b"{b}kept" in copy.read_bytes()
    assert copy.parent.name in laptop.process.text()


@pytest.mark.parametrize("kills_only_source", [False, True])
def test_a_kill_in_the_middle_of_a_slot_brings_back_no_moved_key(laptop, kills_only_source):
    laptop.up("--replicas", 0)
    keys = ("{b}changed", "{b}deleted", "{b}kept")
    laptop.ask(0, "MSET", keys[0], 1, keys[1], 1, keys[2], 1)
    laptop.ask(0, "SAVE")
    laptop.ask(0, "SET", "{b}changed", 2)
    laptop.ask(1, "CLUSTER", "SETSLOT", key_slot(b"b"), "IMPORTING", laptop.id_of(0))
    laptop.ask(0, "CLUSTER", "SETSLOT", key_slot(b"b"), "MIGRATING", laptop.id_of(1))
    laptop.ask(0, "MIGRATE", "127.0.0.1", laptop.port + 1, "", 0, 20000, "KEYS", *keys[:2])
    with redis.RedisCluster("127.0.0.1", laptop.port) as client:
        assert client.delete("{b}deleted") == 1
    laptop.ask(1, "SAVE")
    if kills_only_source:
        laptop.ask(1, "FAULT", "NODE", laptop.port, "KILL")
        laptop.ask(1, "FAULT", "NODE", laptop.port, "START")
        wait_until(lambda: "cluster_state:ok" in laptop.ask(0, "CLUSTER", "INFO"))
    else:
        kill_and_restart(laptop)
    laptop.administer("fix", laptop.address(0))
    with redis.RedisCluster("127.0.0.1", laptop.port) as client:
        assert client.mget(keys) == [b"2", None, b"1"]


def test_a_key_that_the_new_owner_lacks_is_reported_with_a_copy(laptop):
    move_saved_keys(laptop)
    laptop.ask(1, "DEL", "{b}changed")
    laptop.ask(1, "SAVE")
    kill_and_restart(laptop)
    assert laptop.ask(1, "MGET", "{b}kept", "{b}changed") == ["1", None]
    assert "has dropped 1 key from slots that now belong to another node" in laptop.process.text()
    laptop.stop()
    (copy,) = laptop.directory.glob("kept/safety-copies/[0-9]*")
    laptop.up("--dir", "other", "--standalone", "--load", copy)
    assert laptop.ask(0, "MGET", "{b}kept", "{b}changed") == [None, "1"]


def test_a_node_that_cannot_write_its_nodes_conf_saves_before_it_exits(laptop):
    laptop.up("--replicas", 0)
    laptop.ask(0, "SET", "{b}unsaved", 1)
    (laptop.folder(0) / "nodes.conf").unlink()
    (laptop.folder(0) / "nodes.conf").mkdir()
    with pytest.raises(redis.ConnectionError):
        laptop.ask(0, "CLUSTER", "BUMPEPOCH")
    laptop.stop()
    assert b"{b}unsaved" in (laptop.folder(0) / "dump.rdb").read_bytes()


def test_saved_keys_survive_a_failover_and_a_kill(laptop):
    laptop.up("--standalone", "--replicas", 1)
    laptop.ask(0, "SET", "saved", 1)
    laptop.ask(0, "SAVE")
    laptop.ask(0, "FAULT", "FAILOVER")
    wait_until(lambda: b"saved" in (laptop.folder(1) / "dump.rdb").read_bytes())
    assert role_of(kill_and_restart(laptop), laptop.port + 1) == "primary"
    assert laptop.ask(1, "GET", "saved") == "1"
