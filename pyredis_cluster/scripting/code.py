"""Scripts and functions that are ready to run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pyredis_cluster.scripting.flags import ScriptFlag

if TYPE_CHECKING:
    from pyredis_cluster.scripting.interpreter import Interpreter


class Code:
    """A script of EVAL, or a function that a library has registered.

    `name` is the SHA1 of a script, or the name of the function; `source` is that of the script or library.
    """

    __slots__ = (
        "allows_cross_slot",
        "allows_oom",
        "description",
        "flags",
        "function",
        "interpreter",
        "is_brief",
        "is_compatible",
        "is_eval",
        "is_read_only",
        "name",
        "source",
        "start",
    )

    def __init__(
        self,
        name: bytes,
        source: bytes,
        flags: ScriptFlag,
        interpreter: Interpreter,
        function: Any,
        *,
        is_eval: bool,
        is_brief: bool = False,
        description: bytes | None = None,
    ) -> None:
        self.name = name
        self.source = source
        self.description = description
        self.flags = flags
        self.interpreter = interpreter
        self.function = function
        """The compiled Lua function."""
        self.start = interpreter.run_script if is_eval else interpreter.run_function
        """The Lua function that calls `function` with keys and arguments."""
        self.is_eval = is_eval
        self.is_brief = is_brief
        """Whether this is an EVAL script that cannot loop or recurse, and so cannot run for long."""
        self.is_compatible = ScriptFlag.COMPATIBLE in flags
        """Whether the script does not begin with a `#!` line, like scripts before Redis 7."""
        self.is_read_only = ScriptFlag.NO_WRITES in flags
        self.allows_oom = ScriptFlag.ALLOW_OOM in flags
        self.allows_cross_slot = bool(flags & (ScriptFlag.COMPATIBLE | ScriptFlag.ALLOW_CROSS_SLOT_KEYS))
