"""A user's first tests after an installation from wheels alone. `.ci/pythons` runs them on each Python."""

from __future__ import annotations

import importlib.util
import socket
import ssl
import sys

import pytest


def test_the_cluster_server_and_sentinel_fixtures_serve_clients_that_are_never_closed(
    redis_cluster, redis_server, redis_sentinel
):
    for servers in (redis_cluster, redis_server, redis_sentinel):
        assert servers.client().set("key", "value")


def test_restore_accepts_an_lzf_compressed_payload(redis_server):
    redis_server.run("RESTORE", "key", 0, b"\x00\xc3\x05@d\x00x\xe0Z\x00\x09\x00M77\x81G\x19Vl")
    assert redis_server.run("GET", "key") == b"x" * 100


def test_dump_compresses_values_before_python_3_14_where_liblzf_is_installed_by_default(redis_server):
    has_liblzf = importlib.util.find_spec("lzf") is not None
    assert has_liblzf == (sys.version_info < (3, 14))
    redis_server.run("SET", "key", "abc" * 1000)
    payload = redis_server.run("DUMP", "key")
    assert (len(payload) < 100) == has_liblzf
    redis_server.run("RESTORE", "copy", 0, payload)
    assert redis_server.run("GET", "copy") == b"abc" * 1000


def test_lua_scripts_run(redis_server):
    assert redis_server.run("EVAL", "return 1", 0) == 1


@pytest.mark.redis_server(tls=True, config={"tls-session-cache-timeout": 77})
def test_tls_session_cache_timeout_sets_the_ticket_lifetime_through_direct_openssl_calls(redis_server):
    from pyredis_cluster.server.tls.openssl import _TESTED_PYTHONS

    assert sys.version_info[:2] in _TESTED_PYTHONS
    files = redis_server.certificates
    context = ssl.create_default_context(cafile=files.ca)
    context.load_cert_chain(files.client, files.client_key)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with (
        socket.create_connection((redis_server.host, redis_server.port)) as plain,
        context.wrap_socket(plain, server_hostname="localhost") as client,
    ):
        assert client.session.ticket_lifetime_hint == 77
