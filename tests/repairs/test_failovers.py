"""`reshard`, `rebalance` and `fix` notice a failover before any of their writes to a connection."""

import time
from contextlib import contextmanager, suppress
from itertools import count
from random import Random

import pytest

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.errors import AdminError, ReplyError
from pyredis_cluster.admin.inspecting import fix
from pyredis_cluster.admin.link import NOBODY, NodeLink
from pyredis_cluster.admin.moving import MoveOptions
from pyredis_cluster.admin.rebalance import RebalanceRequest, rebalance
from pyredis_cluster.admin.reshard import ReshardRequest, reshard
from tests.repairs.trial import WatchedLink
from tests.repairs.trios import PING_INTERVAL_MS, simulated_nodes
from tests.support.cluster_programs import running, tags_by_slot
from tests.unit.admin.nodes import RememberingConsole

SOURCE, TARGET, THIRD = 0, 1, 2
REPLICA_OF = {SOURCE: 3, TARGET: 4}
KEY = f"{tags_by_slot()[0]}order"
VERSIONS = ["redis-7.2", "valkey-9.1"]


class Shards:
    """Three primaries. The source owns the first `slot_count` slots, and it and the target have a replica."""

    def __init__(self, addresses, dial, sleep, slot_count):
        self.addresses, self.dial, self.sleep = addresses, dial, sleep
        self.console = RememberingConsole()
        self.ids = [self.call(node, "CLUSTER", "MYID").decode() for node in range(5)]
        for node, slots in enumerate([(0, slot_count - 1), (slot_count, 99), (100, 16383)]):
            self.call(node, "CLUSTER", "ADDSLOTSRANGE", *slots)
        for node, address in enumerate(addresses):
            self.call(node, "CLUSTER", "SET-CONFIG-EPOCH", 5 - node)
            self.call(node, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
            for other in range(node):
                self.call(other, "CLUSTER", "MEET", address.host, address.port)
        self.until(lambda: all(self.view(node).count(b"master") == 5 for node in range(5)))
        for primary, replica in REPLICA_OF.items():
            self.call(replica, "CLUSTER", "REPLICATE", self.ids[primary])
        self.until(lambda: all(self.view(node).count(b"slave") == 2 for node in range(5)))
        self.until(lambda: all(b"state:ok" in self.call(node, "CLUSTER", "INFO") for node in range(5)))
        self.call(SOURCE, "SET", KEY, "new")
        self.call(TARGET, "SET", tags_by_slot()[99], "so that the replica has an offset")
        self.until(lambda: all(self.call(replica, "DBSIZE") for replica in REPLICA_OF.values()))

    def call(self, node, *words):
        link = self.dial(self.addresses[node])
        try:
            return link.call(*words)
        finally:
            link.close()

    def view(self, node):
        return self.call(node, "CLUSTER", "NODES")

    def until(self, holds):
        for _ in range(400):
            with suppress(ReplyError):  # A replica may be loading.
                if holds():
                    return
            self.sleep(0.05)
        raise AssertionError([self.view(node) for node in range(5)])

    def fail_over(self, primary, *mode):
        self.call(REPLICA_OF[primary], "CLUSTER", "FAILOVER", *mode)
        self.until(lambda: b"myself,slave" in self.view(primary))

    def environment(self, before_send=lambda requests: None):
        def dial(address, credentials):
            return WatchedLink(self.dial(address), before_send)

        return Environment(self.console, dial, self.sleep, Random(1))

    def reshard(self, before_send=lambda requests: None, slots=1):
        request = ReshardRequest(slots, self.ids[TARGET], (self.ids[SOURCE],), assumes_yes=True)
        return reshard(self.environment(before_send), self.addresses[THIRD], request, MoveOptions())

    def fix(self, before_send=lambda requests: None):
        options = MoveOptions(fixes=True, replaces=True)
        environment = self.environment(before_send)
        return fix(environment, self.addresses[THIRD], options, searches_owners=False, forces=False).ok

    def follow(self, *words):
        """Send a request as a cluster client does."""
        node = THIRD
        for _ in range(5):
            link = self.dial(self.addresses[node])
            reply = link.call_all([("ASKING",), words] if node != THIRD else [words])[-1]
            link.close()
            if not isinstance(reply, ReplyError) or not reply.text.startswith(("MOVED", "ASK")):
                break
            node = [str(address) for address in self.addresses].index(reply.text.split()[2])
        return reply


@contextmanager
def simulated(version, slot_count=3):
    with simulated_nodes(version, 5) as nodes:
        yield Shards(*nodes, slot_count)


@contextmanager
def real(version, slot_count=3):
    with running(*[version] * 5, options=("--cluster-ping-interval", str(PING_INTERVAL_MS))) as servers:
        addresses = [Address("127.0.0.1", server.port, 0) for server in servers]
        yield Shards(addresses, lambda address: NodeLink(address, NOBODY), time.sleep, slot_count)


def before(word, action, occurrence=1):
    """A `before_send` that calls `action` before the given write with this word."""
    seen = count(1)

    def before_send(requests):
        if any(word in request for request in requests) and next(seen) == occurrence:
            action()

    return before_send


MOMENTS = {
    "importing": ("IMPORTING", 1),
    "migrating": ("MIGRATING", 1),
    "first keys": ("GETKEYSINSLOT", 1),
    "migrate": ("MIGRATE", 1),
    "last keys": ("GETKEYSINSLOT", 2),
    "assignment": ("NODE", 1),
    "announcement": ("NODE", 2),
}


def reshard_with_failover(shards, moment, failing, mode):
    acknowledged = [b"new"]

    def strike():
        if moment == "announcement":  # Until the replicas have heard of the assignment, keys can be lost.
            shards.until(lambda: all(b" 0 3-99" in shards.view(node) for node in REPLICA_OF.values()))
        shards.fail_over(failing, *mode)
        if shards.follow("SET", KEY, "paid") == b"OK":
            acknowledged.append(b"paid")

    word, occurrence = MOMENTS[moment]
    with pytest.raises(AdminError, match=r"has failed over to .*\n.*cluster fix") as caught:
        shards.reshard(before(word, strike, occurrence))
    if (moment, failing) == ("assignment", SOURCE):
        assert "Check the keys of slot 0" in str(caught.value)
        return
    shards.until(shards.fix)
    assert shards.follow("GET", KEY) == acknowledged[-1], shards.console.text


@pytest.mark.level(2)
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("failing", [SOURCE, TARGET], ids=["source", "target"])
@pytest.mark.parametrize(
    "moment",
    [
        pytest.param(name, marks=pytest.mark.level(2 if name in ("last keys", "assignment") else 3))
        for name in MOMENTS
    ],
)
@pytest.mark.parametrize(
    "mode", [(), pytest.param(("TAKEOVER",), marks=pytest.mark.level(3))], ids=["planned", "forced"]
)
def test_a_failover_stops_a_reshard(version, moment, failing, mode):
    with simulated(version) as shards:
        reshard_with_failover(shards, moment, failing, mode)


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("failing", [SOURCE, TARGET], ids=["source", "target"])
@pytest.mark.parametrize("moment", ["migrating", "last keys", "assignment", "announcement"])
@pytest.mark.parametrize("mode", [(), ("TAKEOVER",)], ids=["planned", "forced"])
def test_a_failover_stops_a_reshard_of_real_servers(version, moment, failing, mode):
    with real(version) as shards:
        reshard_with_failover(shards, moment, failing, mode)


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("version", [*VERSIONS, "redis-8.8"])
@pytest.mark.parametrize("failing", [SOURCE, TARGET], ids=["source", "target"])
@pytest.mark.parametrize("moment", ["last keys", "assignment", "announcement"])
def test_a_crash_and_a_forced_failover_stop_a_reshard(version, moment, failing):
    with real(version) as shards:

        def strike():
            with suppress(AdminError):
                shards.call(failing, "SHUTDOWN", "NOSAVE", "NOW")
            shards.call(REPLICA_OF[failing], "CLUSTER", "FAILOVER", "TAKEOVER")

        word, occurrence = MOMENTS[moment]
        with pytest.raises(AdminError, match="cluster fix"):
            shards.reshard(before(word, strike, occurrence))


STARTS = [simulated, pytest.param(real, marks=[pytest.mark.level(3), pytest.mark.real_server])]


@pytest.mark.parametrize("start", STARTS)
@pytest.mark.parametrize("version", VERSIONS)
class TestOnBothProducts:
    def test_a_source_may_follow_the_target_after_its_last_slot(self, start, version):
        with start(version, slot_count=1) as shards:

            def wait():
                shards.until(lambda: b"myself,slave" in shards.view(SOURCE))

            assert shards.reshard(before("NODE", wait, 2)).ok
            assert shards.follow("GET", KEY) == b"new"

    def test_that_does_not_hide_a_failover(self, start, version):
        with start(version, slot_count=1) as shards:
            fail_over = before("NODE", lambda: shards.fail_over(SOURCE))
            wait = before("NODE", lambda: shards.until(lambda: shards.view(THIRD).count(b"slave") == 3), 2)
            with pytest.raises(AdminError, match=r"(?s)has failed over.*Check the keys of slot 0"):
                shards.reshard(lambda requests: (fail_over(requests), wait(requests)))

    def test_a_slot_is_closed_if_a_full_target_has_taken_no_key(self, start, version):
        with start(version) as shards:
            shards.call(TARGET, "CONFIG", "SET", "maxmemory", 1)
            with pytest.raises(AdminError, match=r"OOM.*\n.*Slot 0 stays on"):
                shards.reshard()
            assert b"[" not in shards.view(SOURCE) + shards.view(TARGET)
            assert shards.follow("MSET", KEY, 1, f"{KEY}:2", 2) == b"OK"


@pytest.mark.parametrize("version", ["redis-8.8", "valkey-9.1"])
@pytest.mark.parametrize("word", ["MIGRATE", "STABLE"])
def test_a_slot_stays_open_if_a_client_has_written_to_the_target(version, word):
    with simulated(version) as shards:

        def write():
            shards.call(TARGET, "CONFIG", "SET", "maxmemory", 0)
            assert shards.follow("SET", f"{KEY}:2", "asked") == b"OK"
            shards.call(TARGET, "CONFIG", "SET", "maxmemory", 1)

        shards.call(TARGET, "CONFIG", "SET", "maxmemory", 1)
        with pytest.raises(AdminError, match="Slot 0 may be open"):
            shards.reshard(before(word, write))
        assert [shards.follow("GET", key) for key in (KEY, f"{KEY}:2")] == [b"new", b"asked"]


@pytest.mark.parametrize(
    ("node", "words", "change"),
    [
        (SOURCE, ("SETSLOT", 0, "STABLE"), "has stopped migrating slot 0"),
        (TARGET, ("SETSLOT", 0, "STABLE"), "has stopped importing slot 0"),
        (SOURCE, ("DELSLOTS", 0), "has lost slot 0"),
    ],
)
def test_a_slot_that_was_changed_by_hand_is_not_assigned(node, words, change):
    with simulated("redis-7.2") as shards:
        with pytest.raises(AdminError, match=change):
            shards.reshard(before("GETKEYSINSLOT", lambda: shards.call(node, "CLUSTER", *words), 2))
        assert b" 0 3-99" not in shards.view(TARGET)


def test_a_failover_between_two_slots_names_the_earlier_one_and_opens_no_other():
    with simulated("redis-7.2") as shards:
        with pytest.raises(AdminError, match=r"Stopped at slot 1.*\nCheck the keys of slot 0"):
            shards.reshard(before("MIGRATING", lambda: shards.fail_over(SOURCE), 2), slots=2)
        assert b"[" not in shards.view(TARGET)


def test_a_failover_of_another_shard_does_not_stop_a_reshard():
    with simulated("redis-7.2") as shards:
        request = ReshardRequest(2, shards.ids[THIRD], (shards.ids[SOURCE],), assumes_yes=True)
        environment = shards.environment(before("MIGRATE", lambda: shards.fail_over(TARGET)))
        assert reshard(environment, shards.addresses[THIRD], request, MoveOptions()).ok


def test_a_failover_stops_a_rebalance():
    with simulated("redis-7.2") as shards:
        weights = (f"{shards.ids[SOURCE]}=0", f"{shards.ids[TARGET]}=100", f"{shards.ids[THIRD]}=16284")
        environment = shards.environment(before("GETKEYSINSLOT", lambda: shards.fail_over(SOURCE), 2))
        with pytest.raises(AdminError, match="has failed over"):
            rebalance(environment, shards.addresses[THIRD], RebalanceRequest(weights), MoveOptions())


@pytest.mark.parametrize("moment", ["last keys", "assignment"])
def test_a_failover_stops_a_fix(moment):
    with simulated("redis-7.2") as shards:
        shards.call(TARGET, "CLUSTER", "SETSLOT", 0, "IMPORTING", shards.ids[SOURCE])
        shards.call(SOURCE, "CLUSTER", "SETSLOT", 0, "MIGRATING", shards.ids[TARGET])
        fail_over = before(
            "GETKEYSINSLOT" if moment == "last keys" else "NODE", lambda: shards.fail_over(SOURCE)
        )
        assert not shards.fix(lambda requests: shards.call(SOURCE, "DBSIZE") or fail_over(requests))
        assert "has failed over" in shards.console.text
