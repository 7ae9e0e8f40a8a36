"""`TcpFakeServer`, which makes a `FakeServer` reachable at an address of the test's choice."""

from __future__ import annotations

import contextlib
import socket
import threading
from socketserver import BaseRequestHandler, ThreadingTCPServer
from typing import Any, Final

from pyredis_cluster.testing.fakeredis_adapter.servers import FakeServer, Version

_CHUNK_BYTES: Final = 1 << 16


class TcpFakeServer(ThreadingTCPServer):
    """A TCP server at `server_address` that relays each connection to its own `fake_server`.

    Raises OSError if it cannot listen there, and ValueError for a version or type that is not emulated.
    """

    allow_reuse_address = daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(
        self,
        server_address: tuple[str, int],
        bind_and_activate: bool = True,
        server_type: str = "redis",
        server_version: Version = None,
    ) -> None:
        self.fake_server = FakeServer(server_version, server_type)
        self.clients: dict[object, socket.socket] = {}
        super().__init__(server_address, BaseRequestHandler, bind_and_activate)

    def process_request(self, request: Any, client_address: Any) -> None:
        """Register the client before its thread starts, so that `shutdown` cannot miss it."""
        self.clients[client_address] = request
        super().process_request(request, client_address)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Relay one connection until either side closes it."""
        try:
            with self.fake_server._open_socket() as upstream:
                request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                # Under gevent, this must be a greenlet, because a socket belongs to one thread.
                relay = threading.Thread(target=_relay_replies, args=(upstream, request), daemon=True)
                relay.start()
                with contextlib.suppress(OSError):
                    while (data := request.recv(_CHUNK_BYTES)) and self.fake_server.connected:
                        self.fake_server._forward_patched_time()
                        upstream.sendall(data)
                _shut_down(upstream, socket.SHUT_WR)
                relay.join()
        finally:
            del self.clients[client_address]

    def shutdown(self) -> None:
        """End `serve_forever`, and disconnect all clients."""
        super().shutdown()
        for client in list(self.clients.values()):
            _shut_down(client)


def _relay_replies(upstream: socket.socket, client: socket.socket) -> None:
    """Copy the server's replies from `upstream` to `client` until either closes, then disconnect `client`."""
    with contextlib.suppress(OSError):
        while data := upstream.recv(_CHUNK_BYTES):
            client.sendall(data)
    _shut_down(client)


def _shut_down(sock: socket.socket, how: int = socket.SHUT_RDWR) -> None:
    with contextlib.suppress(OSError):
        sock.shutdown(how)
