"""Forgets the scripts of EVAL that were not used for the longest time, as Redis does since 7.4."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.scripting.scripts import Scripts

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.scripting.code import Code
    from pyredis_cluster.scripting.engine import Engine

_MOST: Final = 500


class RecentScripts(Scripts):
    """The scripts that one server knows: all of SCRIPT LOAD, and the 500 of EVAL that were used last."""

    def __init__(self, engine: Engine, server: ServerState) -> None:
        super().__init__(engine)
        self.use = self._use
        self._server = server
        self._no_script = server.worded_error(self._no_script)
        if server.config.has("lua-enable-insecure-api"):
            server.config.on_change("lua-enable-insecure-api", self.flush)
        self._recent: dict[bytes, None] = {}
        """The scripts that may be forgotten, by SHA1. The one that was used last is at the end."""

    def _use(self, sha: bytes) -> Code | None:
        """The script with this SHA1, which then counts as the one that was used last; None if unknown."""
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
                del recent[oldest], self.known[oldest]
                self._server.statistics.evicted_scripts += 1
        return script

    def load_for_ever(self, source: bytes) -> Code:
        """Compile a script of SCRIPT LOAD, and keep it. Redis still forgets one that EVAL ran first.

        Raises CommandError if the script is invalid.
        """
        script = super().load(source)
        if self._server.valkey is not None:
            self._recent.pop(script.name, None)
        return script

    def flush(self) -> None:
        """Forget all scripts, and the interpreter with everything that scripts have stored in it."""
        super().flush()
        self._recent.clear()
