"""Asks nodes for their state, without the clients and logins that the deployment provides."""

import operator
import re
import socket
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from tests.deployment.drivers import decode_reply
from tests.support.wire import ConnectionClosedError, RawClient

_TIMEOUT_S = 90


@dataclass(frozen=True)
class Probe:
    logins: Sequence[tuple[str, str]] = ()
    """Users with their passwords. All are tried, because servers and sentinels have different ones."""
    tls: ssl.SSLContext | None = None
    run_blocking: Callable = operator.call
    """Calls a function that blocks, while the nodes keep running."""
    _kept_clients: dict[int, RawClient] = field(default_factory=dict, init=False)
    """The connections by port. They stay open, because connecting is slow, above all with TLS."""

    def ask(self, port, *words):
        """Send one command to the node on `port`, and return the reply's value. Raises RefusedError."""
        return decode_reply(self.run_blocking(self._exchange, port, words))

    def ask_for_primary(self, port):
        """Return the port of the primary that a server follows, or else its own."""
        role = self.ask(port, "ROLE")
        return int(role[2]) if role[0] == b"slave" else port

    def ask_for_version(self, port):
        """Return the version of a node, such as `8.6` or `valkey-9.1`."""
        info = self.ask(port, "INFO", "server").decode()
        versions = dict(re.findall(r"(redis|valkey)_version:(\d+\.\d+)", info))
        return f"valkey-{versions['valkey']}" if "valkey" in versions else versions["redis"]

    def list_ports(self, sentinel, kind):
        """Return the ports of the REPLICAS or SENTINELS that a sentinel knows."""
        instances = self.ask(sentinel, "SENTINEL", kind, "mymaster")
        descriptions = [[word.value for word in instance] for instance in instances]
        return [int(words[words.index(b"port") + 1]) for words in descriptions]

    def _exchange(self, port, words):
        if port in self._kept_clients:
            try:
                return self._kept_clients[port].call(*words)
            except (ConnectionClosedError, ssl.SSLError):
                self.disconnect(port)
        self._kept_clients[port] = self._connect(port)
        return self._kept_clients[port].call(*words)

    def _connect(self, port):
        connection = socket.create_connection(("127.0.0.1", port), _TIMEOUT_S)
        if self.tls:
            connection = self.tls.wrap_socket(connection, server_hostname="localhost")
        client = RawClient(port, sock=connection, timeout_s=_TIMEOUT_S)
        for login in self.logins:
            if client.call("AUTH", *login) == b"+OK\r\n":
                break
        return client

    def disconnect(self, port):
        if port in self._kept_clients:
            self._kept_clients.pop(port).close()

    def close(self):
        for port in list(self._kept_clients):
            self.disconnect(port)


def create_tls_context(certificates):
    context = ssl.create_default_context(cafile=certificates.ca)
    context.load_cert_chain(certificates.client, certificates.client_key)
    return context
