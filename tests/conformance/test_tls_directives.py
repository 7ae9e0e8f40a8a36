"""CONFIG GET and SET of the `tls-…` directives reply as a real server with TLS does."""

from __future__ import annotations

import pytest

from pyredis_cluster.server.tls.certificates import create_certificates
from tests.support.ports import free_port, release_port
from tests.support.secured import secured
from tests.support.servers import OURS, REDIS_7_2, find_real_servers, skip_without
from tests.support.wire import RawClient

pytestmark = pytest.mark.real_server

CHANGES = """
tls-cert-file nowhere
tls-cert-file {server_key}
tls-cert-file ""
tls-cert-file {client}
tls-cert-file {client} tls-key-file {client_key}
tls-cert-file {server} tls-key-file nowhere
tls-key-file {server_key} tls-cert-file {server}
tls-key-file ""
tls-key-file {ca}
tls-key-file-pass unneeded
tls-client-cert-file {client}
tls-client-key-file {server_key}
tls-client-key-file {client_key}
tls-client-cert-file nowhere
tls-client-cert-file ""
tls-ca-cert-file nowhere
tls-ca-cert-file {server_key}
tls-ca-cert-file ""
tls-ca-cert-dir nowhere
tls-ca-cert-dir ""
tls-protocols SSLv3
tls-protocols "TLSv1.2  TLSv1.3"
tls-protocols "tlsV1.2 TLSv1.3"
tls-protocols ""
tls-ciphers none
tls-ciphers ECDHE-ECDSA-AES128-GCM-SHA256
tls-ciphers DEFAULT:!MEDIUM
tls-ciphersuites none
tls-ciphersuites TLS_AES_128_GCM_SHA256
tls-ciphersuites TLS_AES_128_GCM_SHA256:none
tls-ciphersuites ""
tls-dh-params-file nowhere
tls-dh-params-file {server}
tls-auth-clients maybe
tls-auth-clients OPTIONAL
tls-auth-clients no
tls-prefer-server-ciphers maybe
tls-prefer-server-ciphers yes
tls-session-caching no
tls-session-cache-size -1
tls-session-cache-size 2147483648
tls-session-cache-size 7
tls-session-cache-timeout soon
tls-session-cache-timeout 0
tls-replication no
tls-replication maybe
tls-cluster no
tls-port 65536
tls-port -1
tls-port {taken_port}
tls-port {other_port} tls-cert-file nowhere
tls-port {other_port} tls-protocols TLSv1.2
tls-port 0
tls-cert-file nowhere
tls-port {other_port}
tls-replication yes
"""
"""The arguments of successive CONFIG SET commands, one command per line."""


def arguments(line: str, values: dict[str, object]) -> list[str]:
    """Split a line into arguments, and insert `values` for `{names}`. Quotes allow empty words and spaces."""
    words = line.replace('""', "\0").split('"')
    if len(words) == 3:
        return [*words[0].split(), words[1].format(**values)]
    return [word.replace("\0", "").format(**values) for word in words[0].split()]


def replies(client: RawClient, values: dict[str, object]) -> list[tuple[str, bytes, set[bytes]]]:
    """Run the test's CONFIG SET commands. Returns each with its reply and the resulting `tls-…` directives.

    The server's own ports are replaced by names.
    """
    found = []
    for line in CHANGES.strip().splitlines():
        reply = client.call("CONFIG", "SET", *arguments(line, values))
        pairs = client.call("CONFIG", "GET", "tls-*").split(b"\r\n")[2::2]
        state = {name + b" " + value for name, value in zip(pairs[::2], pairs[1::2], strict=True)}
        own = str(values["tls_port"]).encode(), str(values["other_port"]).encode()
        found.append((line, reply, {_without(each, own) for each in state}))
    return found


def _without(text: bytes, ports: tuple[bytes, bytes]) -> bytes:
    return text.replace(ports[0], b"PORT").replace(ports[1], b"OTHER")


def test_replies_and_values(tmp_path_factory: pytest.TempPathFactory) -> None:
    if REDIS_7_2 not in find_real_servers():
        skip_without(REDIS_7_2)
    files = create_certificates(str(tmp_path_factory.mktemp("tls")))
    outcomes = []
    with secured([REDIS_7_2, OURS], files) as servers:
        for each in servers:
            other_port = free_port()
            values = {
                **files._asdict(),
                "tls_port": each.tls_port,
                "other_port": other_port,
                "taken_port": servers[0].server.port,
            }
            with each.server.connect() as client:
                outcomes.append(replies(client, values))
            release_port(other_port)
    theirs, ours = outcomes
    for expected, found in zip(theirs, ours, strict=True):
        assert found == expected
