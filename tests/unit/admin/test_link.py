"""Links keep the codes of errors, which redis-py removes from some, and never leave out TLS."""

from __future__ import annotations

import contextlib

import pytest
from redis._parsers import _RESP2Parser

from pyredis_cluster.admin import link as links
from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import UnreachableError
from pyredis_cluster.admin.link import Credentials, NodeLink, _text_of
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.admin.tls_connection import _TlsConnection


@pytest.mark.parametrize(
    "text",
    [
        "NOAUTH Authentication required.",
        "WRONGPASS invalid username-password pair or user is disabled.",
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?",
        "NOPERM User default has no permissions to run the 'cluster|nodes' command",
        "LOADING Redis is loading the dataset in memory",
        "WRONGTYPE Operation against a key holding the wrong kind of value",
        "MOVED 1 127.0.0.1:7000",
        "ERR unknown command 'X', with args beginning with: ",
    ],
)
def test_text(text: str) -> None:
    assert _text_of(_RESP2Parser.parse_error(text)) == text


def test_no_password_is_sent_if_redis_py_connects_without_our_tls(monkeypatch, redis_server) -> None:
    monkeypatch.delattr(_TlsConnection, "_connect")
    with pytest.raises(UnreachableError, match="without TLS"):
        NodeLink(Address("127.0.0.1", redis_server.port, 0), Credentials(password="secret", tls=TlsOptions()))
    assert b"total_net_input_bytes:0\r" in redis_server.run("INFO", "stats")


@pytest.fixture
def impatient_link(monkeypatch, redis_server):
    """A link that has had its first reply, and waits half a second for later ones."""
    monkeypatch.setattr(links, "_REPLY_LIMIT_S", 0.5)
    address = Address("127.0.0.1", redis_server.port, 0)
    with contextlib.closing(NodeLink(address, Credentials(), connect_limit_s=0.5)) as link:
        link.call("PING")
        yield link


@pytest.mark.level(2)
def test_a_node_that_falls_silent_is_named(impatient_link, redis_server) -> None:
    with pytest.raises(UnreachableError, match=f"127.0.0.1:{redis_server.port} does not answer"):
        impatient_link.call("BLPOP", "nothing", 5)


@pytest.mark.level(2)
def test_a_batch_with_migrate_may_take_its_timeout_in_addition(impatient_link, redis_server) -> None:
    migrate = ("MIGRATE", "127.0.0.1", redis_server.port, "nothing", 0, 60_000)
    assert impatient_link.call_all([("BLPOP", "nothing", "0.7"), migrate]) == [None, b"NOKEY"]


@pytest.mark.level(2)
def test_the_time_limit_can_be_lifted(impatient_link) -> None:
    impatient_link.lift_time_limit()
    assert impatient_link.call("BLPOP", "nothing", "0.7") is None
