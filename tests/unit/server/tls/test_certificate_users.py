"""With `tls-auth-clients-user`, the certificate of a client names its user."""

import pytest

from tests.support.inloop import peer
from tests.unit.server.tls.test_clients import client_context, serving_tls


@pytest.mark.parametrize(
    ("field", "verified", "rules", "user", "is_logged"),
    [
        ("CN", "yes", "client on", b"client", False),
        ("CN", "yes", "client off", b"default", True),
        ("CN", "yes", "other on", b"default", True),
        ("CN", "no", "client on", b"default", False),
        ("off", "yes", "client on", b"default", False),
    ],
)
async def test_user_of_a_certificate(certificates, field, verified, rules, user, is_logged):
    options = {"redis_version": "8.6", "tls_auth_clients": verified, "tls_auth_clients_user": field}
    async with serving_tls(certificates, **options) as server, peer(server) as admin:
        await admin.call("ACL", "SETUSER", *rules.split(), ">secret", "+acl")
        async with peer(server, tls=client_context(certificates)) as client:
            assert (await client.call("ACL", "WHOAMI")).split()[1] == user
            assert (await client.call("GET", "key")).startswith(b"-NOPERM") == (user == b"client")
        assert (b"tls-cert" in await admin.call("ACL", "LOG")) == is_logged
        assert b"acl_access_denied_tls_cert:%d" % is_logged in await admin.call("INFO", "stats")
