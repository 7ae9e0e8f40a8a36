"""A relay whose first connection breaks at a chosen place in the traffic."""

from __future__ import annotations

import contextlib
import select
import socket
import threading
from collections.abc import Iterator

_POLL_S = 0.02


@contextlib.contextmanager
def breaking(target_port: int, word: bytes, *, occurrence: int = 1, stalls: bool = False) -> Iterator[int]:
    """Yields the port of a relay, which serves one connection at a time.

    At that `occurrence` of `word`, in either direction, it closes the connection, or with `stalls` falls
    silent. The part of a reply before the word still arrives.
    """
    is_over = threading.Event()

    def relay(near: socket.socket, far: socket.socket, may_break: bool) -> None:
        seen = b""
        while not is_over.is_set():
            for source in select.select([near, far], [], [], _POLL_S)[0]:
                data = source.recv(1 << 20)
                seen += data
                if may_break and seen.count(word) >= occurrence:
                    if source is far:
                        near.sendall(data.partition(word)[0])
                    is_over.wait(None if stalls else 0)
                    return
                if not data:
                    return
                (far if source is near else near).sendall(data)

    def serve(listener: socket.socket) -> None:
        is_first = True
        while not is_over.is_set():
            if select.select([listener], [], [], _POLL_S)[0]:
                near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", target_port))
                with near, far, contextlib.suppress(ConnectionError):
                    relay(near, far, is_first)
                is_first = False

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, args=(listener,))
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            is_over.set()
            thread.join()
