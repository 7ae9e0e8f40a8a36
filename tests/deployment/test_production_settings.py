"""Operations on nodes with the settings of production servers, in the fixtures and under `up`."""

import contextlib

import hiredis
import pytest

from pyredis_cluster import Cluster, SentinelGroup, Server
from tests.deployment.drivers import ByFault, ByPython, ask
from tests.deployment.sequences.probe import Probe
from tests.support.up import up_with_faults

pytestmark = pytest.mark.level(2)

SHAPES = {
    "cluster": (Cluster, {"replicas_per_primary": 0}, "--replicas 0"),
    "sentinels": (
        SentinelGroup,
        {"sentinel_config": {"announce-hostnames": True}},
        "--sentinels 3 --replicas 2",
    ),
    "endpoint": (
        SentinelGroup,
        {"sentinels": 0, "endpoint": True, "down_after_ms": 100},
        "--standalone --replicas 2 --endpoint --down-after-ms 500",
    ),
}
ANNOUNCED_NAME = {"replica-announce-ip": "localhost", "bind": "127.0.0.1 -::1"}


@pytest.fixture(params=["fixture", pytest.param("up", marks=pytest.mark.level(3))])
def deploy(request, tmp_path):
    """A function that starts a shape with some directives, and returns its driver."""

    def start(shape, config):
        kind, options, words = SHAPES[shape]
        if request.param == "fixture":
            return ByPython(stack.enter_context(kind(**options, config=config)))
        directives = [word for name, value in config.items() for word in (f"--{name}", value)]
        _, ports = stack.enter_context(up_with_faults(tmp_path, "--processes", *words.split(), *directives))
        return ByFault(ports)

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture
def probe():
    with contextlib.closing(Probe()) as probe:
        yield probe


def test_sentinels_know_each_server_once_if_servers_announce_a_name(deploy, probe):
    nodes = deploy("sentinels", ANNOUNCED_NAME)
    servers, sentinels = nodes.ports[:3], nodes.ports[3:]
    servers.append(nodes.add(None))
    nodes.fail_over(None)
    nodes.wait()
    primary = probe.ask_for_primary(servers[0])
    assert primary != servers[0]
    for sentinel in sentinels:
        assert sorted([primary, *probe.list_ports(sentinel, "REPLICAS")]) == sorted(servers)


def test_a_failover_without_sentinels_finds_a_replica_that_announces_a_name(deploy, probe):
    nodes = deploy("endpoint", ANNOUNCED_NAME)
    nodes.fail_over(None)
    assert probe.ask_for_primary(nodes.ports[0]) in nodes.ports[1:]


async def test_a_partition_cuts_off_a_replica_that_knows_its_primary_by_name():
    async with SentinelGroup(replicas=1, sentinels=0) as group:
        primary, replica = group.nodes
        replica.run("REPLICAOF", "localhost", primary.port)
        await group.wait_ready(limit_s=10)
        group.partition([primary], [replica])
        primary.run("SET", "b", 1)
        await group.clock.advance(2)
        assert replica.run("DBSIZE") == 0


@pytest.mark.parametrize("priority", [0, 200])
@pytest.mark.parametrize("is_planned", [True, False], ids=["planned", "outage"])
def test_a_failover_without_sentinels_respects_the_priority(deploy, probe, priority, is_planned):
    nodes = deploy("endpoint", {"repl-ping-replica-period": "3600"})  # This keeps the offsets equal.
    old, avoided, preferred = nodes.ports
    nodes.port = preferred
    ask(avoided, "CONFIG", "SET", "replica-priority", priority)
    if is_planned:
        nodes.fail_over(None)
    else:
        nodes.kill(old)
    nodes.wait()
    assert probe.ask_for_primary(avoided) == preferred


async def test_there_is_no_failover_if_all_replicas_have_priority_0():
    async with SentinelGroup(sentinels=0, endpoint=True, config={"replica-priority": 0}) as group:
        with pytest.raises(LookupError, match="replica-priority 0"):
            await group.fail_over()
        group.primary.kill()
        await group.clock.advance(3)
        with pytest.raises(TimeoutError, match="replica-priority 0"):
            await group.wait_ready(limit_s=0.1)


def test_a_new_primary_gets_the_functions_of_the_cluster(deploy):
    nodes = deploy("cluster", {})
    library = "#!lua name=greetings\nredis.register_function('greet', function() return 'hello' end)"
    for port in nodes.ports:
        ask(port, "FUNCTION", "LOAD", library)
    assert ask(nodes.add(None), "FCALL", "greet", 0) == b"hello"


async def test_run_counts_as_a_local_client():
    async with Server(
        config={"enable-debug-command": "local", "enable-protected-configs": "local"}
    ) as server:
        assert server.run("DEBUG", "POPULATE", 3) == b"OK"
        assert server.run("CONFIG", "SET", "dbfilename", "other.rdb") == b"OK"
    async with Server(config={"enable-debug-command": "no"}) as server:
        with pytest.raises(hiredis.ReplyError, match="DEBUG command not allowed"):
            server.run("DEBUG", "POPULATE", 3)
