"""FAULT RESET, WAIT, MIGRATE and EVENTS, on the nodes of `up` and on those of a test."""

from __future__ import annotations

import asyncio
import mmap
from collections.abc import Iterator
from pathlib import Path

import pytest
import redis

from pyredis_cluster import Cluster, SentinelGroup, Server
from tests.support.inloop import peer
from tests.support.up import up_with_faults
from tests.support.wire import ConnectionClosedError, RawClient, encode, parse

pytestmark = pytest.mark.level(2)

OK = b"+OK\r\n"
KEYS = ["{c}1", "{c}2", "{c}3", "{c}4"]
"""Keys in slot 7365, which the second of three primaries owns."""
ALLOWED = {"enable-fault-command": "yes"}


@pytest.fixture(scope="module", params=["test", pytest.param("up", marks=pytest.mark.level(3))])
def cluster_ports(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[list[int]]:
    if request.param == "test":
        with Cluster(config=ALLOWED, node_timeout_ms=300) as cluster:
            yield [node.port for node in cluster.nodes]
    else:
        with up_with_faults(tmp_path_factory.mktemp("up"), "--cluster-node-timeout", "500") as (_, ports):
            yield ports


@pytest.fixture
def ports(cluster_ports: list[int]) -> list[int]:
    """The ports of three primaries and their replicas, which were just reset."""
    assert ask(cluster_ports[0], "FAULT", "RESET") == OK
    return cluster_ports


@pytest.fixture
def control(ports: list[int]) -> Iterator[RawClient]:
    with RawClient(ports[0]) as client:
        yield client


def ask(port: int, *words: str | int) -> bytes:
    with RawClient(port) as client:
        return client.call(*words)


def role(port: int) -> bytes:
    return parse(ask(port, "ROLE")).items[0].value


class TestReset:
    def test_keeps_all_connections_if_the_roles_are_the_same(
        self, ports: list[int], control: RawClient
    ) -> None:
        with RawClient(ports[1]) as other:
            other.call("SET", "c", "1")
            other.call("CONFIG", "SET", "maxmemory", "5mb")
            other.call("FAULT", "REPLY", "ERROR", "BUSY later", "COMMAND", "get")
            assert control.call("FAULT", "RESET") == OK
            assert other.call("GET", "c") == b"$-1\r\n"
            assert other.call("CONFIG", "GET", "maxmemory").endswith(b"$1\r\n0\r\n")
        assert ask(ports[4], "DBSIZE") == b":0\r\n"

    def test_undoes_a_failover_and_keeps_the_connection(self, ports: list[int], control: RawClient) -> None:
        ids = [ask(port, "CLUSTER", "MYID") for port in ports]
        ask(ports[1], "SET", "c", "1")
        control.call("HELLO", "3", "SETNAME", "suite")
        assert control.call("FAULT", "NODE", ports[1], "KILL") == OK
        assert control.call("FAULT", "WAIT") == OK
        assert role(ports[4]) == b"master"
        control.send_bytes(encode(["FAULT", "RESET"]) + encode(["GET", "b"]) + b"*2\r\n$4\r\nECHO")
        assert [control.read(), control.read()] == [OK, b"_\r\n"]
        control.send_bytes(b"\r\n$2\r\nhi\r\n")
        assert control.read() == b"$2\r\nhi\r\n"
        assert control.call("CLIENT", "GETNAME") == b"$5\r\nsuite\r\n"
        assert [role(port) for port in ports] == [b"master"] * 3 + [b"slave"] * 3
        assert [ask(port, "CLUSTER", "MYID") for port in ports] == ids
        assert ask(ports[1], "SET", "c", "2", "NX") == OK
        assert control.call("FAULT", "EVENTS") == b"*0\r\n"

    def test_the_kept_connection_belongs_to_the_new_server(
        self, ports: list[int], control: RawClient
    ) -> None:
        for _ in range(2):
            control.call("FAULT", "NODE", ports[5], "KILL")
            assert control.call("FAULT", "RESET") == OK
        ask(ports[1], "FAULT", "NODE", ports[0], "RESTART")
        with pytest.raises(ConnectionClosedError):
            control.read()
        assert ask(ports[1], "FAULT", "WAIT") == OK

    def test_sets_the_clock_back(self, ports: list[int], control: RawClient) -> None:
        before = int(parse(control.call("TIME")).items[0].value)
        assert control.call("FAULT", "CLOCK", "ADVANCE", 20_000) == OK
        assert control.call("FAULT", "RESET") == OK
        assert int(parse(control.call("TIME")).items[0].value) < before + 15


class TestWait:
    def test_names_the_obstacle_after_the_time_limit(self, ports: list[int], control: RawClient) -> None:
        for port in (ports[1], ports[4]):
            control.call("FAULT", "NODE", port, "KILL")
        assert b"and its replica 127.0.0.1:%d is down." % ports[4] in control.call("FAULT", "WAIT", 20)

    def test_outlasts_a_manual_failover_of_its_own_node(self, ports: list[int], control: RawClient) -> None:
        assert ask(ports[3], "CLUSTER", "FAILOVER") == OK
        assert control.call("FAULT", "WAIT") == OK
        assert (role(ports[0]), role(ports[3])) == (b"slave", b"master")


class TestMigrate:
    def test_stops_half_way_and_finishes(self, ports: list[int], control: RawClient) -> None:
        for key in KEYS:
            ask(ports[1], "SET", key, key, "EX", 1000)
        assert control.call("FAULT", "MIGRATE", "KEY", "c", "TO", ports[0], "HALF") == b":%d\r\n" % ports[0]
        assert ask(ports[1], "GET", KEYS[0]) == b"-ASK 7365 127.0.0.1:%d\r\n" % ports[0]
        assert ask(ports[1], "MGET", *KEYS).startswith(b"-TRYAGAIN")
        assert ask(ports[1], "DBSIZE") == b":2\r\n"
        assert control.call("FAULT", "MIGRATE", "KEY", "c") == b":%d\r\n" % ports[0]
        assert ask(ports[1], "GET", KEYS[3]) == b"-MOVED 7365 127.0.0.1:%d\r\n" % ports[0]
        assert [each.value.decode() for each in parse(control.call("MGET", *KEYS)).items] == KEYS
        assert 900 < int(control.call("TTL", KEYS[0])[1:]) <= 1000

    def test_moves_a_range_to_the_next_primary(self, ports: list[int], control: RawClient) -> None:
        ask(ports[1], "SET", "c", "1")
        assert control.call("FAULT", "MIGRATE", "SLOT", 7360, 7369) == b":%d\r\n" % ports[2]
        assert control.call("FAULT", "WAIT") == OK
        assert b"slave" in ask(ports[5], "ROLE")
        assert b" 7360-7369 " in ask(ports[5], "CLUSTER", "NODES")
        assert ask(ports[2], "TTL", "c") == b":-1\r\n"

    def test_refuses_what_is_impossible(self, ports: list[int], control: RawClient) -> None:
        assert b"no primary is running on port" in control.call(
            "FAULT", "MIGRATE", "KEY", "c", "TO", ports[3]
        )
        for wrong in (["SLOT", 5], ["SLOT", 2, 1], ["KEY", "c", "TO"], ["KEY", "c", "SOON"], ["c", "c"]):
            assert control.call("FAULT", "MIGRATE", *wrong).startswith(b"-ERR")
        control.call("FAULT", "NODE", ports[1], "KILL")
        assert b"no running node owns slot 5461" in control.call("FAULT", "MIGRATE", "SLOT", 5460, 5461)
        assert b" 0-5460\n" in control.call("CLUSTER", "NODES")


def test_events_with_fields_are_maps(ports: list[int], control: RawClient) -> None:
    for _ in range(2):
        control.call("GET", "c")
    with redis.Redis("127.0.0.1", port=ports[0], protocol=3, decode_responses=True) as client:
        (event,) = client.execute_command("FAULT", "EVENTS", "fields")
    moved = f"MOVED 7365 127.0.0.1:{ports[1]}"
    assert event.pop("time-ms") >= 0
    assert event == {
        "node": f"127.0.0.1:{ports[0]}",
        "kind": "error_reply",
        "fields": {"command": "GET", "code": "MOVED", "message": moved},
        "count": 2,
        "text": f"error to a client: GET: {moved}",
    }
    for wrong in (["KINDS"], ["FIELDS", "FIELDS"]):
        assert control.call("FAULT", "EVENTS", *wrong).startswith(b"-ERR syntax error: unexpected ")


@pytest.mark.level(3)
def test_events_tell_a_failover(ports: list[int], control: RawClient) -> None:
    control.call("FAULT", "NODE", ports[1], "KILL")
    control.call("FAULT", "WAIT")
    story = [each.value.decode().split("s ", 1)[1] for each in parse(control.call("FAULT", "EVENTS")).items]
    assert story[0] == f"127.0.0.1:{ports[1]} is killed"
    assert any(line.startswith(f"127.0.0.1:{ports[4]} is a primary, epoch") for line in story)


@pytest.mark.level(3)
@pytest.mark.parametrize("version", [{}, {"valkey_version": "9.1"}], ids=["redis", "valkey"])
def test_wait_outlasts_a_failover_by_sentinels(version: dict[str, str]) -> None:
    with SentinelGroup(config=ALLOWED, down_after_ms=200, **version) as group:
        with RawClient(group.replicas[0].port) as control:
            control.call("FAULT", "NODE", port := group.primary.port, "KILL")
            assert control.call("FAULT", "WAIT") == OK
        assert group.primary.port != port


def test_nothing_waits_inside_a_transaction(control: RawClient) -> None:
    for words in (["MULTI"], ["FAULT", "RESET"], ["FAULT", "WAIT"]):
        control.call(*words)
    assert control.call("EXEC").count(b"not possible inside a transaction") == 2


@pytest.mark.parametrize("version", ["7.2", "8.6"])
def test_reset_keeps_login_and_database_over_tls(version: str) -> None:
    config = {**ALLOWED, "requirepass": "secret"}
    with Server(config=config, tls=True, redis_version=version) as server:
        client = server.client(db=3, single_connection_client=True)
        address = client.client_info()["addr"]
        client.replicaof("127.0.0.1", 1)
        assert client.execute_command("FAULT", "RESET") == b"OK"
        assert client.set("key", "value")
        assert (client.client_info()["addr"], client.client_info()["db"]) == (address, 3)
        with pytest.raises(redis.ResponseError, match="only be moved in a cluster"):
            client.execute_command("FAULT", "MIGRATE", "KEY", "key")


def test_reset_keeps_a_direct_connection() -> None:
    with Server(config=ALLOWED) as server:
        client = server.client(single_connection_client=True)
        client.client_setname("suite")
        client.replicaof("127.0.0.1", 1)
        assert client.execute_command("FAULT", "RESET") == b"OK"
        assert client.client_getname() == "suite"
        assert client.set("key", "value")


@pytest.mark.level(3)
class TestOtherNodesOfUp:
    def test_standalone(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--standalone") as (_, [port]), RawClient(port) as control:
            for change in (["SAVE"], ["REPLICAOF", "127.0.0.1", "1"]):
                assert control.call("SET", "key", "value", "NX") == OK
                control.call(*change)
                assert control.call("FAULT", "RESET") == OK
            assert control.call("FAULT", "WAIT") == OK
            assert control.call("DBSIZE") == b":0\r\n"

    def test_sentinels(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--sentinels", "3") as (_, ports), RawClient(ports[1]) as control:
            ask(ports[0], "SET", "key", "value")
            assert control.call("FAULT", "RESET") == OK
            assert control.call("DBSIZE") == b":0\r\n"
            control.call("FAULT", "NODE", ports[0], "KILL")
            assert b"is down. The sentinels suspect it after" in control.call("FAULT", "WAIT", 1)
            assert control.call("FAULT", "RESET") == OK
            assert control.call("FAULT", "WAIT", 0) == OK
            assert [role(port) for port in ports[:3]] == [b"master", b"slave", b"slave"]

    @pytest.mark.skipif(not Path("/proc/self").exists(), reason="reads /proc")
    def test_servers_that_were_reset_are_freed(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path) as (process, ports), RawClient(ports[0]) as control:
            pages = []
            for _ in range(3):
                for _ in range(20):
                    control.call("FAULT", "NODE", ports[1], "KILL")
                    assert control.call("FAULT", "RESET") == OK
                pages.append(int(Path(f"/proc/{process.process.pid}/statm").read_text().split()[1]))
            assert (pages[2] - pages[0]) * mmap.PAGESIZE < 20 << 20  # 40 sets of servers take 44 MB

    def test_a_replaced_node_comes_back(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--maint-notifications", "yes") as (_, ports):
            added = int(parse(ask(ports[0], "FAULT", "NODE", ports[1], "REPLACE")).items[1].value)
            with RawClient(added) as control:
                assert control.call("FAULT", "RESET") == OK
                assert b"cluster_known_nodes:6" in control.call("CLUSTER", "INFO")
            assert role(ports[1]) == b"master"

    def test_data_in_a_directory_is_not_reset(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--standalone", "--dir", "kept") as (_, [port]):
            ask(port, "SET", "key", "value")
            assert b"with --dir are not reset" in ask(port, "FAULT", "RESET")
            assert ask(port, "DBSIZE") == b":1\r\n"

    def test_processes_tell_their_story_and_refuse_to_move_time(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--processes") as (process, ports):
            reply = ask(ports[0], "FAULT", "CLOCK", "ADVANCE", 1)
            assert reply == b"-ERR cannot change the nodes' clock with --processes\r\n"
            ask(ports[4], "CLUSTER", "FAILOVER")
            process.wait_for(told := f"127.0.0.1:{ports[4]} is a primary")
            assert told.encode() in ask(ports[0], "FAULT", "EVENTS")
            maps = ask(ports[0], "FAULT", "EVENTS", "FIELDS")
            assert b"became_primary\r\n$6\r\nfields\r\n*2\r\n$5\r\nepoch\r\n:" in maps

    def test_the_terminal_tells_the_story_instead_of_the_log(self, tmp_path: Path) -> None:
        with up_with_faults(tmp_path, "--cluster-node-timeout", "500") as (process, ports):
            ask(ports[0], "FAULT", "NODE", ports[1], "KILL")
            ask(ports[0], "GET", "c")
            assert ask(ports[0], "FAULT", "WAIT") == OK
            text = process.text()
            for told in ("is killed", "asks for votes", "is a primary, epoch", "cluster state: ok"):
                assert told in text
            assert " # " not in text
            assert "MOVED" not in text


@pytest.mark.parametrize("bug", [KeyError, RuntimeError, RecursionError])
async def test_a_bug_of_ours_is_no_error_reply(bug: type[Exception], monkeypatch: pytest.MonkeyPatch) -> None:
    def move(*arguments: object) -> None:
        raise bug("bug")

    failures = []
    asyncio.get_running_loop().set_exception_handler(
        lambda loop, context: failures.append(context["exception"])
    )
    monkeypatch.setattr("pyredis_cluster.deployment.cluster.move_steps.choose_group", move)
    async with (
        Cluster(config=ALLOWED) as cluster,
        peer(cluster.nodes[0].port) as client,
    ):
        with pytest.raises(ConnectionClosedError):
            await client.call("FAULT", "MIGRATE", "KEY", "c")
    assert list(map(repr, failures)) == [repr(bug("bug"))]
