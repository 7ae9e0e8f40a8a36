"""The commands of the debugger, and the lines that it prints.

The commands `print`, `trace` and `eval` need the stack of the script, so `debugger.lua` runs them.

Source: ldbRepl and luaLdbLineHook of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.scripting.debugger.requests import BrokenCommandError, leading_integer, parse_command

if TYPE_CHECKING:
    from pyredis_cluster.execution.valkey.state import ValkeyState

Order = tuple[bytes, bytes]
"""An instruction for `debugger.lua`: its name and its argument."""

Command = Callable[[list[bytes]], Order | None]

_MAX_BREAKPOINTS = 64
_MAX_SHOWN_BYTES = 256
_LEAST_SHOWN_BYTES = 60
_MAX_INPUT_BYTES = 1 << 20
_CONTEXT_LINES = 5
_ALL_LINES = 1_000_000
_UNKNOWN = b"<error> Unknown Redis Lua debugger command or wrong number of arguments."
_TRIMMED = b"<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming."
_ABORTED = b"script aborted for user request"
_GONE = b"timeout during Lua debugging with client closing connection"

CONTINUE: Order = (b"continue", b"")


class Console:
    """The dialogue with the client that debugs one script.

    `wait` returns when the client has sent something or has disconnected. `send` sends bytes to the client.
    `run_command` runs a command as `redis.call` does.
    """

    def __init__(
        self,
        source: bytes,
        wait: Callable[[], None],
        send: Callable[[bytes], None],
        run_command: Callable[[list[bytes]], object],
        valkey: ValkeyState | None = None,
    ) -> None:
        self._worded: Callable[[bytes], bytes] = valkey.worded if valkey else bytes
        self._lines = source.rstrip(b"\r\n").split(b"\n")
        self._wait = wait
        self._send = send
        self._run_command = run_command
        self._input = b""
        self._log: list[bytes] = []
        self._breakpoints: list[int] = []
        self._max_shown_bytes = _MAX_SHOWN_BYTES
        self._has_hinted = False
        self._stops_next = False
        """Whether the script has called `redis.breakpoint`."""
        self._line = 0
        self.is_stepping = True
        """Whether the client is single-stepping: the script stops at each line and prints its commands."""
        self.is_abandoned = False
        """Whether the client has disconnected."""
        self._commands: dict[bytes, Command] = {}
        for names, command in (
            ("h help", self._help),
            ("s step n next", self._step),
            ("c continue", lambda words: CONTINUE),
            ("t trace", lambda words: (b"trace", b"")),
            ("m maxlen", self._maxlen),
            ("b break", self._break),
            ("e eval", lambda words: (b"eval", b" ".join(words[1:]))),
            ("a abort", lambda words: (b"fail", _ABORTED)),
            ("r redis v valkey server" if valkey else "r redis", self._redis),
            ("p print", self._print),
            ("l list", self._list),
            ("w whole", lambda words: self._show_lines(1, _ALL_LINES)),
        ):
            self._commands.update(dict.fromkeys(names.encode().split(), command))

    # Method that the debugging session calls

    def received(self, data: bytes) -> None:
        """Store data that the client has sent."""
        self._input += data

    # Methods that `debugger.lua` calls while the script runs

    def reached(self, line: int, is_in_script: bool, has_timed_out: bool) -> Order | None:
        """Let the client enter commands before the script runs this line, if the script must stop here.

        The script stops at breakpoints, at each line while the client steps, and if `has_timed_out` is set.
        Returns an instruction for `debugger.lua`, or None to continue the script.
        """
        self._line = line
        if not is_in_script:
            return None
        is_at_breakpoint = self._stops_next or line in self._breakpoints
        if not self.is_stepping and not is_at_breakpoint and not has_timed_out:
            return None
        reason = b"step over"
        if is_at_breakpoint:
            reason = self._worded(b"redis.breakpoint() called") if self._stops_next else b"break point"
        elif has_timed_out:
            reason = b"timeout reached, infinite loop?"
        self.is_stepping = self._stops_next = False
        self.note(b"* Stopped at %d, stop reason = %b" % (line, reason))
        self.note_line(line)
        order = self.next_order()
        return (b"fail", _GONE) if self.is_abandoned and has_timed_out else order

    def next_order(self) -> Order | None:
        """Send the printed lines, and run commands of the client until one concerns the running script.

        Returns an instruction for `debugger.lua`, or None if the script is to continue.
        """
        while True:
            self.flush()
            try:
                words = self._next_command()
            except BrokenCommandError as error:
                return b"fail", str(error).encode() or b"protocol error"
            if words is None:
                self.is_stepping = False
                self._breakpoints.clear()
                return None
            command = self._commands.get(words[0].lower())
            if command is None or (command == self._redis and len(words) < 2):
                self.note(self._worded(_UNKNOWN))
                continue
            order = command(words)
            if order is CONTINUE:
                return None
            if order is not None:
                return order

    def _next_command(self) -> list[bytes] | None:
        """The next command of the client; None if the client has disconnected. Raises BrokenCommandError."""
        while (words := parse_command(self._input)) is None:
            if self.is_abandoned:
                return None
            if len(self._input) > _MAX_INPUT_BYTES:
                self._input = b""
                raise BrokenCommandError("max client buffer reached")
            self._wait()
        # Drop all input after the command, as Redis does.
        self._input = b""
        return words

    def breakpoint(self) -> bool:
        """`redis.breakpoint`: stop at the next line."""
        self._stops_next = True
        return True

    def debug(self, values: bytes) -> None:
        """`redis.debug`: print values, with the number of the current line."""
        self.note(b"<debug> line %d: %b" % (self._line, values))

    # Methods that print lines for the client

    def note(self, text: bytes) -> None:
        """Add a line to the output, which `flush` sends to the client."""
        self._log.append(text)

    def note_error(self, text: bytes) -> None:
        """Print an error of `redis.call` or a similar function, if the client steps through the script."""
        if self.is_stepping:
            self.note(b"<error> " + text)

    def show(self, text: bytes) -> None:
        """Print a line that may be long. It is trimmed, unless the client has turned that off."""
        limit = self._max_shown_bytes
        if not limit or len(text) <= limit:
            self.note(text)
            return
        self.note(text[:limit] + b" ...")
        if not self._has_hinted:
            self._has_hinted = True
            self.note(_TRIMMED)

    def note_line(self, number: int) -> None:
        """Print a line of the script, with marks for the current one and for breakpoints."""
        is_known = 0 < number <= len(self._lines)
        text = self._lines[number - 1] if is_known else b"<out of range source code line>"
        marks = (b"->" if number == self._line else b"  ") + (b"#" if number in self._breakpoints else b" ")
        self.note(b"%b%-3d %b" % (marks, number, text))

    def flush(self) -> None:
        """Send all lines of the output to the client, as one array."""
        lines = [b"+%b\r\n" % line.translate(_ONE_LINE) for line in self._log]
        self._log.clear()
        self._send(b"*%d\r\n%b" % (len(lines), b"".join(lines)))

    # Commands that the client can enter

    def _help(self, words: list[bytes]) -> None:
        for line in _HELP.strip("\n").split("\n"):
            self.note(self._worded(line.encode()))

    def _step(self, words: list[bytes]) -> Order:
        self.is_stepping = True
        return CONTINUE

    def _print(self, words: list[bytes]) -> Order:
        return (b"variable", words[1]) if len(words) == 2 else (b"locals", b"")

    def _redis(self, words: list[bytes]) -> None:
        self.is_stepping = True
        self._run_command(words[1:])
        self.is_stepping = False

    def _list(self, words: list[bytes]) -> None:
        around = leading_integer(words[1]) if len(words) > 1 else 0
        context = leading_integer(words[2]) if len(words) > 2 else _CONTEXT_LINES
        self._show_lines(around if around > 0 else self._line, context)

    def _show_lines(self, around: int, context: int) -> None:
        for number in range(max(1, around - context), min(len(self._lines), around + context) + 1):
            self.note_line(number)

    def _maxlen(self, words: list[bytes]) -> None:
        if len(words) == 2:
            self._has_hinted = True
            wanted = leading_integer(words[1])
            self._max_shown_bytes = max(wanted, _LEAST_SHOWN_BYTES) if wanted else 0
        limit = self._max_shown_bytes
        self.note(b"<value> replies are %b" % (b"truncated at %d bytes." % limit if limit else b"unlimited."))

    def _break(self, words: list[bytes]) -> None:
        if len(words) > 1:
            for word in words[1:]:
                self._change_breakpoint(word)
        elif not self._breakpoints:
            self.note(b"No breakpoints set. Use 'b <line>' to add one.")
        else:
            self.note(b"%d breakpoints set:" % len(self._breakpoints))
            for line in self._breakpoints:
                self.note_line(line)

    def _change_breakpoint(self, word: bytes) -> None:
        breakpoints = self._breakpoints
        try:
            line = integer(word)
        except CommandError:
            self.note(b"Invalid argument:'%b'" % word)
            return
        if line == 0:
            breakpoints.clear()
            self.note(b"All breakpoints removed.")
        elif line < 0:
            if -line in breakpoints:
                breakpoints.remove(-line)
                self.note(b"Breakpoint removed.")
            else:
                self.note(b"No breakpoint in the specified line.")
        elif len(breakpoints) == _MAX_BREAKPOINTS:
            self.note(b"Too many breakpoints set.")
        elif line > len(self._lines) or line in breakpoints:
            self.note(b"Wrong line number.")
        else:
            breakpoints.append(line)
            self._show_lines(line, 1)


_ONE_LINE = bytes.maketrans(b"\r\n", b"  ")

_HELP = """
Redis Lua debugger help:
[h]elp               Show this help.
[s]tep               Run current line and stop again.
[n]ext               Alias for step.
[c]ontinue           Run till next breakpoint.
[l]ist               List source code around current line.
[l]ist [line]        List source code around [line].
                     line = 0 means: current position.
[l]ist [line] [ctx]  In this form [ctx] specifies how many lines
                     to show before/after [line].
[w]hole              List all source code. Alias for 'list 1 1000000'.
[p]rint              Show all the local variables.
[p]rint <var>        Show the value of the specified variable.
                     Can also show global vars KEYS and ARGV.
[b]reak              Show all breakpoints.
[b]reak <line>       Add a breakpoint to the specified line.
[b]reak -<line>      Remove breakpoint from the specified line.
[b]reak 0            Remove all breakpoints.
[t]race              Show a backtrace.
[e]val <code>        Execute some Lua code (in a different callframe).
[r]edis <cmd>        Execute a Redis command.
[m]axlen [len]       Trim logged Redis replies and Lua var dumps to len.
                     Specifying zero as <len> means unlimited.
[a]bort              Stop the execution of the script. In sync
                     mode dataset changes will be retained.

Debugger functions you can call from Lua scripts:
redis.debug()        Produce logs in the debugger console.
redis.breakpoint()   Stop execution like if there was a breakpoint in the
                     next line of code.
"""
