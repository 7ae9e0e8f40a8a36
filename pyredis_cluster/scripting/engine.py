"""Runs scripts and functions on one server, one at a time.

A script that runs for long is paused every few milliseconds (`Strand`), so that the event loop continues and
other servers in the process work as always. This server is silent meanwhile, like Redis. After
`busy-reply-threshold` it serves its sockets again, and answers most requests with the error BUSY, but still
runs no timers.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from pyredis_cluster.c_locale import find_locale_switch
from pyredis_cluster.execution.clients.gate_bits import (
    GATE_BUSY,
    GATE_LINK_DOWN,
    GATE_MAXMEMORY,
    GATE_STOP_WRITES,
)
from pyredis_cluster.execution.replication.replay import ReplaySession
from pyredis_cluster.execution.waiting.later_reply import LaterReply
from pyredis_cluster.keyspace.keyspace import UNSETTLED
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import FALSE, NO_REPLY, TRUE, Raw, Reply
from pyredis_cluster.scripting.api import OUT_OF_MEMORY, LuaApi, constants_of
from pyredis_cluster.scripting.calls import ScriptRun, ScriptSession
from pyredis_cluster.scripting.flags import ScriptFlag
from pyredis_cluster.scripting.interpreter import Interpreter, Limits
from pyredis_cluster.scripting.random import Rand48
from pyredis_cluster.scripting.strand import PAUSED, Strand
from pyredis_cluster.version import has
from pyredis_cluster.warm_up import warming_up

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call
    from pyredis_cluster.execution.replication.propagation import Effect
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Request
    from pyredis_cluster.scripting.code import Code

_BUSY_SCRIPT = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
_BUSY_FUNCTION = "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
_NOTHING_RUNS = "NOTBUSY No scripts in execution right now."
_OBEYED = (
    "UNKILLABLE The busy script was sent by a master instance in the context of "
    "replication and cannot be killed."
)
_HAS_WRITTEN = (
    "UNKILLABLE Sorry the script already executed write commands against the dataset. "
    "You can either wait the "
    "script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)
_NO_CLUSTER = "ERR Can not run script on cluster, 'no-cluster' flag is set."
_STALE = (
    "MASTERDOWN Link with MASTER is down, replica-serve-stale-data is set to 'no' "
    "and 'allow-stale' flag is not set "
    "on the script."
)
_LINK_DOWN = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
_WRITES_IN_RO = "ERR Can not execute a script with write flag using *_ro command."
_OUT_OF_MEMORY = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"

_NO_MEMORY = b"not enough memory"
_NO_MEMORY_LEFT = (False, None, _NO_MEMORY)
"""The result of a run for which there was not enough memory."""
_FINISH_LIMIT_NS = 5_000_000_000
"""How long a shutdown waits for a script, even if `busy-reply-threshold` is higher or off."""
_KILLED = b"ERR Script killed by user with SCRIPT KILL..."
_LOAD_TIMED_OUT = b"ERR FUNCTION LOAD timeout"
_MAX_PLAIN_ARGUMENTS = 4000
"""More arguments than this are passed as tables, because Lua takes only some thousand values at once."""
_INT64_MIN = -(2**63)
_TURN_NS = 5_000_000
"""How long a script runs before the event loop gets a turn."""


class CountedError(CommandError):
    """An error reply that is already in the statistics, because a command of the script has caused it."""

    __slots__ = ()


class _Left:
    """A paused script: its request, and its changes so far, which are propagated when it ends."""

    __slots__ = ("effects", "later", "now_ms", "unsettled")

    def __init__(self, later: LaterReply, effects: list[Effect], unsettled: int, now_ms: int) -> None:
        self.later = later
        self.effects = effects
        self.unsettled = unsettled
        self.now_ms = now_ms


class Engine:
    """Runs scripts and functions on one server, and provides the functions that they call."""

    def __init__(self, server: ServerState, limits: Limits) -> None:
        self._server = server
        self.version = server.version
        self._keyspace = server.keyspace
        self._limits = limits
        self._session = ScriptSession(server)
        self._run = ScriptRun()
        self.random = Rand48()
        self._strand = Strand()
        self._c_locale = find_locale_switch()
        self._load_until_ns: int | None = None
        """The time by which the library that is being loaded must have registered its functions."""
        self._left: _Left | None = None
        self._turn_began_ns = 0
        self.run: ScriptRun | None = None
        """The script or function that is running or paused."""

    @warming_up()
    def new_interpreter(self, extension: str) -> Interpreter:
        """Create a Lua interpreter whose scripts run commands on this server.

        `extension` names the Lua file that is run after `sandbox.lua` to set it up, such as `functions.lua`.
        """
        api = LuaApi(self._session, self.random, self._interrupt, self._end_run)
        return Interpreter(extension, api, constants_of(self._server.config), self._limits)

    def load_library(self, interpreter: Interpreter, code: bytes, timeout_ms: int | None) -> Any:
        """Run the code of a library. Returns the table of functions that it registers. Raises CommandError.

        The code is ended after `timeout_ms`, or never if that is None.
        """
        server = self._server
        if timeout_ms is not None:
            self._load_until_ns = server.monotonic_ns() + timeout_ms * 1_000_000
        try:
            return interpreter.load_library(code)
        except BaseException:
            interpreter.clean_up()
            raise
        finally:
            self._load_until_ns = None

    def execute(
        self, call: Call, argv: Request, code: Code, key_count: int, *, is_read_only: bool = False
    ) -> Reply:
        """Run a script or function for `argv`, a request like `EVAL script numkeys [key ...] [arg ...]`.

        `key_count` is the value of `numkeys`. If the code runs for long, this method returns NO_REPLY, and
        the reply is sent later. Raises CommandError.
        """
        server = self._server
        caller = call.session
        if server.gate or not code.is_compatible:
            refusal = self._refusal(call, code, is_read_only)
            if refusal is not None:
                raise server.worded_error(refusal)
        interpreter = code.interpreter
        if caller.resp != interpreter.client_resp:
            interpreter.reply_with(caller.resp)
        run = self.run = self._run
        run.begin(caller, argv, code, is_read_only or code.is_read_only)
        self._session.begin(run, call.db)
        arguments = argv[3:]
        result: Any
        size_bytes = sum(map(len, arguments))
        try:
            if interpreter.used_now() + 2 * size_bytes > interpreter.most_bytes and not (
                interpreter.make_room_for(2 * size_bytes)
            ):
                result = _NO_MEMORY_LEFT
            elif code.is_brief and len(arguments) <= _MAX_PLAIN_ARGUMENTS:
                result = self._c_locale.call(code.start, code.function, key_count, *arguments)
            else:
                result = self._start(run, arguments, key_count)
        except MemoryError:
            result = _NO_MEMORY_LEFT
        except BaseException:
            self.run = None
            raise
        if result is PAUSED:
            assert run.started_ns is not None
            self._leave(LaterReply(call, argv, run.started_ns))
            return NO_REPLY
        if server.keyspace.unsettled and server.propagation.has_effects:
            # Have the script's changes sent to replicas and the AOF after this request. The counter `dirty`
            # does not cause that, because it was already checked after each command of the script.
            server.keyspace.unsettled = UNSETTLED
        return self._end(result)

    def _refusal(self, call: Call, code: Code, is_read_only: bool) -> CommandError | None:
        """The error if the server's state forbids the run, else None.

        Source: scriptPrepareForRun of Redis 7.2.
        """
        server = self._server
        flags = code.flags
        obeys = call.session.obeys
        is_stale = server.gate & GATE_LINK_DOWN and not obeys
        if code.is_compatible:
            return CommandError(_LINK_DOWN) if is_stale else None
        if ScriptFlag.NO_CLUSTER in flags:
            if server.config.flag("cluster-enabled"):
                return CommandError(_NO_CLUSTER)
            server.statistics.cluster_incompatible_ops += 1
        if is_stale and ScriptFlag.ALLOW_STALE not in flags:
            return CommandError(_STALE)
        if code.is_read_only:
            return None
        if server.gate & GATE_STOP_WRITES and not obeys:
            stopped = server.write_stops.refusal_of_script()
            if stopped is not None:
                return stopped
        if is_read_only:
            return CommandError(_WRITES_IN_RO)
        is_short = server.gate & GATE_MAXMEMORY and server.is_out_of_memory and not obeys
        return CommandError(_OUT_OF_MEMORY) if is_short and not code.allows_oom else None

    def _start(self, run: ScriptRun, arguments: Request, key_count: int) -> Any:
        """Run code that may take long or has many arguments. Returns its result, PAUSED if it is paused."""
        code = run.code
        run.started_ns = self._turn_began_ns = self._server.monotonic_ns()
        if len(arguments) <= _MAX_PLAIN_ARGUMENTS:
            begin = partial(code.start, code.function, key_count, *arguments)
        else:
            table_from = code.interpreter.table_from
            tables = table_from(arguments[:key_count]), table_from(arguments[key_count:])
            begin = partial(code.start, code.function, -1, *tables)
        if run.caller.obeys:
            return self._c_locale.call(begin)
        # A paused script can only go on in the thread in which it began.
        return (
            self._strand.run_later(begin) if self._server.host.is_running_inline else self._strand.run(begin)
        )

    def _end(self, result: Any) -> Reply:
        """End the current script run, and convert its result to a reply.

        Raises CommandError if the script has failed. If the server's Python code raised an unexpected
        exception during the script, raises that exception again.
        """
        run, self.run = self.run, None
        assert run is not None
        api = run.code.interpreter.api
        kind = type(result)
        if run.ends_with is not None or (kind is tuple and _lacked_memory(result)):
            run.code.interpreter.clean_up()
        if api.failure is not None:
            api.raise_failure()
        if run.ends_with is OUT_OF_MEMORY and (kind is not tuple or result[0]):
            # The script has run out of memory, but has caught that error and gone on without a memory limit.
            # Ignore its result, and reply with the error.
            raise CommandError(OUT_OF_MEMORY)
        if type(result) is bytes or type(result) is int or result is None:
            return result
        if kind is bool:
            if self._session.resp == 2:
                return 1 if result else None
            return TRUE if result else FALSE
        if kind is float:
            return int(result) if -(2.0**63) <= result < 2.0**63 else _INT64_MIN
        if result[0]:
            return Raw(result[1])
        error = _error_of(run.code.name, *result[1:], shows_name=not has(self.version, "valkey-9.1.0"))
        if type(error) is CountedError:
            self._session.count_error_in_reply(error, is_counted=True)
        raise error

    def _leave(self, later: LaterReply) -> None:
        """Prepare the server for other events while the script is paused, and schedule its continuation.

        `later` sends the reply of the script when the script has ended.
        """
        server = self._server
        self._left = _Left(
            later, server.propagation.set_aside(), server.keyspace.unsettled, server.keyspace.now_ms
        )
        server.keyspace.unsettled = server.keyspace.recording
        server.blocking.is_held = True
        server.set_gate(GATE_BUSY, True)
        server.host.hold_background(True)
        server.host.stall(not self._run.is_slow)
        server.host.call_soon(self._go_on)

    def _go_on(self) -> None:
        left = self._left
        if left is None:
            return
        server = self._server
        server.keyspace.now_ms = left.now_ms
        server.propagation.take_back(left.effects)
        server.keyspace.unsettled = left.unsettled
        try:
            result = self._strand.resume()
            if result is PAUSED:
                left.effects = server.propagation.set_aside()
                left.unsettled = server.keyspace.unsettled
                server.keyspace.unsettled = server.keyspace.recording
                server.host.call_soon(self._go_on)
                server.host.stall(not self._run.is_slow)
                return
            reply = self._end(result)
        except CommandError as error:
            reply = error
        except Exception as failure:
            self._stop_being_busy()
            server.host.handler_failed(left.later.session, failure)
            server.host.stall(False)
            return
        self._stop_being_busy()
        try:
            left.later.finish(reply)
        finally:
            # The next request of the client may be a long script again.
            if self._left is None:
                server.host.stall(False)

    def _stop_being_busy(self) -> None:
        self._left = None
        self._server.blocking.is_held = False
        self._server.set_gate(GATE_BUSY, False)
        self._server.host.hold_background(False)

    def finish_paused(self) -> bool:
        """Run a paused script to its end, unless it is slow. Return False if it leaves writes half done."""
        end_ns = self._server.monotonic_ns() + _FINISH_LIMIT_NS
        while self._left is not None and not self._run.is_slow and self._server.monotonic_ns() < end_ns:
            self._go_on()
        return self._left is None or not self._run.has_written

    def release(self) -> None:
        """End the running script, and send no reply for it, because the server stops."""
        self._left = None
        if self.run is not None:
            self.run.ends_with = _KILLED
            self._session.run = None
            self._strand.abandon()

    @property
    def is_paused(self) -> bool:
        """Whether a script is paused."""
        return self._left is not None

    @property
    def busy_refusal(self) -> CommandError:
        """The error reply for requests that are refused while a script runs."""
        is_eval = self.run is None or self.run.code.is_eval
        return self._server.worded_error(CommandError(_BUSY_SCRIPT if is_eval else _BUSY_FUNCTION))

    def kill(self, *, is_eval: bool) -> None:
        """End the running script with an error, for SCRIPT KILL (`is_eval`) or FUNCTION KILL.

        Raises CommandError if nothing runs, if the running code needs the other of these two commands, if it
        has already written data, or if it came from the primary or the AOF.
        """
        run = self.run
        if run is None:
            raise CommandError(_NOTHING_RUNS)
        if run.caller.obeys:
            raise CommandError(_OBEYED)
        if run.has_written:
            raise CommandError(_HAS_WRITTEN)
        if run.code.is_eval != is_eval:
            raise self.busy_refusal
        run.ends_with = _KILLED
        if has(self.version, "valkey-8.1.0"):
            run.ends_with = b"ERR Script killed by user with %b KILL." % (
                b"SCRIPT" if is_eval else b"FUNCTION"
            )

    def _interrupt(self) -> bytes | None:
        """Check whether the running Lua code must be paused or ended. Lua calls this now and then.

        Returns the error with which the code must end, or None.
        """
        server = self._server
        run = self.run
        if run is None:
            timed_out = self._load_until_ns is not None and server.monotonic_ns() > self._load_until_ns
            return _LOAD_TIMED_OUT if timed_out else None
        run.code.interpreter.api.check_room()
        if run.ends_with is None:
            self._let_others_go_on(run)
        return run.ends_with

    def _let_others_go_on(self, run: ScriptRun) -> None:
        """Pause the script for a moment if it has had its turn.

        Once it has run for `busy-reply-threshold`, a client may kill it during the pause.
        """
        server = self._server
        if run.started_ns is None or server.monotonic_ns() - self._turn_began_ns < _TURN_NS:
            return
        elapsed_ms = self.elapsed_ms
        if not run.is_slow and 0 < server.config.integer("busy-reply-threshold") <= elapsed_ms:
            run.is_slow = True
            kind = "SCRIPT" if run.code.is_eval else "FUNCTION"
            server.host.log.warning(
                f"Slow script detected: still in execution after {elapsed_ms} milliseconds. You can try "
                f"killing the script using the {kind} KILL command. Script name is: {run.code.name.decode()}."
            )
        if not isinstance(run.caller, ReplaySession):
            self._strand.pause()
        elif run.is_slow:
            run.caller.let_others_go_on()
        self._turn_began_ns = server.monotonic_ns()
        if run.ends_with is not None:
            server.host.log.notice("Lua script killed by user with SCRIPT KILL.")

    def _end_run(self, message: bytes) -> None:
        """Make the running script end with an error. Removes the memory limit, as ending takes memory."""
        if self.run is not None:
            self.run.ends_with = message
            self.run.code.interpreter.lift_limit()

    @property
    def elapsed_ms(self) -> int:
        """How long the current script or function has been running.

        0 if there is none, or if its code cannot run for long (`Code.is_brief`).
        """
        run = self.run
        if run is None or run.started_ns is None:
            return 0
        return (self._server.monotonic_ns() - run.started_ns) // 1_000_000


def _lacked_memory(result: tuple[object, ...]) -> bool:
    """Whether Lua had no memory for a run. The last item of other results may be a number or a text."""
    return type(result[-1]) is bytes and result[-1] == _NO_MEMORY


def _error_of(
    name: bytes,
    message: bytes | None,
    raised: Any,
    source: bytes | None = None,
    line: int = 0,
    *,
    shows_name: bool,
) -> CommandError:
    """The error reply for a failed script.

    `raised` says whether the error is already in the statistics. `source` and `line` say where in the Lua
    code it occurred.

    If `message` is None, the error handler in Lua has failed, and `raised` is the text of the error.
    """
    if message is None:
        return CommandError(b"ERR Error running script %b, %b" % (name, raised[:100]))
    if type(source) is bytes:
        message = b"%b script: %bon %b:%d." % (message, name + b", " if shows_name else b"", source, line)
    return CountedError(message) if raised else CommandError(message)
