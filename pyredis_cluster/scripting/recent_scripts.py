"""Evicts the least recently used EVAL scripts, as Redis does since 7.4."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.scripting.scripts import Scripts

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.scripting.code import Code
    from pyredis_cluster.scripting.engine import Engine

_MOST: Final = 500


class RecentScripts(Scripts):
    """A server's script cache: all scripts from SCRIPT LOAD, and the 500 most recently used from EVAL."""

    def __init__(self, engine: Engine, server: ServerState) -> None:
        super().__init__(engine, server.tally)
        self.use = self._use
        self._server = server
        self._no_script = server.worded(self._no_script)
        if server.config.has("lua-enable-insecure-api"):
            server.config.on_change("lua-enable-insecure-api", self.flush)
        self._recent: dict[bytes, None] = {}
        """The evictable scripts by SHA1, with the most recently used last."""

    def _use(self, sha: bytes) -> Code | None:
        """Return the script with this SHA1 and mark it as most recently used; None if it is unknown."""
        recent = self._recent
        if sha in recent:
            del recent[sha]
            recent[sha] = None
        return self.known.get(sha)

    def load(self, source: bytes) -> Code:
        """Compile a script of EVAL, unless it is known. Raises CommandError if the script is invalid."""
        count = len(self.known)
        script = super().load(source)
        if len(self.known) > count:
            recent = self._recent
            recent[script.name] = None
            if len(recent) > _MOST:
                oldest = next(iter(recent))
                del recent[oldest]
                self._count_memory(self.known.pop(oldest).source, -1)
                self._server.statistics.evicted_scripts += 1
        return script

    def load_for_ever(self, source: bytes) -> Code:
        """Compile a script for SCRIPT LOAD and exempt it from eviction. Raises CommandError if it is invalid.

        In Redis, unlike Valkey, a script that EVAL loaded first can still be evicted.
        """
        script = super().load(source)
        if self._server.valkey is not None:
            self._recent.pop(script.name, None)
        return script

    def flush(self) -> None:
        """Forget all scripts, and the interpreter with everything that scripts have stored in it."""
        super().flush()
        self._recent.clear()
