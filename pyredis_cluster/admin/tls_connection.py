"""Connections of redis-py with the TLS options of redis-cli. They never send a request without TLS."""

from __future__ import annotations

import socket
from typing import Any

import redis

from pyredis_cluster.admin.errors import UsageError
from pyredis_cluster.admin.tls import TlsOptions


def new_connection(tls: TlsOptions | None, **options: Any) -> Any:
    """A connection that is not open yet. Raises UsageError for options that this redis-py cannot follow."""
    if tls is None:
        return redis.Connection(**options)
    if hasattr(redis.Connection, "_connect"):
        return _TlsConnection(tls, **options)
    if tls.server_name or tls.ciphers or tls.ciphersuites:
        raise UsageError(
            f"With redis-py {redis.__version__}, --sni and the choice of ciphers do not work. Install"
            " another version of redis-py"
        )
    return redis.SSLConnection(
        ssl_ca_certs=tls.ca_file,
        ssl_ca_path=tls.ca_directory,
        ssl_certfile=tls.certificate,
        ssl_keyfile=tls.key,
        ssl_cert_reqs="none" if tls.is_insecure else "required",
        ssl_check_hostname=False,
        **options,
    )


class _TlsConnection(redis.Connection):
    """Has all options, for which it overrides a private method."""

    def __init__(self, tls: TlsOptions, **options: Any) -> None:
        super().__init__(**options)  # type: ignore[no-untyped-call]
        self._tls = tls
        self._has_tls = False

    def _connect(self) -> socket.socket:
        connection: socket.socket = super()._connect()  # type: ignore[no-untyped-call]
        try:
            connection = self._tls.wrap(connection)
        except BaseException:
            connection.close()
            raise
        self._has_tls = True
        return connection

    def send_packed_command(self, *arguments: Any, **options: Any) -> None:
        if not self._has_tls:
            raise redis.ConnectionError(
                f"redis-py {redis.__version__} has connected without TLS, although TLS was requested."
                " Install another version of redis-py"
            )
        super().send_packed_command(*arguments, **options)  # type: ignore[no-untyped-call]
