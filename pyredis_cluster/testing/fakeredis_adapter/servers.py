"""`FakeServer`, and the servers that run behind its instances."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import tempfile
import threading
import time
import weakref
from collections import deque
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from types import BuiltinFunctionType
from typing import Any, ClassVar, Final, NoReturn

from pyredis_cluster.deployment.configuration.directives import with_version
from pyredis_cluster.testing.fakeredis_adapter.backend import Backend, call_as_loop
from pyredis_cluster.testing.fakeredis_adapter.pool import Product, ServerPool
from pyredis_cluster.testing.loop_thread import SHARED, advise_on_sockets
from pyredis_cluster.testing.servers.server import Server
from pyredis_cluster.version import NAMES, VALKEY_NAMES, with_nearest

Version = tuple[int, ...] | float | str | None

_EMULATED: Final = {"redis": NAMES, "valkey": VALKEY_NAMES}


def unsupported(feature: str) -> str:
    """Return the message for a feature of fakeredis that the adapter lacks."""
    return f"--redis-replace-fakeredis does not support {feature}"


def create_socket() -> socket.socket:
    """Return a TCP socket. If the test forbids that, its error gets a note that says why one is needed."""
    try:
        return socket.socket()
    except Exception as error:
        error.add_note(f"A forked child and a bug finder need a real socket.{advise_on_sockets(error)}")
        raise


class Servers:
    """Keeps a `Backend` for each `FakeServer`, and releases it after the `FakeServer` is freed.

    `options` are the ini options of the `redis_server` fixture. Raises the errors of `LoopThread.hold`.
    """

    def __init__(self, options: Mapping[str, Any]) -> None:
        self._modules = options.get("modules", "all")
        directives = with_version({}, options.get("redis_version"), options.get("valkey_version"))
        self.configured_versions = {name: str(value) for name, value in directives.items()}
        """The directive `redis-version` or `valkey-version`, if the ini options set one."""
        self._begin_process()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(before=self._listen_for_child, after_in_child=self._leave_to_parent)

    def _begin_process(self) -> None:
        # The loop needs a pair of sockets, which a test may forbid. It runs until Python exits, because
        # threads and exit handlers may still use their clients.
        SHARED.hold()
        self._is_inherited = False
        """Whether this is a forked child that has only the servers of its parent so far."""
        self._pool = ServerPool(self._modules)
        self._backends: dict[weakref.ref[FakeServer], Backend] = {}
        self._freed: deque[weakref.ref[FakeServer]] = deque()

    def _leave_to_parent(self) -> None:
        self._is_inherited = True
        for backend in self._backends.values():
            backend.is_inherited = True

    def add(self, fake: FakeServer, product: Product) -> Backend:
        """Return a new backend for `fake`."""
        if self._is_inherited:
            self._begin_process()
        self.release_unused()
        backend = self._backends[weakref.ref(fake, self._freed.append)] = Backend(self._pool, product)
        return backend

    def list_running(self) -> list[Server]:
        """Return the servers that run now."""
        return [backend.server for backend in list(self._backends.values()) if backend.server is not None]

    def _list_reachable(self) -> list[Backend]:
        if self._is_inherited:
            return []
        return [backend for fake, backend in self._backends.copy().items() if fake() is not None]

    def start_all(self) -> None:
        """Start the servers that have not been used yet."""
        for backend in self._list_reachable():
            backend.start()

    def _listen_for_child(self) -> None:
        """Before a fork, open the ports at which the child reaches our servers."""
        if SHARED.is_current:
            return
        for backend in self._list_reachable():
            with contextlib.suppress(OSError):  # The child gets an error if it uses this server.
                backend.listen()

    def release_unused(self) -> None:
        """Stop or reset the servers that no client can reach any more."""
        if self._freed and not self._is_inherited:
            call_as_loop(self._release_freed)

    def _release_freed(self) -> None:
        while self._freed:
            self._backends.pop(self._freed.popleft()).release()

    def close(self) -> None:
        """At the end of the session, forget the shared servers. Existing clients keep working."""
        FakeServer._servers_map.clear()
        self.release_unused()


class FakeServer:
    """A server with its own data. While `connected` is false, its clients raise ConnectionError.

    Raises ValueError for a version, type or directive that is not emulated.
    """

    _servers: ClassVar[Servers]
    _servers_map: ClassVar[dict[str, FakeServer]] = {}
    """The servers that clients find by address. Test suites clear it, so it has fakeredis's name."""
    _map_lock: ClassVar = threading.RLock()

    def __init__(
        self, version: Version = None, server_type: str = "redis", config: Mapping[Any, Any] | None = None
    ) -> None:
        name = _resolve_version(version, server_type)
        self.connected = True
        self._has_patched_time = False
        self.version = _parse_version(name)
        self.server_type = server_type
        directives = {_decode(key): _decode(value) for key, value in (config or {}).items()}
        if directives.get("aclfile"):
            directives = self._with_acl_file(directives)
        self._backend = self._servers.add(self, Product(server_type, name))
        if directives:  # Their errors are raised here.
            self._backend.start_with(directives)

    @classmethod
    def get_server(cls, key: str, version: Version = None, server_type: str = "redis") -> FakeServer:
        """Return the server with this key, which is created at first use and runs until the session ends."""
        with cls._map_lock:
            if key not in cls._servers_map:
                cls._servers_map[key] = cls(version, server_type)
            return cls._servers_map[key]

    def _with_acl_file(self, directives: dict[str, Any]) -> dict[str, Any]:
        """Return `directives`, changed so that the server keeps their `aclfile` on the real disk.

        Only a server with a `dir` uses the real disk, so a temporary directory is the default for `dir`. A
        missing ACL file is created, because fakeredis does not require it to exist.
        """
        path = Path(directives.get("dir", ""), directives["aclfile"]).absolute()
        if not path.exists():
            path.touch()
        directory = tempfile.mkdtemp(prefix="pyredis-cluster-")
        weakref.finalize(self, shutil.rmtree, directory, ignore_errors=True)
        return {"dir": directory, **directives, "aclfile": str(path)}

    def _forward_patched_time(self) -> None:
        """If the test has patched `time.time`, read it once and make that the server's time.

        Call this before each request. The server must not call the patched function itself, because its
        periodic work would use up a mock's values.
        """
        function = time.time
        is_patched = not isinstance(function, BuiltinFunctionType)
        if not (is_patched or self._has_patched_time) or self._backend.is_inherited:
            return
        self._has_patched_time = is_patched
        clock = self._backend.start().movable_loop
        if not is_patched:
            clock.patched_ns = None
            return
        patched_us = round(float(function()) * 1e6)
        clock.patched_ns = max(patched_us * 1000, 1)
        clock.patch = function

    def _upgrade(self, name: str) -> None:
        """If the server emulates a version older than `name`, restart it as `name` with the same data.

        Raises StartError.
        """
        with self._map_lock:
            if self.version < _parse_version(name):
                self._backend.switch_version(name)
                self.version = _parse_version(name)

    def _open_socket(self, timeout_s: float | None = None) -> socket.socket:
        """Open a TCP connection to the server without `getaddrinfo`, which tests patch. Raises OSError."""
        address = self._backend.listen()
        sock = create_socket()
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.settimeout(timeout_s)
            sock.connect(address)
        except BaseException:
            sock.close()
            raise
        return sock

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(unsupported(f"FakeServer.{name}"))


def get_or_create_server(address: Mapping[str, Any] | None, version: Version, server_type: str) -> FakeServer:
    """Return the server that all clients with this address, type and major version share.

    `address` holds a client's `host` and `port`, or its `path`. If it is None, return a new, unshared server.
    """
    name = _resolve_version(version, server_type)
    if address is None:
        return FakeServer(name, server_type)
    location = address.get("path") or f"{address.get('host', 'localhost')}:{address.get('port', 6379)}"
    # In fakeredis, a client without a version shares its server with those that ask for version 7.
    default = 7 if server_type == "redis" else 8
    major = _resolve_version(version, server_type, default=default).partition(".")[0]
    server = FakeServer.get_server(f"{location}:{server_type}:v{major}", name, server_type)
    if version is None:  # This client expects the default version, even if an older one created the server.
        server._upgrade(name)
    return server


def _parse_version(name: str) -> tuple[int, ...]:
    return tuple(map(int, name.split(".")))


def _resolve_version(version: Version, server_type: str, default: Version = None) -> str:
    """Convert a fakeredis `version` to the name of a version that we emulate. Raises ValueError.

    A major version alone selects its newest release. Without a version, use the ini option, then `default`,
    then the newest of all, because fakeredis offers new commands by default.
    """
    configured = FakeServer._servers.configured_versions.get(f"{server_type}-version")
    return _find_release(version or configured or default, server_type)


@lru_cache(maxsize=64, typed=True)  # 7 is not 7.0
def _find_release(version: Version, server_type: str) -> str:
    if (names := _EMULATED.get(server_type)) is None:
        reason = unsupported("types other than 'redis' and 'valkey'")
        raise ValueError(f"Unsupported server type: {server_type}; {reason}")
    version = version or names[-1]
    parts = list(map(str, version)) if isinstance(version, tuple) else str(version).split(".")
    wanted = parts[:2]
    for name in reversed(names):
        if name.split(".")[: len(wanted)] == wanted:
            return name
    refusal = f"version {version!r} of {server_type}, only {', '.join(names)}"
    raise ValueError(unsupported(with_nearest(refusal, ".".join(wanted), names)))


def _decode(value: Any) -> Any:
    return value.decode("utf-8", "surrogateescape") if isinstance(value, bytes) else value
