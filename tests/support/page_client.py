"""A client of the live page's server, in place of a browser."""

from __future__ import annotations

import contextlib
import socket
import threading
import uuid
from http import HTTPStatus
from http.client import HTTPConnection
from urllib.parse import urlsplit

_LIMIT_S = 30


class Tab:
    """A tab with an event stream of its own. `path` is where its POSTs go."""

    def __init__(self, web: str) -> None:
        """Open the stream and the tab. Raises OSError."""
        _, self._host, home, _, _ = urlsplit(web)
        stream = f"{home}streams/{uuid.uuid4()}"
        self.path = f"{stream}/tab"
        connection = HTTPConnection(self._host, timeout=_LIMIT_S)
        connection.request("GET", stream)
        self._socket = connection.sock
        self._reading = threading.Lock()
        self._events = connection.getresponse()
        assert self._events.status == HTTPStatus.OK
        assert self.post("open") == HTTPStatus.ACCEPTED

    def post(self, verb: str, body: str = "") -> int:
        """Send a POST, and return its status. Raises OSError."""
        with contextlib.closing(HTTPConnection(self._host, timeout=_LIMIT_S)) as connection:
            connection.request("POST", f"{self.path}/{verb}", body, {"Origin": f"http://{self._host}"})
            with connection.getresponse() as response:
                return response.status

    def receive(self) -> str:
        """The data of the next event. Raises OSError, and EOFError at the end of the stream."""
        with self._reading:
            for line in self._events:
                if line.startswith(b"data: "):
                    return line.removeprefix(b"data: ").decode()
        raise EOFError

    def close(self) -> None:
        """End the stream, also for a thread that waits in `receive`."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        with self._reading:
            self._events.close()
