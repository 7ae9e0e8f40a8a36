"""Creates a certificate authority, and certificates for servers and clients of a local cluster.

They are for development and tests. Each call creates a new authority, whose private key is not saved.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Final, NamedTuple

_AUTHORITY: Final = "ca.crt"
_LOCAL_NAMES: Final = ("localhost", "127.0.0.1", "::1")


class MissingLibraryError(ImportError):
    """The optional library `trustme` is not installed."""

    def __init__(self) -> None:
        super().__init__("Generating certificates requires trustme: pip install trustme")


class Certificates(NamedTuple):
    """The files of one authority, with their absolute paths. All are in PEM format."""

    ca: str
    server: str
    server_key: str
    client: str
    client_key: str

    @property
    def directives(self) -> dict[str, str]:
        """The directives that make a server use these certificates, for clients and for other servers."""
        return {
            "tls-ca-cert-file": self.ca,
            "tls-cert-file": self.server,
            "tls-key-file": self.server_key,
        }


def certificates_in(directory: str) -> Certificates:
    """The paths that `create_certificates` uses in a directory."""
    directory = os.path.abspath(directory)
    names = (_AUTHORITY, "server.crt", "server.key", "client.crt", "client.key")
    return Certificates(*(os.path.join(directory, name) for name in names))


def create_certificates(directory: str, hosts: Iterable[str] = ()) -> Certificates:
    """Create the files in `directory`. The server certificate is valid for `hosts` and for localhost.

    Raises MissingLibraryError and OSError.
    """
    try:
        import trustme
    except ImportError:
        raise MissingLibraryError from None
    files = certificates_in(directory)
    authority = trustme.CA(organization_name="pyredis-cluster")
    _write(files.ca, authority.cert_pem.bytes(), 0o644)
    server = authority.issue_cert(*dict.fromkeys((*_LOCAL_NAMES, *hosts)), common_name="pyredis-cluster")
    client = authority.issue_cert("client.localhost", common_name="client")
    for cert, cert_path, key_path in (
        (server, files.server, files.server_key),
        (client, files.client, files.client_key),
    ):
        _write(cert_path, b"".join(each.bytes() for each in cert.cert_chain_pems), 0o644)
        _write(key_path, _pkcs8(cert.private_key_pem.bytes()), 0o600)
    return files


def _pkcs8(pem: bytes) -> bytes:
    """A private key in the format PKCS #8, the only one that Java reads."""
    from cryptography.hazmat.primitives import serialization

    key = serialization.load_pem_private_key(pem, None)
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _write(path: str, content: bytes, mode: int) -> None:
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
        file.write(content)
