"""Connects to nodes with TLS, with the same options as redis-cli."""

from __future__ import annotations

import functools
import socket
import ssl
from dataclasses import dataclass

from pyredis_cluster.admin.errors import UsageError


@dataclass(frozen=True, slots=True)
class TlsOptions:
    """The values of `--cacert`, `--cacertdir`, `--cert`, `--key`, `--sni`, `--insecure` and so on.

    Without `--cacert` and `--cacertdir`, the certificate authorities of the system are trusted.
    """

    ca_file: str | None = None
    ca_directory: str | None = None
    certificate: str | None = None
    key: str | None = None
    server_name: str | None = None
    is_insecure: bool = False
    ciphers: str | None = None
    ciphersuites: str | None = None

    def wrap(self, connection: socket.socket) -> ssl.SSLSocket:
        """Start TLS on a connection. Raises OSError, and UsageError for an option that cannot be used."""
        return _context(self).wrap_socket(connection, server_hostname=self.server_name)


@functools.lru_cache(maxsize=4)
def _context(options: TlsOptions) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # As in redis-cli, check which authority signed a node's certificate, but not the host name in it.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE if options.is_insecure else ssl.CERT_REQUIRED
    what = "Invalid CA Certificate File/Directory"
    try:
        if options.ca_file or options.ca_directory:
            context.load_verify_locations(options.ca_file, options.ca_directory)
        else:
            context.set_default_verify_paths()
        what = "Invalid client certificate or private key"
        if options.certificate:
            # Pass an empty password, so that OpenSSL does not prompt for one if the key is encrypted.
            context.load_cert_chain(options.certificate, options.key, password="")
        what = "Error while configuring ciphers"
        context.set_ciphers(options.ciphers or "DEFAULT")
        if options.ciphersuites:
            what = "Error while setting cipher suites"
            _set_ciphersuites(context, options.ciphersuites)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise UsageError(f"Could not negotiate a TLS connection: {what}: {reason}") from None
    return context


def _set_ciphersuites(context: ssl.SSLContext, names: str) -> None:
    if not hasattr(context, "set_ciphersuites"):
        raise ValueError("this needs Python 3.15")
    context.set_ciphersuites(names)
