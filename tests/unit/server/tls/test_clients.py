"""Clients with TLS, and the effects of directives about certificates, ciphers and sessions."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import shutil
import ssl
import subprocess
import weakref
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pyredis_cluster.server.tls import openssl
from pyredis_cluster.server.tls.certificates import Certificates
from tests.support.inloop import TestServer, peer, refused_start, serving, until
from tests.support.ports import free_port, release_port
from tests.support.servers import skip_without
from tests.support.wire import ConnectionClosedError
from tests.unit.server.tls.conftest import locked

PONG = b"+PONG\r\n"
OK = b"+OK\r\n"

calls_openssl = pytest.mark.skipif(
    not openssl._is_tested_build(), reason="this build of Python cannot call its OpenSSL library"
)


def client_context(files: Certificates, *, with_certificate: bool = True) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=files.ca)
    if with_certificate:
        context.load_cert_chain(files.client, files.client_key)
    return context


@contextlib.asynccontextmanager
async def serving_tls(files: Certificates, **directives: object) -> AsyncIterator[TestServer]:
    port = free_port()
    try:
        async with serving(**{"tls_port": port, **files.directives, **directives}) as server:
            yield server
    finally:
        release_port(port)


async def is_refused(server: TestServer, context: ssl.SSLContext) -> bool:
    # With TLS 1.3 a client only learns that its certificate is missing when it reads.
    try:
        async with peer(server, tls=context) as client:
            assert await client.call("PING") == PONG
    except (ssl.SSLError, ConnectionError, ConnectionClosedError):
        return True
    return False


@pytest.mark.both_loops
async def test_tls_and_plain_text_side_by_side(certificates: Certificates) -> None:
    async with serving_tls(certificates) as server:
        async with peer(server) as plain, peer(server, tls=client_context(certificates)) as secure:
            assert await plain.call("SET", "key", "value") == OK
            assert await secure.call("GET", "key") == b"$5\r\nvalue\r\n"
            assert await secure.call("QUIT") == OK
            assert await secure.read_to_end() == b""
        assert server.listeners.kinds == ["tcp", "tls"]


@pytest.mark.parametrize("size", [0, 1, 16383, 16384, 16385, 70_000, 3_000_000])
@pytest.mark.both_loops
async def test_values_of_any_size_pass(certificates: Certificates, size: int) -> None:
    value = bytes(range(256)) * (size // 256 + 1)
    value = value[:size]
    async with (
        serving_tls(certificates) as server,
        peer(server, tls=client_context(certificates)) as client,
    ):
        assert await client.call("SET", "key", value) == OK
        assert await client.call("GET", "key") == b"$%d\r\n%b\r\n" % (size, value)


async def test_requests_sent_with_the_end_of_the_handshake(certificates: Certificates) -> None:
    async with serving_tls(certificates) as server, peer(server, tls=client_context(certificates)) as client:
        client.send(b"PING\r\n" * 5000)
        for _ in range(5000):
            assert await client.read() == PONG


@pytest.mark.parametrize(
    ("auth", "own", "none", "strange"),
    [("yes", True, False, False), ("optional", True, True, False), ("no", True, True, True)],
)
async def test_certificates_of_clients(
    certificates: Certificates,
    strange_certificates: Certificates,
    auth: str,
    own: bool,
    none: bool,
    strange: bool,
) -> None:
    stranger = ssl.create_default_context(cafile=certificates.ca)
    stranger.load_cert_chain(strange_certificates.client, strange_certificates.client_key)
    async with serving_tls(certificates, tls_auth_clients=auth) as server:
        assert await is_refused(server, client_context(certificates)) is not own
        assert await is_refused(server, client_context(certificates, with_certificate=False)) is not none
        assert await is_refused(server, stranger) is not strange
        failures = [line for line in server.logged() if line.startswith("Error accepting a client connec")]
        assert len(failures) == [own, none, strange].count(False)
        await until(lambda: not server.clients.connections)


async def test_a_client_counts_while_it_shakes_hands(certificates: Certificates) -> None:
    async with serving_tls(certificates, maxclients=2) as server:
        port = server.config.integer("tls-port")
        async with peer(server) as plain:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            await until(lambda: len(server.clients.connections) == 2)
            assert await is_refused(server, client_context(certificates))
            writer.write(b"PING\r\n")  # not a handshake
            await reader.read()
            await until(lambda: len(server.clients.connections) == 1)
            writer.close()
            assert await plain.call("PING") == PONG
        assert not await is_refused(server, client_context(certificates))


async def negotiated(server: TestServer, context: ssl.SSLContext) -> tuple[str, str]:
    async with peer(server, tls=context) as client:
        assert await client.call("PING") == PONG
        cipher, version, _ = client.writer.get_extra_info("cipher")
        return version, cipher


@calls_openssl
async def test_protocols_and_ciphers(certificates: Certificates) -> None:
    context = client_context(certificates)
    async with serving_tls(certificates) as server, peer(server) as admin:
        assert (await negotiated(server, context))[0] == "TLSv1.3"
        assert await admin.call("CONFIG", "SET", "tls-ciphersuites", "TLS_CHACHA20_POLY1305_SHA256") == OK
        assert await negotiated(server, context) == ("TLSv1.3", "TLS_CHACHA20_POLY1305_SHA256")
        cipher = "ECDHE-ECDSA-AES128-GCM-SHA256"
        assert await admin.call("CONFIG", "SET", "tls-protocols", "TLSv1.2", "tls-ciphers", cipher) == OK
        assert (await negotiated(server, context))[1] == cipher
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        assert await is_refused(server, context)


async def test_the_order_of_the_server(certificates: Certificates) -> None:
    context = client_context(certificates)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384")
    ciphers = "ECDHE-ECDSA-AES256-GCM-SHA384:ECDHE-ECDSA-AES128-GCM-SHA256"
    async with serving_tls(certificates, tls_ciphers=ciphers) as server, peer(server) as admin:
        assert "AES128" in (await negotiated(server, context))[1]
        assert await admin.call("CONFIG", "SET", "tls-prefer-server-ciphers", "yes") == OK
        assert "AES256" in (await negotiated(server, context))[1]


@pytest.mark.both_loops
async def test_a_killed_client_sees_an_orderly_end(certificates: Certificates) -> None:
    """The server sends `close_notify`. Without it, clients would report an attack."""
    async with serving_tls(certificates) as server, peer(server) as admin:
        tls, incoming, _, reader, writer = await shaken_hands(server, client_context(certificates))
        # Let the server send its session tickets first: on Windows, `abort` drops all but the first write.
        incoming.write(await reader.read(65536))
        assert await admin.call("PING") == PONG
        assert await admin.call("CLIENT", "KILL", "SKIPME", "yes") == b":1\r\n"
        incoming.write(await reader.read())
        assert tls.read(1) == b""  # without `close_notify`, this raises SSLWantReadError
        writer.close()


@pytest.mark.both_loops
async def test_a_client_that_says_goodbye_is_answered(certificates: Certificates) -> None:
    async with serving_tls(certificates) as server:
        tls, incoming, outgoing, reader, writer = await shaken_hands(server, client_context(certificates))
        with pytest.raises(ssl.SSLWantReadError):
            tls.unwrap()
        writer.write(outgoing.read())
        incoming.write(await reader.read())
        tls.unwrap()
        writer.close()


async def test_requests_before_the_goodbye_are_executed(certificates: Certificates) -> None:
    async with serving_tls(certificates) as server:
        tls, _, outgoing, reader, writer = await shaken_hands(server, client_context(certificates))
        tls.write(b"SET key value\r\n")
        tls.write(b"SET other value\r\n")
        with pytest.raises(ssl.SSLWantReadError):
            tls.unwrap()
        writer.write(outgoing.read() + b"garbage")
        await reader.read()
        writer.close()
        assert len(server.state.keyspace.databases[0].values) == 2


async def shaken_hands(
    server: TestServer, context: ssl.SSLContext, session: ssl.SSLSession | None = None
) -> tuple[ssl.SSLObject, ssl.MemoryBIO, ssl.MemoryBIO, asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect and do the TLS handshake. Returns the TLS object, its input and output, and the streams."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname="localhost", session=session)
    reader, writer = await asyncio.open_connection("127.0.0.1", server.config.integer("tls-port"))
    while True:
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            writer.write(outgoing.read())
            incoming.write(await reader.read(65536))
        else:
            writer.write(outgoing.read())
            return tls, incoming, outgoing, reader, writer


async def resumes(server: TestServer, context: ssl.SSLContext) -> bool:
    """Connect twice. Returns whether the second connection could resume the TLS session of the first one."""
    session = None
    for _ in range(2):
        tls, _, _, _, writer = await shaken_hands(server, context, session)
        session = tls.session
        writer.close()
        await writer.wait_closed()
    return bool(tls.session_reused)


@calls_openssl
async def test_sessions_are_cached(certificates: Certificates) -> None:
    context = client_context(certificates)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_TICKET  # tickets would resume sessions even without the server's cache
    async with serving_tls(certificates, tls_session_cache_size=1) as server, peer(server) as admin:
        for _ in range(3):
            assert await resumes(server, context)
        assert server.tls._loaded().accepting.session_stats()["number"] == 1
        assert await admin.call("CONFIG", "SET", "tls-session-caching", "no") == OK
        assert not await resumes(server, context)


@calls_openssl
async def test_sessions_end(certificates: Certificates) -> None:
    context = client_context(certificates)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    async with (
        serving_tls(certificates, tls_session_cache_timeout=77) as server,
        peer(server, tls=context) as client,
    ):
        assert await client.call("PING") == PONG
        session = client.writer.get_extra_info("ssl_object").session
        assert session.ticket_lifetime_hint == 77


@pytest.fixture
def directory_of_authorities(certificates: Certificates, tmp_path: Path) -> Path:
    """A directory with a CA certificate, named after its hash as `openssl rehash` does."""
    if not shutil.which("openssl"):
        skip_without("openssl")  # it names the files of such a directory
    command = ["openssl", "x509", "-noout", "-hash", "-in", certificates.ca]
    name = subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
    shutil.copy(certificates.ca, tmp_path / f"{name}.0")
    return tmp_path


async def test_a_directory_of_authorities(certificates: Certificates, directory_of_authorities: Path) -> None:
    settings = {"tls-ca-cert-file": "", "tls-ca-cert-dir": directory_of_authorities}
    async with serving_tls(certificates, **settings) as server:
        assert not await is_refused(server, client_context(certificates))


REFUSED = "Unable to update TLS configuration. Check server logs."


@pytest.mark.parametrize(
    ("name", "value", "logged"),
    [
        ("tls-cert-file", "nowhere", "Failed to load certificate: "),
        ("tls-cert-file", "", "No tls-cert-file configured!"),
        ("tls-key-file", "{ca}", "Failed to load private key: "),
        ("tls-key-file", "{client_key}", "Failed to load private key: "),
        ("tls-ca-cert-file", "{server_key}", "Failed to configure CA certificate(s) file/directory: "),
        ("tls-ca-cert-file", "", "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when "),
        ("tls-protocols", "SSLv3", "Invalid tls-protocols specified. "),
        ("tls-ciphers", "none of them", "Failed to configure ciphers: "),
        ("tls-ciphersuites", "none", "Failed to configure ciphersuites: "),
        ("tls-dh-params-file", "nowhere", "Failed to load "),
        ("tls-dh-params-file", "{ca}", "{ca}: failed to read DH params."),
    ],
)
async def test_a_bad_value_changes_nothing(
    certificates: Certificates, name: str, value: str, logged: str
) -> None:
    value, logged = value.format(**certificates._asdict()), logged.format(**certificates._asdict())
    async with serving_tls(certificates) as server, peer(server) as admin:
        before = await admin.call("CONFIG", "GET", "tls-*")
        reply = await admin.call("CONFIG", "SET", name, value)
        assert reply.decode() == (
            f"-ERR CONFIG SET failed (possibly related to argument '{name}') - {REFUSED}\r\n"
        )
        assert any(line.startswith(logged) for line in server.logged())
        assert await admin.call("CONFIG", "GET", "tls-*") == before
        assert not await is_refused(server, client_context(certificates))


async def test_new_certificates_are_for_new_connections(
    certificates: Certificates, strange_certificates: Certificates
) -> None:
    old, new = client_context(certificates), client_context(strange_certificates)
    async with serving_tls(certificates) as server, peer(server, tls=old) as first:
        words = [word for pair in strange_certificates.directives.items() for word in pair]
        assert await first.call("CONFIG", "SET", *words) == OK
        assert await is_refused(server, old)
        assert not await is_refused(server, new)
        assert await first.call("PING") == PONG


async def test_tls_can_be_turned_on_and_off(certificates: Certificates) -> None:
    port = free_port()
    context = client_context(certificates)
    async with serving() as server, peer(server) as admin:
        reply = await admin.call("CONFIG", "SET", "tls-port", port)
        assert reply.decode().endswith(f"'tls-port') - {REFUSED}\r\n")
        words = [word for pair in certificates.directives.items() for word in pair]
        assert await admin.call("CONFIG", "SET", "tls-port", port, *words) == OK
        async with peer(server, tls=context) as client:
            assert await admin.call("CONFIG", "SET", "tls-port", 0) == OK
            with pytest.raises(ConnectionError):
                await asyncio.open_connection("127.0.0.1", port)
            assert await client.call("PING") == PONG
    release_port(port)


async def test_a_start_without_certificates_fails() -> None:
    log = await refused_start(tls_port=1)
    assert log[-2:] == ["No tls-cert-file configured!", "Failed to configure TLS. Check logs for more info."]


async def test_a_key_with_a_password(certificates: Certificates, tmp_path: Path) -> None:
    path = locked(certificates.server_key, tmp_path)
    log = await refused_start(**{"tls-port": 1, **certificates.directives, "tls-key-file": path})
    assert log[-2].startswith(f"Failed to load private key: {path}: ")
    async with serving_tls(certificates, **{"tls-key-file": path, "tls-key-file-pass": "secret"}) as server:
        assert not await is_refused(server, client_context(certificates))


async def test_information(certificates: Certificates) -> None:
    async with serving_tls(certificates) as server:
        port = server.config.integer("tls-port")
        async with peer(server, tls=client_context(certificates)) as client:
            client_line, info = await client.call("CLIENT", "LIST"), await client.call("INFO", "server")
            assert b"laddr=127.0.0.1:%d" % port in client_line
            assert b"listener2:name=tls,bind=127.0.0.1,port=%d\r\n" % port in info


@pytest.mark.parametrize("faults", ["no", "yes"])
@pytest.mark.both_loops
async def test_a_client_is_freed_without_the_garbage_collector(
    certificates: Certificates, faults: str
) -> None:
    context = client_context(certificates)
    async with serving_tls(certificates, hz=500, enable_fault_command=faults) as server:
        gc.disable()
        try:
            async with peer(server, tls=context) as client:
                assert await client.call("PING") == PONG
                transport = weakref.ref(next(iter(server.clients.connections)).transport)
            async with peer(server):  # periodic tasks remember clients until they look at others
                await until(lambda: transport() is None)
        finally:
            gc.enable()
