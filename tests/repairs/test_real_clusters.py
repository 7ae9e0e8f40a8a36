"""`fix` on real clusters after killed reshards and failovers, with redis-py as the writing client."""

import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from random import Random

import pytest
import redis
from redis.exceptions import ClusterError, OutOfMemoryError

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.inspecting import fix
from pyredis_cluster.admin.link import NodeLink
from pyredis_cluster.admin.moving import MoveOptions
from pyredis_cluster.protocol.slots import key_slot
from tests.repairs.states import State
from tests.repairs.trial import WARNING, Trial, WatchedLink
from tests.repairs.trios import real_trio, simulated_trio
from tests.support.administration import ours
from tests.support.cluster_programs import client, form, id_of, running, tags_by_slot, until, views
from tests.support.seed import SEED
from tests.unit.admin.nodes import RememberingConsole

pytestmark = [pytest.mark.level(3), pytest.mark.real_server]

VERSIONS = ["redis-7.2", "redis-8.8", "valkey-9.1"]
RESHARD_COUNT = 20 if os.environ.get("PYREDIS_TEST_REPAIRS") == "all" else 3


@contextmanager
def counting(cluster, counters, refusals=()):
    """Increment and delete random keys in a thread. `counters` has their values, which replies must match.

    A request that raises one of the `refusals` counts as not executed.
    """
    is_done = threading.Event()

    def write():
        random = Random(SEED)
        keys = list(counters)
        while not is_done.is_set():
            key = random.choice(keys)
            with suppress(*refusals):
                if random.random() < 0.1:
                    assert cluster.delete(key) == bool(counters[key]), key
                    counters[key] = 0
                else:
                    assert cluster.incr(key) == counters[key] + 1, key
                    counters[key] += 1

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_done.set()
            writer.result()


def owns_slot_0(server):
    return views(server)[id_of(server)].slots[0].partition("-")[0] == "0"


def kill_reshard(address, source, target, moved_keys):
    """Start a reshard, and kill it when it has printed the dots of so many keys."""
    options = ["--cluster-from", id_of(source), "--cluster-to", id_of(target), "--cluster-slots", "3"]
    command = [sys.executable, "-u", "-m", "pyredis_cluster", "cluster", "reshard", address, *options]
    with subprocess.Popen(
        [*command, "--cluster-yes", "--cluster-pipeline", "1"], stdout=subprocess.PIPE
    ) as tool:
        output = b""
        while output.partition(b"\nMoving slot")[2].count(b".") < moved_keys and (
            byte := tool.stdout.read(1)
        ):
            output += byte
        tool.kill()


@pytest.mark.parametrize("version", VERSIONS)
def test_killed_reshards_lose_no_write(version):
    random = Random(SEED)
    with running(*[version] * 3) as servers:
        form(servers, [])
        address = f"127.0.0.1:{servers[2].port}"
        with redis.RedisCluster("127.0.0.1", servers[0].port) as cluster:
            counters = {f"{tags_by_slot()[slot]}{number}": 1000 for slot in range(3) for number in range(200)}
            cluster.mset_nonatomic(counters)
            repair_count = 0
            for _ in range(RESHARD_COUNT):
                # A reshard begins with the lowest slots of its source.
                source = next(server for server in servers if owns_slot_0(server))
                target = random.choice([server for server in servers if server is not source])
                with counting(cluster, counters):
                    kill_reshard(address, source, target, random.randrange(1, 170))
                    printed = ours("fix", address)
                assert printed.code == 0, printed
                assert WARNING not in printed.out
                repair_count += "Fixing open slot" in printed.out
                values = cluster.mget_nonatomic(list(counters))
                assert [int(value or 0) for value in values] == list(counters.values())
    print(f"{repair_count} of {RESHARD_COUNT} kills left an open slot")
    assert repair_count


@pytest.mark.parametrize("start", [real_trio, simulated_trio])
def test_the_search_finds_keys_that_a_node_does_not_report(start):
    with start("redis-8.8") as trio:
        trial = Trial(trio, State(1, (None, None, None), (0, 2), False), key_count=3)
        trial.fix()
        trial.verify()


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("is_killed", [False, True], ids=["planned", "killed"])
@pytest.mark.parametrize("failing", [0, 1], ids=["source", "target"])
def test_a_move_is_finished_after_a_failover(version, is_killed, failing):
    keys = [f"{{b}}{number}" for number in range(100)]
    slot = key_slot(b"b")
    with running(*[version] * 5) as servers:
        source, target, third, *replicas = servers
        form(servers[:3], replicas)
        with (
            client(source) as on_source,
            client(target) as on_target,
            client(replicas[failing]) as on_replica,
        ):
            on_source.mset(dict.fromkeys(keys, 1))
            on_target.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", id_of(source))
            on_source.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", id_of(target))
            on_source.migrate("127.0.0.1", target.port, keys[:40], 0, 10_000)
            offset = (on_source, on_target)[failing].info("replication")["master_repl_offset"]
            until(lambda: on_replica.info("replication")["master_repl_offset"] >= offset)
            if is_killed:
                servers.pop(failing).process.kill()
            else:
                on_replica.execute_command("CLUSTER", "FAILOVER")
        promoted = id_of(replicas[failing])
        until(lambda: all("master" in views(server)[promoted].flags for server in servers))

        options = ["--cluster-fix-with-unreachable-masters"] if is_killed else []
        printed = ours("fix", f"127.0.0.1:{third.port}", *options)
        assert printed.code == 0, printed.out
        with redis.RedisCluster("127.0.0.1", third.port) as cluster:
            assert cluster.mget(keys) == [b"1"] * len(keys)


@pytest.mark.parametrize("version", VERSIONS)
def test_a_slot_moves_back_from_a_full_target_with_replicas_and_a_writer(version):
    counters = {f"{{b}}{number}": 1000 for number in range(2000)}
    slot = key_slot(b"b")
    with running(*[version] * 5) as servers:
        source, target, third, *replicas = servers
        form(servers[:3], replicas)
        with client(source) as on_source, client(target) as on_target:
            on_source.mset(counters)
            on_target.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", id_of(source))
            on_source.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", id_of(target))
            on_source.migrate("127.0.0.1", target.port, list(counters)[:800], 0, 10_000)
            on_target.config_set("maxmemory", 1)
        with redis.RedisCluster("127.0.0.1", third.port) as cluster:
            with counting(cluster, counters, refusals=(OutOfMemoryError, ClusterError)):
                printed = ours("fix", f"127.0.0.1:{third.port}")
            assert printed.code == 0, printed.out
            assert [int(value or 0) for value in cluster.mget(list(counters))] == list(counters.values())
        key_count = sum(map(bool, counters.values()))
        until(lambda: list(map(size_of, servers)) == [key_count, 0, 0, key_count, 0])


def size_of(server):
    with client(server) as on_server:
        return on_server.dbsize()


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("failing", [0, 1], ids=["source", "target"])
def test_a_failover_between_two_open_slots_loses_no_key(version, failing):
    keys_by_slot = {slot: [f"{tags_by_slot()[slot]}{number}" for number in range(10)] for slot in range(3)}
    with running(*[version] * 5) as servers:
        source, target, third, *replicas = servers
        form(servers[:3], replicas)
        with client(source) as on_source, client(target) as on_target:
            for slot, keys in keys_by_slot.items():
                on_source.mset(dict.fromkeys(keys, 1))
                on_target.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", id_of(source))
                on_source.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", id_of(target))
                on_source.migrate("127.0.0.1", target.port, keys[:4], 0, 10_000)
        console = RememberingConsole()
        promoted = replicas[failing]

        def fail_over_after_first_slot(requests):
            is_time = ("CLUSTER", "NODES") in requests and ("CLUSTER", "COUNTKEYSINSLOT", 1) in requests
            if is_time and "slave" in views(promoted)[id_of(promoted)].flags:
                with client(promoted) as on_replica:
                    on_replica.execute_command("CLUSTER", "FAILOVER")
                until(lambda: all("master" in views(each)[id_of(promoted)].flags for each in servers))

        def dial(address, credentials):
            return WatchedLink(NodeLink(address, credentials), fail_over_after_first_slot)

        environment = Environment(console, dial, time.sleep, Random(SEED))
        address = Address("127.0.0.1", third.port, 0)
        outcome = fix(environment, address, MoveOptions(fixes=True), searches_owners=False, forces=False)
        assert outcome.ok, console.text
        assert "master" in views(promoted)[id_of(promoted)].flags
        with redis.RedisCluster("127.0.0.1", third.port) as cluster:
            for keys in keys_by_slot.values():
                assert cluster.mget(keys) == [b"1"] * len(keys)
