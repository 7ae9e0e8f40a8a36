"""The control address of `up` and `run`: who may use it, what it accepts, and FAULT NODES."""

import json
import socket
import subprocess
import sys
from urllib.parse import urlsplit

import pytest
import redis

from tests.deployment.drivers import RefusedError, ask
from tests.support.program import wait_until
from tests.support.servers import our_program
from tests.support.up import up_with_control
from tests.support.wire import RawClient

pytestmark = pytest.mark.level(2)

HOSTINGS = [
    pytest.param([], id="local"),
    pytest.param(["--processes"], id="processes", marks=pytest.mark.level(3)),
]


def connect(url):
    return redis.from_url(url, decode_responses=True, protocol=3, socket_timeout=90, retry=None)


def fault(control, *words):
    return control.execute_command("FAULT", *words)


def addresses(nodes):
    return [node["address"] for node in nodes]


@pytest.fixture(scope="module")
def running_cluster(tmp_path_factory):
    with (
        up_with_control(tmp_path_factory.mktemp("up"), "--primaries", "3") as (_, ports, url),
        connect(url) as client,
    ):
        yield client, ports, urlsplit(url)


@pytest.fixture
def control(running_cluster):
    client, _, _ = running_cluster
    fault(client, "RESET")
    return client


@pytest.fixture
def ports(running_cluster):
    return running_cluster[1]


@pytest.fixture
def url(running_cluster):
    return running_cluster[2]


def test_a_client_without_the_password_can_do_nothing(control, ports, url):
    names = control.command_list()
    with RawClient(url.port) as stranger:
        for name in {*names, "get", "nonsense"} - {"auth", "hello", "quit", "reset"}:
            assert stranger.call(*name.split("|"), ports[0], "KILL").startswith(b"-NOAUTH"), name
        assert stranger.call("HELLO", 3).startswith(b"-NOAUTH")
        assert stranger.call("AUTH", "default", "guessed").startswith(b"-WRONGPASS")
        stranger.call("RESET")
        assert stranger.call("FAULT", "NODE", ports[0], "KILL").startswith(b"-NOAUTH")
    assert "fault|node" in names
    assert ask(ports[0], "PING") == b"PONG"


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        ("GET cart", "Send 'GET' to a node: `run` sets REDIS_URL"),
        ("JSON.GET cart", "Send 'JSON.GET' to a node"),
        ("CLUSTER SLOTS", "Connect to it with an ordinary client"),
        ("SHUTDOWN", "Send 'SHUTDOWN' to a node"),
        ("CLIENT PAUSE 1000", "Send 'CLIENT PAUSE' to a node"),
        ("FAULT DISKFULL", "send FAULT NODE <node> DISKFULL instead"),
        ("FAULT WIRE BLOCK BOTH", "send FAULT NODE <node> WIRE instead"),
        ("FAULT HEAL 1", "send FAULT NODE <node> HEAL instead"),
    ],
)
def test_a_request_for_a_node_is_told_where_it_belongs(control, words, advice):
    with pytest.raises(redis.ResponseError, match=advice):
        control.execute_command(*words.split())
    assert fault(control, "EVENTS") == []


@pytest.mark.parametrize("words", ["TRACKING ON OPTIN", "NO-EVICT ON", "NO-TOUCH ON", "SETNAME tests"])
def test_the_client_commands_of_a_handshake_are_accepted(url, words):
    with RawClient(url.port) as client:
        client.call("HELLO", 3, "AUTH", url.username, url.password)
        assert client.call("CLIENT", *words.split()) == b"+OK\r\n"
        assert client.call("FAULT", "HEAL") == b":0\r\n"


def test_the_fault_of_one_node_reaches_only_that_node(control, ports):
    first, second = (f"127.0.0.1:{port}" for port in ports[:2])
    number = fault(control, "NODE", first, "REPLY", "ERROR", "BUSY later", "COMMAND", "ping")
    with pytest.raises(RefusedError, match="BUSY later"):
        ask(ports[0], "PING")
    assert ask(ports[1], "PING") == b"PONG"
    assert [each["id"] for each in fault(control, "NODE", first, "LIST")] == [number]
    assert fault(control, "NODE", second, "HEAL", "ALL") == 0
    assert fault(control, "NODE", first, "HEAL", number) == 1
    assert ask(ports[0], "PING") == b"PONG"


def test_it_answers_while_all_nodes_are_paused_cut_off_and_frozen(control, ports):
    fault(control, "CLOCK", "FREEZE")
    for port in ports:
        fault(control, "NODE", port, "PAUSE")
        fault(control, "NODE", port, "BLACKHOLE", 0)
    assert all(node["paused"] for node in fault(control, "NODES"))
    assert fault(control, "HEAL") == len(ports)
    assert ask(ports[0], "PING") == b"PONG"


def test_nodes_are_listed_with_role_slots_and_version(control, ports):
    fault(control, "NODE", ports[3], "REBOOT", "VALKEY-VERSION", "8.1")
    fault(control, "NODE", ports[4], "KILL")
    nodes = fault(control, "NODES")
    assert addresses(nodes) == [f"127.0.0.1:{port}" for port in ports]
    assert nodes[0] == {
        "address": f"127.0.0.1:{ports[0]}",
        "role": "primary",
        "primary": None,
        "slots": [[0, 5460]],
        "product": "redis",
        "version": "7.2.11",
        "running": 1,
        "paused": 0,
    }
    assert (nodes[3]["role"], nodes[3]["primary"]) == ("replica", nodes[0]["address"])
    assert (nodes[3]["product"], nodes[3]["version"][:4]) == ("valkey", "8.1.")
    assert (nodes[4]["running"], nodes[4]["paused"], nodes[4]["role"]) == (0, 0, None)


def test_the_shard_of_a_key_follows_failovers_and_migrations(control):
    def shard():
        return addresses(fault(control, "NODES", "KEY", "b"))

    everyone = addresses(fault(control, "NODES"))
    primary, replica = shard()
    assert (primary, replica) == (everyone[0], everyone[3])
    fault(control, "NODE", primary, "KILL")
    assert shard() == [primary, replica]
    fault(control, "FAILOVER", replica, "FORCE")
    assert shard() == [replica, primary]
    fault(control, "MIGRATE", "KEY", "b", "TO", everyone[1])
    assert shard() == [everyone[1], everyone[4]]


@pytest.mark.parametrize("hosting", HOSTINGS)
def test_with_sentinels_a_key_is_on_the_servers_and_a_sentinel_takes_faults(hosting, tmp_path):
    options = "--sentinels", "1", "--replicas", "1", *hosting
    with up_with_control(tmp_path, *options) as (_, _, url), connect(url) as control:
        primary, replica, sentinel = fault(control, "NODES")
        assert [primary["role"], replica["role"], sentinel["role"]] == ["primary", "replica", "sentinel"]
        fault(control, "FAILOVER", replica["address"])
        assert addresses(fault(control, "NODES", "KEY", "b")) == addresses([replica, primary])
        fault(control, "NODE", sentinel["address"], "REPLY", "ERROR", "BUSY later")
        with pytest.raises(RefusedError, match="BUSY later"):
            ask(int(sentinel["address"].rpartition(":")[2]), "PING")
        fault(control, "NODE", sentinel["address"], "KILL")
        fault(control, "NODE", replica["address"], "KILL")
        assert addresses(fault(control, "NODES", "KEY", "b")) == addresses([replica, primary])


@pytest.mark.parametrize("hosting", HOSTINGS)
def test_up_outlives_its_only_server_and_protects_its_directory(hosting, tmp_path):
    options = "--standalone", "--dir", "data", "--bind", "0.0.0.0", "--requirepass", "secret", *hosting
    with up_with_control(tmp_path, *options) as (_, (port,), url), connect(url) as control:
        assert urlsplit(url).password != "secret"
        with pytest.raises(OSError):  # noqa: PT011
            socket.create_connection(("127.0.0.2", urlsplit(url).port), timeout=1).close()
        with redis.Redis(port=port, password="secret") as client:
            client.set("cart", "3 apples")
        fault(control, "NODE", port, "STOP")
        for words in (["RESET"], ["NODE", port, "START", "LOSE-FILES"]):
            with pytest.raises(redis.ResponseError, match="nodes with --dir"):
                fault(control, *words)
        fault(control, "NODE", port, "START")
        with redis.Redis(port=port, password="secret") as client:
            assert client.get("cart") == b"3 apples"


@pytest.mark.level(3)
@pytest.mark.parametrize("hosting", HOSTINGS)
def test_up_ends_with_its_only_server_if_the_control_address_was_not_used(hosting, tmp_path):
    with up_with_control(tmp_path, "--standalone", *hosting) as (up, (port,), _):
        assert ask(port, "FAULT", "NODE", port, "KILL") == b"OK"
        wait_until(lambda: up.process.poll() is not None)


@pytest.mark.parametrize(("enabled", "is_set"), [("yes", True), ("no", False)])
def test_run_sets_the_variable_only_if_fault_is_enabled(enabled, is_set, monkeypatch):
    monkeypatch.setenv("REDIS_CONTROL_URL", "redis://inherited")
    script = "import json, os; print(json.dumps(os.environ.get('REDIS_CONTROL_URL')))"
    options = "--standalone", "--enable-fault-command", enabled
    words = [*our_program().argv, "run", *options, "--", sys.executable, "-c", script]
    url = json.loads(subprocess.run(words, capture_output=True, check=True, timeout=60).stdout)
    assert url.startswith("redis://default:") if is_set else url is None
