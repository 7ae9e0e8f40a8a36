"""Links keep the codes of errors, which redis-py removes from some, and never leave out TLS."""

from __future__ import annotations

import pytest
from redis._parsers import _RESP2Parser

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
