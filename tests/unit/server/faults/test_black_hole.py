"""FAULT BLACKHOLE. `tests/integration/test_production_faults.py` compares it with a firewall."""

import socket
import sys

import pytest
import redis

from pyredis_cluster.server.faults import network
from tests.support.wire import ConnectionClosedError, RawClient

pytestmark = pytest.mark.redis_server(config={"enable-fault-command": "yes"})
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops packets")


def client_id(client):
    return int(client.ask("CLIENT", "ID").value)


def test_one_client_is_silent_until_the_time_is_over(redis_server):
    with RawClient(redis_server.port) as control, RawClient(redis_server.port) as client:
        assert control.call("FAULT", "BLACKHOLE", 20_000, "ID", client_id(client)) == b":1\r\n"
        client.send("INCR", "a")
        with RawClient(redis_server.port) as new:
            assert new.call("GET", "a") == b"$-1\r\n"
        redis_server.clock.advance(20)
        assert client.read() == b":1\r\n"


def test_a_client_learns_only_afterwards_that_the_server_has_closed_it(redis_server):
    with RawClient(redis_server.port) as client:
        number = client_id(client)
        redis_server.faults.black_hole(client_id=number)
        assert redis_server.run("CLIENT", "KILL", "ID", number) == 1
        with pytest.raises(TimeoutError):
            client.read(0.05)
        redis_server.heal()
        with pytest.raises(ConnectionClosedError):
            client.read()


@on_linux
def test_the_port_hangs_for_all_but_the_client_that_asks(redis_server):
    with RawClient(redis_server.port) as control:
        control.call("FAULT", "BLACKHOLE", 0)
        with pytest.raises(TimeoutError):
            socket.create_connection((redis_server.host, redis_server.port), 0.1)
        no_retry = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
        with pytest.raises(redis.TimeoutError, match="connecting"):
            redis_server.client(socket_connect_timeout=0.1, retry=no_retry).ping()
        assert b"drops-packets\r\n:1" in control.call("FAULT", "LIST")
        control.call("FAULT", "HEAL")
    assert redis_server.client().ping()


@on_linux
def test_the_options_of_tcp_reach_a_client_of_the_fixture(redis_server):
    options = {"socket_keepalive": True, "socket_keepalive_options": {socket.TCP_USER_TIMEOUT: 100}}
    no_retry = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
    client = redis_server.client(**options, socket_timeout=None, retry=no_retry)
    redis_server.faults.black_hole(client_id=client.client_id())
    with pytest.raises(redis.RedisError, match=r"(?i)timed? ?out"):
        client.get("a")


def test_other_systems_say_that_they_only_hold_back_data(redis_server, monkeypatch):
    monkeypatch.setattr(network, "CAN_DROP", False)
    number = redis_server.faults.black_hole()
    assert redis_server.faults.active[number][b"drops-packets"] == 0
    assert "drops packets only on Linux" in redis_server.log[-1]


@pytest.mark.parametrize(
    ("words", "error"),
    [("-1", "the duration"), ("1 ID 999", "No such client"), ("1 ID x", "CLIENT ID"), ("1 ID", "syntax")],
)
def test_wrong_arguments(redis_server, words, error):
    with pytest.raises(Exception, match=error):
        redis_server.run("FAULT", "BLACKHOLE", *words.split())
    assert not redis_server.faults.active


@pytest.mark.parametrize("arguments", [{"seconds": 0}, {"client_id": 999}, {"client_id": 0}])
def test_wrong_arguments_in_python(redis_server, arguments):
    with pytest.raises(ValueError, match=r"must be above 0|no client|CLIENT ID"):
        redis_server.faults.black_hole(**arguments)
