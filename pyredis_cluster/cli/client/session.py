"""Sends requests and prints their replies. Signs in, follows redirections, and tracks the prompt."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cli.client.connection import Connection, ConnectOptions, NoConnectionError, ServerAddress
from pyredis_cluster.cli.client.formats import is_report
from pyredis_cluster.cli.client.output import Output, complain, decode_text, say
from pyredis_cluster.cli.client.replies import Kind, Reply
from pyredis_cluster.cli.client.routing import ASKING, Redirection, follow_redirections, login_request
from pyredis_cluster.protocol.command_stream import encode_request

if TYPE_CHECKING:
    from pyredis_cluster.admin.tls import TlsOptions

_SUBSCRIBING: Final = frozenset({b"subscribe", b"psubscribe", b"ssubscribe"})
_UNSUBSCRIBING: Final = frozenset({b"unsubscribe", b"punsubscribe", b"sunsubscribe"})
_EVENTS: Final = _SUBSCRIBING | _UNSUBSCRIBING | {b"message", b"pmessage", b"smessage"}


class RefusedError(Exception):
    """The server has replied with an error that ends the program. The message is the line to print."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The options that hold for every connection and request."""

    user: str | None = None
    password: str | None = None
    tls: TlsOptions | None = None
    uses_resp3: bool = False
    follows_redirections: bool = False
    interval_s: float = 0
    """The pause after each request."""
    connect_options: ConnectOptions | None = None


class Session:
    """The connection to one server at a time. It is made when it is needed, and again after it was lost."""

    def __init__(self, endpoint: ServerAddress, database: int, settings: Settings, output: Output) -> None:
        self.endpoint = endpoint
        self.settings = settings
        self.output = output
        self.shows_redirections = False
        self.ends_at_errors = False
        """Whether an error reply raises RefusedError instead of being printed."""
        self.is_subscribed = False
        self._connection: Connection | None = None
        self._is_signed_in = False
        self._wanted_database = database
        self._database = 0
        self._database_before_multi: int | None = None
        """None outside of a transaction."""

    @property
    def prompt(self) -> str:
        """The prompt: the address, the database unless it is 0, and the mode of the connection."""
        if self._connection is None:
            return "not connected> "
        host, port, path = self.endpoint.host, self.endpoint.port, self.endpoint.path
        if path:
            prompt = f"redis {path}"
        elif ":" in host:
            prompt = f"[{host}]:{port}"
        else:
            prompt = f"{host}:{port}"
        if self._database:
            prompt += f"[{self._database}]"
        if self._database_before_multi is not None:
            prompt += "(TX)"
        if self.is_subscribed:
            prompt += "(subscribed mode)"
        return f"{prompt}> "

    @property
    def is_idle(self) -> bool:
        """Whether the session is connected, and is neither in a transaction nor subscribed."""
        return self._connection is not None and self._database_before_multi is None and not self.is_subscribed

    @property
    def connection(self) -> Connection:
        """The connection, which is made if there is none. Raises NoConnectionError."""
        if self._connection is None:
            self._connection = Connection(self.endpoint, self.settings.tls, self.settings.connect_options)
            self._is_signed_in = self._sign_in()
        return self._connection

    def connect(self, endpoint: ServerAddress | None = None) -> Connection:
        """Make a new connection, to `endpoint` or to the same server as before. Raises NoConnectionError."""
        self.close()
        self.endpoint = endpoint or self.endpoint
        return self.connection

    def reconnect(self) -> bool:
        """Make a new connection. Returns False, and says why, if the server refuses AUTH, SELECT or HELLO.

        Raises NoConnectionError.
        """
        self.connect()
        return self._is_signed_in

    def close(self) -> None:
        """Close the connection, if there is one."""
        if self._connection is not None:
            self._connection.close()
        self._connection = None
        self._forget_modes()

    def ask(self, *request: bytes) -> Reply:
        """Send a request and return its reply without printing it. Raises NoConnectionError."""
        return next(self.ask_all([request]))

    def ask_all(self, requests: Sequence[Sequence[bytes]]) -> Iterator[Reply]:
        """Send the requests as a pipeline, and yield their replies. Raises NoConnectionError."""
        self.connection.send(b"".join([encode_request(*request) for request in requests]))
        for _ in requests:
            while (reply := self.connection.reply()).kind is Kind.PUSH:
                self.output.show_push(reply)
            yield reply

    def run(self, request: Sequence[bytes], times: int = 1) -> None:
        """Send a request `times` times, or forever if that is negative, and print the replies.

        After MONITOR, only an exception ends the call. Raises NoConnectionError and RefusedError.
        """
        repetitions = count() if times < 0 else range(times)
        for _ in repetitions:
            reply = self._send_and_follow(request)
            if reply is None:
                return
            if reply.is_error and self.ends_at_errors:
                raise RefusedError(decode_text(reply.text))
            self.output.show(reply, is_report=is_report(request))
            self._track_state(request, reply)
            while request[0].lower() == b"monitor" and not reply.is_error:
                self.show_message()
            time.sleep(self.settings.interval_s)

    def show_message(self) -> None:
        """Wait for a message of a subscription or of MONITOR, and print it. Raises NoConnectionError."""
        self.output.show(self.connection.reply())

    def _sign_in(self) -> bool:
        """Send AUTH, SELECT and HELLO as far as they are needed. Returns False at the first refusal."""
        login = login_request(self.settings.user, self.settings.password)
        if login and not self._try_request("AUTH", *login):
            return False
        if not self._select():
            return False
        return not self.settings.uses_resp3 or self._try_request("HELLO 3", b"HELLO", b"3")

    def _select(self) -> bool:
        """Send SELECT if the connection is not on the wanted database. Return whether it is now."""
        wanted = self._wanted_database
        if wanted == self._database or self._try_request(f"SELECT {wanted}", b"SELECT", b"%d" % wanted):
            self._database = wanted
        return self._database == wanted

    def _try_request(self, name: str, *request: bytes) -> bool:
        """Send a request. If it fails, print the error under `name`, and return False."""
        reply = self.ask(*request)
        if reply.is_error:
            complain(f"{name} failed: {decode_text(reply.text)}")
        return not reply.is_error

    def _send_and_follow(self, request: Sequence[bytes]) -> Reply | None:
        """Send a request, follow its redirections, and return the last reply.

        Return None if the request was SHUTDOWN, and the server has closed the connection.
        """
        if request[0].lower() != b"shutdown":
            return follow_redirections(request, self.endpoint.host, self._exchange, self._redirect)
        self.connection.send(encode_request(*request))
        try:
            return self._read_reply(request)
        except NoConnectionError:
            self.close()
            return None

    def _exchange(self, request: Sequence[bytes]) -> Reply:
        self.connection.send(encode_request(*request))
        reply = self._read_reply(request)
        if request is ASKING and reply.is_error:
            complain(f"ASKING failed: {decode_text(reply.text)}")
        return reply

    def _redirect(self, redirection: Redirection) -> bool:
        """Connect to the target of a redirection if -c was given. Return whether it was followed."""
        if not self.settings.follows_redirections:
            return False
        target = redirection.target
        if self.shows_redirections:
            say(f"-> Redirected to slot [{redirection.slot}] located at {target.host}:{target.port}")
        self.connect(target)
        return True

    def _read_reply(self, request: Sequence[bytes]) -> Reply:
        """Read the last reply to the request. Print the messages and confirmations that precede it."""
        name = request[0].lower()
        confirmations = max(len(request) - 1, 1) if name in _SUBSCRIBING | _UNSUBSCRIBING else 0
        while True:
            reply = self.connection.reply()
            if not (confirmations or self.is_subscribed):
                if reply.kind is not Kind.PUSH:
                    return reply
                self.output.show_push(reply)
                continue
            event = reply.items[0].text if len(reply.items) > 2 else b""
            if event == name and confirmations:
                self.is_subscribed |= name in _SUBSCRIBING
                confirmations -= 1
                if not confirmations:
                    return reply
            elif event not in _EVENTS and reply.kind is not Kind.PUSH:
                return reply
            self.output.show(reply)

    def _track_state(self, request: Sequence[bytes], reply: Reply) -> None:
        """Track the database and the transaction state after a request."""
        name, before = request[0].lower(), self._database_before_multi
        if before is not None and (name == b"exec" or (name == b"discard" and not reply.is_error)):
            if reply.kind is not Kind.ARRAY:  # no queued SELECT has run
                self._database = self._wanted_database = before
            self._database_before_multi = None
        elif reply.is_error:
            return
        elif name == b"select" and request[1].isdigit():
            self._database = self._wanted_database = int(request[1])
        elif name == b"auth":
            self._select()
        elif name == b"multi":
            self._database_before_multi = self._database
        elif name == b"reset":
            self._wanted_database = 0
            self._forget_modes()

    def _forget_modes(self) -> None:
        """Reset the tracked state to that of a new connection: database 0, no MULTI, no subscription."""
        self._database, self._database_before_multi, self.is_subscribed = 0, None, False
