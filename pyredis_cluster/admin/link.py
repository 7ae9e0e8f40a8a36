"""Connections to nodes, based on redis-py."""

from __future__ import annotations

import inspect
import math
import re
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

import redis
from redis.backoff import NoBackoff
from redis.connection import AbstractConnection
from redis.retry import Retry

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import (
    AdminError,
    NotRedisError,
    RejectedError,
    ReplyError,
    SilenceError,
    UnreachableError,
)
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.admin.tls_connection import new_connection
from pyredis_cluster.socket_errors import reason_of
from pyredis_cluster.version import TOOL_NAME

Word: TypeAlias = bytes | str | int
Reply: TypeAlias = "bytes | int | ReplyError | list[Reply] | None"

_CONNECT_LIMIT_S = 10.0
_REPLY_LIMIT_S = 30.0
"""How long a node that has answered before may be silent. It may be busy with a large key."""
_PARAMETERS = inspect.signature(AbstractConnection).parameters
"""The options that connections have in the installed version of redis-py."""
_FAILURES = (
    redis.exceptions.ConnectionError,
    redis.exceptions.TimeoutError,
    redis.exceptions.InvalidResponse,
    OSError,
)
_ERROR_REPLIES = (
    redis.exceptions.ResponseError,
    # In redis-py, these two are kinds of ConnectionError. But the connection still works.
    redis.exceptions.AuthenticationError,
    redis.exceptions.BusyLoadingError,
)
_CODE = re.compile(r"[A-Z]+\b")
_REJECTION = re.compile(r"(ERR )?max number of clients|DENIED ")
"""The errors with which a server closes a new connection."""
_AUTHENTICATION_CODES = {
    "Authentication required.": "NOAUTH",
    "invalid username-password pair or user is disabled.": "WRONGPASS",
}
_CODES = {
    "NoPermissionError": "NOPERM",
    "ReadOnlyError": "READONLY",
    "BusyLoadingError": "LOADING",
    "ExecAbortError": "EXECABORT",
    "ClusterDownError": "CLUSTERDOWN",
    "ClusterCrossSlotError": "CROSSSLOT",
    "MovedError": "MOVED",
    "AskError": "ASK",
    "TryAgainError": "TRYAGAIN",
    "MasterDownError": "MASTERDOWN",
    "OutOfMemoryError": "OOM",
    "NoScriptError": "NOSCRIPT",
}
"""By name, because old versions of redis-py lack some of these classes."""


@dataclass(frozen=True, slots=True)
class Credentials:
    """The user and password for the nodes, and the options of TLS.

    Without a password there is no login, and without `tls` no encryption.
    """

    user: str | None = None
    password: str | None = None
    tls: TlsOptions | None = None

    def migrate_words(self) -> list[str]:
        """The arguments of MIGRATE that log in to the receiving node."""
        if self.password is None:
            return []
        return ["AUTH2", self.user, self.password] if self.user else ["AUTH", self.password]


NOBODY = Credentials()


class Link(Protocol):
    """A connection to one node."""

    def call(self, *words: Word) -> Reply:
        """Send a request and return the reply. Raises ReplyError, UnreachableError."""
        reply = self.call_all([words])[0]
        if isinstance(reply, ReplyError):
            raise reply
        return reply

    def call_all(self, requests: Sequence[Sequence[Word]]) -> list[Reply]:
        """Send several requests at once and return the replies, with errors among them.

        Raises UnreachableError.
        """
        self.send(requests)
        return self.receive(len(requests))

    def send(self, requests: Sequence[Sequence[Word]]) -> None:
        """Send requests without waiting for replies, which `receive` returns. Raises UnreachableError."""

    def receive(self, count: int) -> list[Reply]:
        """The next `count` replies, with errors among them. Raises UnreachableError."""

    def lift_time_limit(self) -> None:
        """Wait for all further replies as long as they take."""

    def close(self) -> None:
        """Close the connection."""


class NodeLink(Link):
    """A connection to a node, opened when the object is created.

    Each reply may take `limit_s` seconds. Without that, the connection and the first reply may each take
    `connect_limit_s`, and later replies at least 30 seconds. A MIGRATE may take its own timeout in addition.
    If both limits are None, there is none. Raises UnreachableError, and ReplyError if the login fails.
    """

    def __init__(
        self,
        address: Address,
        credentials: Credentials,
        limit_s: float | None = None,
        *,
        connect_limit_s: float | None = _CONNECT_LIMIT_S,
    ) -> None:
        self._name = str(address)
        self._naming: list[Sequence[Word]] = [("CLIENT", "SETNAME", TOOL_NAME)]
        """Goes before the first request. By this name, a server with a profile lets our tools do anything."""
        self._unwanted_replies = 0
        self._socket_limit_s = limit_s or connect_limit_s
        self._reply_limit_s = limit_s or _REPLY_LIMIT_S
        self._migration_limit_s = 0.0
        self._has_answered = False
        # Stop redis-py from sending its library name (CLIENT SETINFO) when it connects: a node with a
        # password refuses that command before login.
        introduction = ("driver_info",) if "driver_info" in _PARAMETERS else ("lib_name", "lib_version")
        newer = {"protocol": 2, **dict.fromkeys(introduction)}
        self._connection = new_connection(
            credentials.tls,
            host=address.host,
            port=address.port,
            username=credentials.user if credentials.password is not None else None,
            password=credentials.password,
            socket_timeout=self._socket_limit_s,
            socket_connect_timeout=self._socket_limit_s,
            socket_keepalive=True,
            retry=Retry(NoBackoff(), 0),
            **{name: value for name, value in newer.items() if name in _PARAMETERS},
        )
        try:
            self._connection.connect()
        except (redis.exceptions.RedisError, OSError) as error:
            raise self._explain_failed_connect(error) from None

    def _explain_failed_connect(self, error: BaseException) -> AdminError:
        if _REJECTION.match(str(error)):
            return RejectedError(self._name, _text_of(error))
        if isinstance(error, redis.exceptions.AuthenticationError | redis.exceptions.ResponseError):
            return ReplyError(self._name, _text_of(error))
        message = f"Could not connect to Redis at {self._name}: {_reason_of(error)}"
        is_login_unanswered = str(error).startswith("Timeout reading")
        return SilenceError(message) if is_login_unanswered else UnreachableError(message)

    def send(self, requests: Sequence[Sequence[Word]]) -> None:
        """Send requests without waiting for replies, which `receive` returns. Raises UnreachableError."""
        # This applies to all replies, because a node may send those of one batch together.
        self._migration_limit_s = sum(map(_migration_timeout_s, requests))
        try:
            packed = self._connection.pack_commands([*self._naming, *requests])
            self._unwanted_replies += len(self._naming)
            self._naming = []
            self._connection.send_packed_command(packed, check_health=False)
        except _FAILURES as error:
            raise self._lost(error) from None

    def receive(self, count: int) -> list[Reply]:
        """The next `count` replies, with errors among them. Raises UnreachableError."""
        try:
            unwanted, self._unwanted_replies = self._unwanted_replies, 0
            return [self._wait_for_reply() for _ in range(unwanted + count)][unwanted:]
        except _FAILURES as error:
            raise self._lost(error) from None

    def lift_time_limit(self) -> None:
        """Wait for all further replies as long as they take."""
        self._reply_limit_s = math.inf

    def close(self) -> None:
        """Close the connection."""
        self._connection.disconnect()

    def _lost(self, error: BaseException) -> UnreachableError:
        self.close()
        if isinstance(error, redis.exceptions.InvalidResponse):
            return NotRedisError(f"The server at {self._name} does not speak the protocol of Redis: {error}")
        return UnreachableError(f"The connection to Redis at {self._name} was lost: {_reason_of(error)}")

    def _wait_for_reply(self) -> Reply:
        """Read a reply, and try again after each timeout of the socket until the time is up."""
        limit_s = self._migration_limit_s + (self._reply_limit_s if self._has_answered else 0.0)
        waited_s = 0.0
        while True:
            try:
                reply = self._read()
            except redis.exceptions.TimeoutError:
                if self._socket_limit_s is None:  # The operating system has given up on the connection.
                    raise
                waited_s += self._socket_limit_s
                if waited_s >= limit_s:
                    raise self._give_up(waited_s) from None
            else:
                self._has_answered = True
                return reply

    def _give_up(self, waited_s: float) -> UnreachableError:
        self.close()
        text = f"Node {self._name} does not answer: Timeout after {waited_s:g} s"
        if self._migration_limit_s:
            text += ". If it is still moving large keys, raise --cluster-timeout."
        return SilenceError(text)

    def _read(self) -> Reply:
        try:
            # By default redis-py closes the connection at errors such as NOAUTH, which would lose the next
            # replies.
            reply = self._connection.read_response(disable_decoding=True, disconnect_on_error=False)
        except (redis.exceptions.ConnectionError, redis.exceptions.ResponseError) as error:
            if _REJECTION.match(str(error)):
                self.close()
                raise RejectedError(self._name, _text_of(error)) from None
            if not isinstance(error, _ERROR_REPLIES):
                raise
            return ReplyError(self._name, _text_of(error))
        return self._plain(reply)

    def _plain(self, reply: object) -> Reply:
        if isinstance(reply, list):
            return [self._plain(each) for each in reply]
        if isinstance(reply, redis.exceptions.RedisError):
            return ReplyError(self._name, _text_of(reply))
        if reply is None or isinstance(reply, (bytes, int)):
            return reply
        raise UnreachableError(f"Redis at {self._name} sent a reply of an unexpected kind.")


def _migration_timeout_s(request: Sequence[Word]) -> float:
    """The timeout argument of a MIGRATE request; 0 for any other request."""
    match request:
        case ["MIGRATE", _host, _port, _key, _database, int(timeout_ms), *_]:
            return timeout_ms / 1000
        case _:
            return 0.0


def resolve(host: str) -> str:
    """The IP address of a host, as CLUSTER MEET accepts no names. Raises UnreachableError."""
    try:
        return str(socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)[0][4][0])
    except (OSError, ValueError):
        raise UnreachableError(f"Invalid IP address or hostname specified: {host}") from None


def _text_of(error: BaseException) -> str:
    """The error as the node sent it: adds the code, such as `ERR`, if redis-py has removed it."""
    text = str(error)
    code = getattr(error, "status_code", None) or _CODES.get(type(error).__name__)
    if code is None and isinstance(error, redis.exceptions.AuthenticationError):
        code = _AUTHENTICATION_CODES.get(text, "ERR")
    if code and not text.startswith(f"{code} "):
        return f"{code} {text}"
    return text if _CODE.match(text) else f"ERR {text}"


def _reason_of(error: BaseException) -> str:
    cause = error if isinstance(error, OSError) else error.__cause__ or error.__context__
    if isinstance(cause, socket.gaierror):
        return "Name or service not known"
    if isinstance(cause, OSError) and cause.errno:
        return reason_of(cause)
    return str(error)
