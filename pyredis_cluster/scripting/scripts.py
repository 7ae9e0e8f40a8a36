"""Compiles the scripts of EVAL, and stores them by the SHA1 of their source."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.execution.memory.tally import Share, Tally
from pyredis_cluster.keyspace.types.sizes import string_bytes
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.scripting.api import sha1hex
from pyredis_cluster.scripting.brevity import is_brief
from pyredis_cluster.scripting.code import Code
from pyredis_cluster.scripting.flags import ScriptFlag, split_shebang
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.scripting.engine import Engine
    from pyredis_cluster.scripting.interpreter import Interpreter

_NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL."
_ENTRY_BYTES = 104
_COMPILED_BYTES = 330
"""The size of an empty script in Lua. Its code and constants need about as much more as its source."""


class Scripts:
    """The scripts that one server knows.

    Their interpreter is created with the first script. A flush resets it, or if that fails, drops it.
    """

    def __init__(self, engine: Engine, tally: Tally) -> None:
        self._engine = engine
        self._has_engines = has(engine.version, "valkey-8.1.0")
        self._has_flags = has(engine.version, "7.0.0")
        self._no_script = _NO_SCRIPT.encode()
        self.known: dict[bytes, Code] = {}
        self.last_missing_sha = b""
        self.cache_memory = Share(tally)
        """The memory of the sources of all known scripts, and of the table that holds them."""
        self.compiled_memory = Share(tally)
        """The memory of the compiled scripts. Only Redis 7.4 and later count what Lua allocates."""
        self._counts_lua = has(engine.version, "7.4.0")
        self.use: Callable[[bytes], Code | None] = self.known.get
        """Looks up a script by SHA1 to run it; None if unknown. A bound `dict.get` keeps EVALSHA fast."""
        self.interpreter: Interpreter | None = None
        """None while there has been no script since the start or the last flush."""
        self._spare: Interpreter | None = None

    def load(self, source: bytes) -> Code:
        """Compile a script, unless it is already known. Raises CommandError if the script is invalid."""
        sha = sha1hex(source)
        script = self.use(sha)
        if script is None:
            flags, body = self._split(source)
            if self.interpreter is None:
                self.interpreter = self._take_interpreter()
            function = self.interpreter.compile(body)
            script = self.known[sha] = Code(
                sha, source, flags, self.interpreter, function, is_eval=True, is_brief=is_brief(body)
            )
            self._count_memory(source, 1)
        return script

    def _take_interpreter(self) -> Interpreter:
        spare, self._spare = self._spare, None
        if spare is not None and spare.has_current_features:
            return spare
        return self._engine.new_interpreter("eval.lua")

    def _count_memory(self, source: bytes, sign: int) -> None:
        """Add the memory of a script to the server's tally if `sign` is 1, and subtract it if it is -1."""
        self.cache_memory.add(sign * (_ENTRY_BYTES + string_bytes(source)))
        if self._counts_lua:
            self.compiled_memory.add(sign * (_COMPILED_BYTES + len(source)))

    def _split(self, source: bytes) -> tuple[ScriptFlag, bytes]:
        if not self._has_flags:
            return ScriptFlag.COMPATIBLE, source
        return split_shebang(source, has_engines=self._has_engines)

    def load_for_ever(self, source: bytes) -> Code:
        """Compile a script of SCRIPT LOAD, unless it is known. Raises CommandError if it is invalid."""
        return self.load(source)

    def flush(self) -> None:
        """Forget all scripts, and everything that they have stored in the interpreter."""
        self.known.clear()
        self.cache_memory.set(0)
        self.compiled_memory.set(0)
        if self.interpreter is not None and self.interpreter.reset():
            self._spare = self.interpreter
        self.interpreter = None

    def find(self, sha: bytes) -> Code:
        """Look up a script to run by its SHA1, ignoring case. Raises NOSCRIPT if there is none."""
        script = self.use(sha) or self.use(sha.lower())
        if script is None:
            self.last_missing_sha = sha.lower()
            raise CommandError(self._no_script)
        return script

    def flags_of(self, source: bytes, *, is_sha: bool) -> ScriptFlag | None:
        """The flags that a script declares. `is_sha` means that `source` is the SHA1 of a script.

        None if the declaration is invalid or the SHA1 is unknown.
        """
        if is_sha:
            script = self.known.get(source) or self.known.get(source.lower())
            return script.flags if script is not None else None
        if not source.startswith(b"#!"):
            return ScriptFlag.COMPATIBLE
        try:
            return self._split(source)[0]
        except CommandError:
            return None
