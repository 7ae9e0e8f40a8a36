"""Runs a script in the debugger: stops it at lines, and prints the commands and errors of the script."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from pyredis_cluster.execution.declarations.command import ADMIN
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply, encode_into
from pyredis_cluster.protocol.words import quote_word
from pyredis_cluster.scripting.api import LuaApi, constants_of
from pyredis_cluster.scripting.calls import ScriptRun, ScriptSession
from pyredis_cluster.scripting.debugger.replies import readable
from pyredis_cluster.scripting.engine import Engine
from pyredis_cluster.scripting.interpreter import Interpreter, Limits
from pyredis_cluster.scripting.strand import Strand

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Request
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.scripting.debugger.console import Console, Order

_SHOWN_WORDS = 10
_LINES_BETWEEN_BREATHS = 1000
_CHANGES_THE_NODE = (
    "ERR This command would change the cluster node itself. Use SCRIPT DEBUG SYNC to run it in the debugger"
)


class _Unbroken(Strand):
    """Runs the script on the stack of the debugging session, so that both are paused together."""

    def run(self, function: Callable[[], Any]) -> Any:
        return function()


class _DebuggedSession(ScriptSession):
    """Prints the commands of the script and their replies, while the script is stepped through."""

    __slots__ = ("console", "is_copy", "refusals")

    def __init__(self, server: ServerState, *, is_copy: bool) -> None:
        super().__init__(server)
        self.is_copy = is_copy
        self.console: Console | None = None
        self.refusals: list[CommandError] = []

    def execute_for_script(self, argv: Request) -> Reply:
        """Run one command of the script.

        While the script is stepped through, print the command and its reply.
        """
        console = self.console
        if console is None or not console.is_stepping:
            return super().execute_for_script(argv)
        shown = [self.server.worded(b"<redis>"), *argv[:_SHOWN_WORDS]]
        if len(argv) > _SHOWN_WORDS:
            shown.append(b"... (%d more)" % (len(argv) - _SHOWN_WORDS - 1))
        console.note(b" ".join(shown))
        self.refusals.clear()
        reply = super().execute_for_script(argv)
        if self.refusals:
            message = self.server.worded(self.refusals.pop().message)
            console.note_error(message[4:] if message.startswith(b"ERR ") else b"-%b\r\n" % message)
            return reply
        if isinstance(reply, CommandError):
            console.note_error(b"-" + reply.message)
        wire: list[bytes] = []
        encode_into(wire.append, reply, self.resp)
        console.show(b"<reply> " + readable(b"".join(wire)))
        return reply

    def _refusal(self, run: ScriptRun, entry: Entry | None, argv: Request) -> CommandError | None:
        refusal = super()._refusal(run, entry, argv)
        if refusal is None and self.is_copy and entry is not None and self.server.cluster is not None:
            command = entry.command
            if command.name.startswith("cluster") and ADMIN in command.flags:
                refusal = CommandError(_CHANGES_THE_NODE)
        if refusal is not None:
            self.refusals.append(refusal)
        return refusal


class _DebuggedApi(LuaApi):
    """The Python functions that scripts call, and in addition those that `debugger.lua` calls."""

    def __init__(
        self, engine: DebugEngine, console: Console, breathe: Callable[[], bytes | None], *arguments: Any
    ) -> None:
        super().__init__(*arguments)
        self._engine = engine
        self._console = console
        self._breathe = breathe
        self._ends_with: bytes | None = None
        """The error that ends the script. It is raised at each line, as the script may catch it."""
        self._lines_run = 0

    def functions(self) -> dict[str, Callable[..., Any]]:
        """The functions for all scripts and those for the debugger, by name."""
        console = self._console
        return {
            **super().functions(),
            "reached": self._reached,
            "next_order": self._next_order,
            "breathe": self._breathe,
            "breakpoint": console.breakpoint,
            "debug": console.debug,
            "note": console.note,
            "note_error": console.note_error,
            "note_line": console.note_line,
            "show": console.show,
            "quote": self._quote,
        }

    def _reached(self, line: int, is_in_script: bool) -> Order | None:
        # Redis looks at the clock after each 100,000 instructions of Lua. Here the instructions of the
        # debugger itself would count, too. So count the lines of the script instead.
        self._lines_run += 1
        is_due = self._lines_run % _LINES_BETWEEN_BREATHS == 0
        if is_due:
            self._ends_with = self._ends_with or self._breathe()
        if self._ends_with is not None:
            return b"fail", self._ends_with
        return self._allocated(
            self._console.reached(line, is_in_script, is_due and self._engine.has_timed_out)
        )

    def _next_order(self) -> Order | None:
        return self._allocated(self._console.next_order())

    def _allocated(self, order: Order | None) -> Order | None:
        if order is not None:
            self._take_room_for(len(order[1]))
        return order

    def _quote(self, text: bytes) -> bytes:
        quoted = quote_word(text)
        self._take_room_for(len(quoted))
        return quoted

    def _refused(self, error: CommandError) -> CommandError:
        error = super()._refused(error)
        self._console.note_error(error.message[4:])
        return error


class DebugEngine(Engine):
    """Runs one script in the debugger.

    `breathe` is called now and then while the script runs, and lets the event loop continue. It returns the
    error with which the script must end, or None.
    """

    def __init__(self, server: ServerState, breathe: Callable[[], bytes | None], *, is_copy: bool) -> None:
        super().__init__(server, Limits())
        self._strand = _Unbroken()
        self._breathe = breathe
        self._debugged = _DebuggedSession(server, is_copy=is_copy)
        self._session = self._debugged
        self._console: Console | None = None

    def use(self, console: Console) -> None:
        """Set the console that prints the output and controls the script."""
        self._console = self._debugged.console = console

    def run_command(self, argv: Request) -> Reply:
        """Run a command that the client has entered in the debugger, as if the script had called it."""
        return self._session.execute_for_script(argv)

    def new_interpreter(self, extension: str) -> Interpreter:
        """An interpreter whose scripts are debugged. It runs `debugger.lua` and ignores `extension`."""
        assert self._console is not None
        api = _DebuggedApi(
            self, self._console, self._breathe, self._session, self.random, self._interrupt, self._end_run
        )
        return Interpreter("debugger.lua", api, constants_of(self._server.config), self._limits)

    @property
    def has_timed_out(self) -> bool:
        """Whether the script has run for `busy-reply-threshold` since its last stop."""
        threshold_ms = self._server.config.integer("busy-reply-threshold") or 5000
        return self.elapsed_ms >= threshold_ms

    def restart_clock(self) -> None:
        """Measure the running time of the script from now on."""
        if self.run is not None:
            self.run.started_ns = self._server.monotonic_ns()
