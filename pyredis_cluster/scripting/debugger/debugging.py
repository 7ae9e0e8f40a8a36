"""A debugging session: one EVAL, during which the client talks with the debugger instead of the server.

| mode | the script runs on | the server meanwhile |
|---|---|---|
| SCRIPT DEBUG YES | a copy of the server's data | serves other clients |
| SCRIPT DEBUG SYNC | the server's data | is frozen: other clients get no replies |

In both modes, the client can send no more requests to the server, and its connection is closed after the
reply to EVAL. The script runs on a stack of its own (`Strand`), and is paused while it waits for the client.

Source: ldbStartSession and ldbEndSession of Redis 7.2.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from pyredis_cluster.execution.interfaces.connection import NoConnection, Receiver, Wire
from pyredis_cluster.execution.memory.tally import Tally
from pyredis_cluster.execution.session import Session
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply, encode_into
from pyredis_cluster.scripting.debugger.console import Console
from pyredis_cluster.scripting.debugger.copied_server import copy_of
from pyredis_cluster.scripting.debugger.engine import DebugEngine
from pyredis_cluster.scripting.scripts import Scripts
from pyredis_cluster.scripting.strand import PAUSED, Strand, on_loop_stack

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.scripting.engine import Engine
    from pyredis_cluster.scripting.scripting import Scripting

Evaluate = Callable[["Call", Scripts, "Engine"], Reply]
"""Runs the script of a request, with the given scripts and engine."""

_CLIENT_GONE = b"the client of the debugger is gone"


class Debugging(Receiver):
    """One debugging session. Call `begin` when the request that has started the session is over."""

    def __init__(
        self, scripting: Scripting, call: Call, argv: list[bytes], evaluate: Evaluate, *, is_sync: bool
    ):
        server = self._server = call.server
        self._scripting = scripting
        self._client = call.session
        self._argv = argv
        self._evaluate = evaluate
        self._is_sync = is_sync
        self._state: ServerState = server if is_sync else copy_of(server)
        self._now_ms = server.keyspace.now_ms
        self._strand = Strand()
        self._is_waiting = False
        """Whether the script is paused until the client sends something."""
        self._is_released = False
        self._wire: Wire | None = None
        engine = self._engine = DebugEngine(self._state, self._breathe, is_copy=not is_sync)
        engine.random = scripting.engine.random if is_sync else scripting.engine.random.copy()
        self._console = Console(argv[1], self._wait, self._send, engine.run_command, call.server.valkey)
        engine.use(self._console)
        session = Session(self._state, NoConnection(), call.session.id)
        session.call.db = self._state.keyspace.databases[call.db.index]
        session.resp = call.session.resp
        session.address, session.name = call.session.address, call.session.name
        session.user = call.session.user
        session.is_readonly, session.is_asking = call.session.is_readonly, call.session.is_asking
        self._call = session.call

    def begin(self) -> None:
        """Take the connection over, and run the script up to its first line."""
        wire = self._wire = self._client.connection.hand_over(self)
        if wire is None:
            self._scripting.debugging.discard(self)
            return
        log = self._server.host.log
        if self._is_sync:
            self._server.host.freeze(math.inf)
            log.notice("Redis synchronous debugging eval session started")
        else:
            log.notice("Debugging eval on a copy of the data")
        self._advance(lambda: self._strand.run(self._run))

    def _run(self) -> Reply:
        try:
            # These scripts end with the session, so the server does not count their memory.
            return self._evaluate(self._call, Scripts(self._engine, Tally()), self._engine)
        except CommandError as error:
            return error

    def _advance(self, go: Callable[[], Any]) -> None:
        self._state.keyspace.now_ms = self._now_ms
        try:
            result = go()
        except Exception as failure:
            self._server.host.handler_failed(self._client, failure)
            result = CommandError("ERR internal error")
        if result is not PAUSED:
            self._finish(result)
        elif not self._is_waiting:
            self._server.host.call_soon(self._go_on)

    def _go_on(self) -> None:
        if not self._is_released:
            self._advance(self._strand.resume)

    def _finish(self, reply: Reply) -> None:
        self._scripting.debugging.discard(self)
        assert self._wire is not None
        self._console.note(b"<endsession>")
        self._console.flush()
        pieces: list[bytes] = []
        encode_into(pieces.append, reply, self._call.session.resp)
        self._send(b"".join(pieces))
        server = self._server
        if self._is_sync:
            if server.keyspace.unsettled:
                server.settle(self._call.db.index, self._argv)
            with suppress(CommandError):
                self._scripting.scripts.load(self._argv[1])
            server.host.log.notice("Redis synchronous debugging eval session ended")
            server.host.thaw()
        else:
            server.host.log.notice("Lua debugging session ended")
            # Free the copied data now. Otherwise it would stay until the next garbage collection, because the
            # copy contains reference cycles.
            for db in self._state.keyspace.databases:
                db.renew()
        self._wire.close()

    # Methods that the running script calls, through its engine and console

    def _wait(self) -> None:
        self._is_waiting = True
        self._strand.pause()
        self._engine.restart_clock()

    def _breathe(self) -> bytes | None:
        """Pause the script for a moment, so that the event loop can serve other connections.

        Returns an error if the script must end because its client is gone, else None.
        """
        if not self._is_released:
            self._strand.pause()
        return (
            _CLIENT_GONE if self._is_released or (self._console.is_abandoned and not self._is_sync) else None
        )

    def _send(self, data: bytes) -> None:
        assert self._wire is not None
        on_loop_stack(self._wire.write, data)

    # Methods that the connection and the server call

    def received(self, data: bytes) -> None:
        self._console.received(data)
        self._wake()

    def lost(self) -> None:
        self._console.is_abandoned = True
        self._wake()

    def _wake(self) -> None:
        if self._is_waiting:
            self._is_waiting = False
            self._server.host.call_soon(self._go_on)

    def release(self) -> None:
        """End the script and close the connection, because the server stops."""
        self._scripting.debugging.discard(self)
        self._is_released = self._console.is_abandoned = True
        self._strand.abandon()
        if self._wire is not None:
            self._wire.close()
