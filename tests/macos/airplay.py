"""`airplay.py COMMAND...` runs a command while HTTP servers listen where AirPlay Receiver does on a Mac.

They listen on all addresses, so this is only for the network namespace of `.ci/as-macos`.
"""

import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

PORTS = (5000, 7000)


class Handler(BaseHTTPRequestHandler):
    """Answers every request with an HTTP error."""

    default_request_version = "HTTP/1.1"

    def log_message(self, *arguments):
        """Stay out of the command's output."""


class Receiver(ThreadingTCPServer):
    """Listens on all IPv4 addresses."""

    allow_reuse_address = True
    daemon_threads = True

    def handle_error(self, request, client_address):
        """Ignore clients that leave before they have read the reply."""


class ReceiverForIPv6(Receiver):
    """Listens on all IPv6 addresses."""

    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        super().server_bind()


if __name__ == "__main__":
    for port in PORTS:
        for kind in (Receiver, ReceiverForIPv6):
            threading.Thread(target=kind(("", port), Handler).serve_forever, daemon=True).start()
    sys.exit(subprocess.call(sys.argv[1:]))
