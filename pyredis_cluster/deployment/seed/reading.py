"""Reads seed files into a server that is never started, so that every topology gets the same data."""

from __future__ import annotations

import asyncio
import random
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.seed.command_file import LineError, commands_in
from pyredis_cluster.deployment.seed.content import Seed
from pyredis_cluster.deployment.seed.replay import Replay
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.persistence.loading import KeyspaceSink
from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.reader import RdbReader
from pyredis_cluster.printable import printable
from pyredis_cluster.server.errors import SeedError
from pyredis_cluster.server.server import Server
from pyredis_cluster.server.system_clock import SystemClock

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_RDB_HEADER: Final = re.compile(rb"REDIS\d{4}|VALKEY\d{3}")
_SLICE_BYTES: Final = 1 << 20
_SLICE_COMMANDS: Final = 2000
_MODULE_ADVICE: Final = "Enable modules with `--modules all`, or in tests with the option modules=all."


class _StoppedClock:
    """No key expires while the files are read."""

    monotonic_ns = staticmethod(SystemClock.monotonic_ns)

    def __init__(self, now_ms: int) -> None:
        self._now_ms = now_ms

    def unix_ns(self) -> int:
        return self._now_ms * 1_000_000


class SeedReader:
    """Reads files for nodes with this `config`, at the Unix time `now_ms`. Use it once, in an event loop.

    `show_progress` often gets a text that says how far it is.
    """

    def __init__(
        self, config: Config, now_ms: int, show_progress: Callable[[str], None] = lambda text: None
    ) -> None:
        self._is_for_cluster = config.flag("cluster-enabled")
        self._show_progress = show_progress
        self._server = Server(
            _standalone(config),
            asyncio.events.get_running_loop(),
            clock=_StoppedClock(now_ms),
            random_source=random.Random(0),
        )
        self._server.state.update_time()
        self._keyspace = self._server.state.keyspace
        self._expired_count = 0

    async def read(self, paths: Sequence[str]) -> tuple[Seed, str]:
        """Read the files in order. Returns their data, and a summary for the user. Raises SeedError."""
        try:
            for path in paths:
                await self._read_file(path)
            seed = Seed.of(self._server)
            return seed, printable(self._summary(seed, paths))
        finally:
            for db in self._keyspace.databases:
                db.clear()  # Only the garbage collector frees a server.
            self._server.release()

    async def _read_file(self, path: str) -> None:
        content = _content_of(path)
        rdb_bytes = 0
        if _RDB_HEADER.match(content):
            rdb_bytes = await self._read_rdb(path, content)
        try:
            await self._run_commands(path, content[rdb_bytes:])  # An AOF can have both.
        except LineError as error:
            place = f"line {error.number} after the RDB data" if rdb_bytes else f"line {error.number}"
            raise _failure(f"{path}, {place}", self._explained(str(error))) from None

    async def _read_rdb(self, path: str, content: bytes) -> int:
        """Returns the length of the RDB data."""
        keyspace = self._keyspace
        sink = KeyspaceSink(keyspace, drops_expired=True, replaces=True, add_library=self._add_library)
        reader = RdbReader(content, sink, keyspace.limits, now_ms=keyspace.now_ms, takes_slot_imports=True)
        try:
            while not reader.advance(_SLICE_BYTES):
                await self._pause(f"reading {path} ({100 * reader.position // len(content)} %)")
        except RdbError as error:
            cause = "the file ends too early" if error.is_short else error.line or error.message
            raise _failure(_place_of(path, error), self._explained(cause)) from None
        self._expired_count += sink.keys_expired + len(reader.empty_keys)
        return reader.position

    def _add_library(self, code: bytes) -> None:
        from pyredis_cluster.commands.scripting.scripts import scripting_of

        # The dump of each shard has all libraries.
        scripting_of(self._server.state).functions.load(code, may_replace=True, timeout_ms=None)

    async def _run_commands(self, path: str, content: bytes) -> None:
        with Replay(self._server) as replay:
            for count, (number, argv) in enumerate(commands_in(content), 1):
                await replay.run_line(number, argv)
                if count % _SLICE_COMMANDS == 0:
                    await self._pause(f"reading {path} (line {number})")
            replay.finish()

    async def _pause(self, progress: str) -> None:
        self._show_progress(progress)
        await asyncio.tasks.sleep(0)

    def _explained(self, cause: str) -> str:
        """Add to an error text of the server what the user can do about it."""
        if "no matching module" in cause or re.match(r"ERR unknown command .\w+\.\w", cause):
            return f"{cause}. {_MODULE_ADVICE}"
        if cause.endswith(f"RDB format version {opcodes.REDIS_8_8_VERSION}"):
            return f"{cause}. Use `--redis-version 8.8`, or in tests the option redis_version=8.8."
        if "RDB format version" in cause:
            return f"{cause}. The newest formats that we can read are those of Redis 8.8 and Valkey 9.1."
        if "DB index is out of range" in cause or "configured to handle more than" in cause:
            owner = "cluster" if self._is_for_cluster else "server"
            count = counted(len(self._keyspace.databases), "database")
            return f"the file uses a database that does not exist here: this {owner} has {count}"
        return cause

    def _summary(self, seed: Seed, paths: Sequence[str]) -> str:
        text = f"Loaded {counted(len(seed.keys), 'key')} from {', '.join(paths)}"
        text += f"; {self._expired_count} had expired."
        if any(db.had_field_times and not db.expires_fields for db in self._keyspace.databases):
            text += " Hash fields will not expire, because that needs Redis 7.4 or Valkey 9."
        return text


def _content_of(path: str) -> bytes:
    if Path(path).is_dir() or path.endswith(".aof.manifest"):
        raise _failure(
            path, "name the files with the data. For an AOF, name its base file, then its incr files."
        )
    try:
        content = Path(path).read_bytes()
    except OSError as error:
        raise _failure(path, error.strerror or str(error)) from None
    if not content:  # A failed export leaves such a file.
        raise _failure(path, "the file is empty")
    return content


def _standalone(config: Config) -> Config:
    """The configuration for a server that accepts the same data for all slots, and writes no file."""
    databases = config.database_count
    if config.flag("cluster-enabled") and not config.has("cluster-databases"):
        databases = 1
    own = config.copy()
    own.put("databases", databases)
    own.put("save", ())
    for name in ("cluster-enabled", "appendonly"):
        own.put(name, False)
    for name in ("maxmemory", "min-replicas-to-write"):
        own.put(name, 0)
    own.renamed_commands = []
    return own


def _place_of(path: str, error: RdbError) -> str:
    parts = [path]
    if error.offset:
        parts.append(f"byte {error.offset}")
    if error.entry is not None:
        parts.append(f"key {error.entry[0][:100].decode(errors='backslashreplace')!r}")
    return ", ".join(parts)


def _failure(place: str, cause: str) -> SeedError:
    return SeedError(printable(f"Cannot load {place}: {cause}"))
