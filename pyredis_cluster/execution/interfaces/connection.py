"""What a client needs from its connection."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class Connection(Protocol):
    """The network side of a session."""

    def hand_over(self, receiver: Receiver) -> Wire | None:
        """End the session but keep the connection, and pass what the client sends from now on to `receiver`.

        Returns an object that sends data to the client. If this kind of connection cannot be handed over,
        returns None and changes nothing.
        """
        return None

    def flush(self) -> None:
        """Send the contents of the session's `out` list."""

    def call_before_output(self, position: int, callback: Callable[[], None]) -> None:
        """Call `callback` between sending the first `position` items of the session's `out`, and the next.

        A connection without a socket never calls it.
        """
        return

    def resume(self) -> None:
        """Pass received requests to the session again: it is no longer blocked, paused or frozen."""

    def close(self, *, after_flush: bool) -> None:
        """Close the connection, at once or after all output was sent."""

    def output_bytes(self) -> int:
        """The number of output bytes that were not sent yet."""

    def input_bytes(self) -> int:
        """The number of received bytes whose requests are incomplete or were not executed yet."""

    def expect_output(self, size: int) -> None:
        """Before a reply of `size` bytes is made, close the client if that would exceed its output limit."""
        return

    def longest_argument(self) -> int:
        """The size of the longest argument since the last call of `forget_longest_argument`.

        An argument counts as soon as its length is known, but only if it is long. 0 if there was none.
        """
        return 0

    def forget_longest_argument(self) -> None:
        """Reset `longest_argument` to the size of the argument that is arriving now, or to 0."""
        return


class NoConnection(Connection):
    """For a session without a network connection. Output stays in `Session.out` until the caller takes it."""

    def flush(self) -> None:
        pass

    def resume(self) -> None:
        pass

    def close(self, *, after_flush: bool) -> None:
        pass

    def output_bytes(self) -> int:
        return 0

    def input_bytes(self) -> int:
        return 0


class Receiver(Protocol):
    """Gets the data of a client in place of its session, for instance while the client debugs a script."""

    def received(self, data: bytes) -> None:
        """Called when the client has sent `data`."""

    def lost(self) -> None:
        """Called when the client has closed the connection."""


class Wire(Protocol):
    """Sends data to a client in place of its session, for instance while the client debugs a script."""

    def write(self, data: bytes) -> None:
        """Send `data` to the client."""

    def close(self) -> None:
        """Close the connection when everything is sent."""
