"""A server without sockets in this process, with parsed replies and a clock that the test controls.

    harness = Harness(maxmemory_policy="allkeys-lru")
    harness.run("SET k v PX 100")          # by words, or run("SET", b"k", "v")
    harness.advance(100)
    assert harness.run("GET k") is None

Replies have the types of hiredis: bytes (also for statuses), int, None, list, dict, `hiredis.ReplyError`.
Pushes of RESP3 are added to `Client.pushes`.
"""

from __future__ import annotations

import heapq
import random
import re
from collections.abc import Callable
from errno import ENOENT
from typing import Any

import hiredis

from pyredis_cluster.commands.registry import commands_for
from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.configuration.directives import set_directives
from pyredis_cluster.execution.interfaces.connection import Connection
from pyredis_cluster.execution.interfaces.host import Log, Timer
from pyredis_cluster.execution.interfaces.migration import Migration, Outcome
from pyredis_cluster.execution.replication.propagation import Batch
from pyredis_cluster.execution.server_state import ServerState
from pyredis_cluster.protocol.slots import ServedSlots
from pyredis_cluster.system import Clock

START_US = 1_700_000_000_000_000


_PUSH_KINDS = re.compile(rb"invalidate$|tracking-redir-broken$|[ps]?message$|[ps]?(un)?subscribe$").match


def _is_push(reply: Any) -> bool:
    """Whether hiredis has read a push of RESP3. Before version 3.2, it returns them as lists."""
    if hasattr(hiredis, "PushNotification"):
        return isinstance(reply, hiredis.PushNotification)
    return type(reply) is list and bool(reply) and type(reply[0]) is bytes and bool(_PUSH_KINDS(reply[0]))


class ManualClock(Clock):
    """A clock that only moves when the test changes `now_us`."""

    def __init__(self) -> None:
        self.now_us = START_US

    def unix_ns(self) -> int:
        return self.now_us * 1000

    def monotonic_ns(self) -> int:
        return (self.now_us - START_US) * 1000


class FakeTimer(Timer):
    """A scheduled call. `FakeHost.fire_next` makes the earliest of these calls."""

    def __init__(self, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        self.callback = callback
        self.args = args
        self.is_cancelled = False

    def cancel(self) -> None:
        self.is_cancelled = True


class FakeLog(Log):
    """A log that stores its messages."""

    def __init__(self) -> None:
        self.messages: list[str] = []

    def debug(self, message: str) -> None:
        self.messages.append(message)

    def verbose(self, message: str) -> None:
        self.messages.append(message)

    def notice(self, message: str) -> None:
        self.messages.append(message)

    def warning(self, message: str) -> None:
        self.messages.append(message)


class FakeHost:
    """Simulates the process in which a server runs. Its timers use a clock that the test moves.

    Other things that a command wants from the process, such as a shutdown, are only listed in `asked`.
    """

    def __init__(self, clock: ManualClock) -> None:
        self._clock = clock
        self._timers: list[tuple[float, int, FakeTimer]] = []
        self.can_end = True
        self._made = 0
        self.asked: list[tuple[Any, ...]] = []
        self.log = FakeLog()
        self.config_file: bytes | None = None
        self.acl_file: bytes | None = None

    def call_later(self, delay_ms: float, callback: Callable[..., object], *args: Any) -> FakeTimer:
        """Schedule a call, which is made when the test advances the clock or calls `fire_next`."""
        timer = FakeTimer(callback, args)
        self._made += 1
        heapq.heappush(self._timers, (self._clock.now_us + max(delay_ms, 0) * 1000, self._made, timer))
        return timer

    def next_due_us(self) -> float | None:
        """The time of the next timer, None if there is none."""
        while self._timers and self._timers[0][2].is_cancelled:
            heapq.heappop(self._timers)
        return self._timers[0][0] if self._timers else None

    def fire_next(self) -> None:
        """Run the callback of the next timer."""
        timer = heapq.heappop(self._timers)[2]
        timer.callback(*timer.args)

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        """Schedule a call for the next turn of the event loop, which is a millisecond later."""
        self.call_later(1, callback, *args)

    is_running_inline = False

    def stall(self, on: bool) -> None:
        """Do nothing: the test decides when a client sends."""

    def hold_background(self, on: bool) -> None:
        """Add this call to the list `asked`, which tests read, instead of postponing background work."""
        self.asked.append(("hold background", on))

    def pause_cron(self, on: bool) -> None:
        """Add this call to the list `asked`, which tests read, instead of pausing the periodic tasks."""
        self.asked.append(("pause cron", on))

    def freeze(self, duration_ms: float) -> None:
        """Add this call to the list `asked`, which tests read, instead of suspending the server."""
        self.asked.append(("freeze", duration_ms))

    def thaw(self) -> None:
        """Add this call to the list `asked`, which tests read, instead of resuming a suspended server."""
        self.asked.append(("thaw",))

    def migrate(self, request: Migration, done: Callable[[Outcome], None]) -> None:
        """Add the request and `done` to the list `asked`. The test must call `done` with the outcome."""
        self.asked.append(("migrate", request, done))

    def shutdown(self, *, save: bool | None, now: bool, force: bool) -> bool:
        """Add this call to the list `asked`, but end nothing. Returns `can_end`, which the test can set."""
        self.asked.append(("shutdown", save, now, force))
        return self.can_end

    def crash(self, signal_name: str, message: str) -> None:
        """Add this call to the list `asked`, which tests read, instead of ending the process."""
        self.asked.append(("crash", signal_name, message))

    def restart(self, delay_ms: int, *, gracefully: bool) -> bool:
        """Add this call to the list `asked`, and return False, which means that the server goes on."""
        self.asked.append(("restart", delay_ms, gracefully))
        return False

    def abort_shutdown(self) -> bool:
        """Return False, which means that no shutdown was in progress."""
        return False

    def read_config_file(self) -> bytes | None:
        """Return `config_file`, which has the contents of a simulated file."""
        return self.config_file

    def write_config_file(self, content: bytes) -> None:
        """Store the contents in `config_file` instead of a real file."""
        self.config_file = content

    def read_acl_file(self) -> bytes:
        """Return `acl_file`, the contents of a simulated file. Raises FileNotFoundError if it is None."""
        if self.acl_file is None:
            raise FileNotFoundError(ENOENT, "No such file or directory")
        return self.acl_file

    def write_acl_file(self, content: bytes) -> None:
        """Store the contents in `acl_file` instead of a real file."""
        self.acl_file = content

    def secret_bits(self, count: int) -> int:
        """Return the number whose `count` bits are all 1, instead of a random one."""
        return (1 << count) - 1

    def handler_failed(self, session: object, error: Exception) -> None:
        """Raise the unexpected exception of a command handler, so that the test fails."""
        raise error

    def information(self) -> dict[str, str]:
        """Return an empty dictionary, so INFO has no data about the process."""
        return {}

    memory_information = information


class Client(Connection):
    """A client without a socket: it passes requests to the server directly, and parses the replies."""

    def __init__(self, harness: Harness) -> None:
        self._harness = harness
        self._reader = hiredis.Reader()
        self.pushes: list[Any] = []
        self.closed = False
        self.session = harness.state.open_session(self)

    def send(self, *words: str | bytes) -> None:
        """Execute one request without reading its reply. A single `str` is split at spaces."""
        if len(words) == 1 and isinstance(words[0], str):
            words = tuple(words[0].split())
        argv = [word.encode() if isinstance(word, str) else word for word in words]
        self.session.execute([argv])
        self._harness.state.flush_outboxes()

    def read_all(self) -> list[Any]:
        """Return all waiting replies. Pushes of RESP3 are moved to `pushes`."""
        session = self.session
        self._reader.feed(b"".join(session.out))
        session.out.clear()
        replies = []
        while (reply := self._reader.gets()) is not False:
            if session.resp == 3 and _is_push(reply):
                self.pushes.append(list(reply))
            else:
                replies.append(reply)
        return replies

    def run(self, *words: str | bytes) -> Any:
        """Execute one request and return its reply. Raises AssertionError unless it has exactly one reply."""
        self.send(*words)
        replies = self.read_all()
        assert len(replies) == 1, replies
        return replies[0]

    def flush(self) -> None:
        """Do nothing: there is no socket, so replies are kept until `read_all` returns them."""

    def resume(self) -> None:
        pass

    def close(self, *, after_flush: bool) -> None:
        self.closed = True

    def output_bytes(self) -> int:
        return sum(map(len, self.session.out))

    def input_bytes(self) -> int:
        return 0


class Harness:
    """A server without sockets, with a clock that the test controls. `run` executes requests of one client.

    Keyword arguments are directives as for CONFIG SET, with `_` instead of `-`. Immutable ones are accepted,
    too.
    """

    def __init__(self, *, seed: int = 0, **directives: object) -> None:
        config = Config()
        set_directives(config, directives)
        self.clock = ManualClock()
        self.host = FakeHost(self.clock)
        self.state = ServerState(
            commands_for(config.version),
            config,
            self.host,
            self.clock,
            random.Random(seed),
        )
        # Make all entries now. Otherwise the first request of each command would take the slow path.
        self.state.table.all_entries()
        self.state.served_slots = ServedSlots(b"\1" * 16384) if config.flag("cluster-enabled") else None
        self.effects: list[list[bytes]] = []
        self.client = self.connect()

    def connect(self) -> Client:
        """Create another client, besides the one that `run` uses."""
        return Client(self)

    def run(self, *words: str | bytes) -> Any:
        """Execute a request of the client that exists from the start, and return its reply."""
        return self.client.run(*words)

    def advance(self, duration_ms: float) -> None:
        """Advance the clock. Timers fire in order, each at its time."""
        end_us = self.clock.now_us + int(duration_ms * 1000)
        while (due_us := self.host.next_due_us()) is not None and due_us <= end_us:
            self.clock.now_us = max(self.clock.now_us, int(due_us))
            self.state.update_time()
            self.host.fire_next()
            self.state.flush_outboxes()
        self.clock.now_us = end_us
        self.state.update_time()

    def record_effects(self) -> list[list[bytes]]:
        """Return a list to which the server will add each command that it propagates to replicas and AOF."""

        def keep(batch: Batch) -> None:
            for request in batch.requests:
                # Requests of clients without sockets are lists. Only those from sockets are bytes.
                assert isinstance(request, list)
                self.effects.append(request)

        self.state.propagation.attach(keep)
        return self.effects

    def propagated(self, *words: str | bytes) -> list[bytes]:
        """Execute a request and return the commands it propagates, each as one string."""
        if not self.state.propagation.sinks:
            self.record_effects()
        self.effects.clear()
        self.run(*words)
        return [b" ".join(argv) for argv in self.effects]

    def events(self, *words: str | bytes) -> list[bytes]:
        """Execute a request and return its keyspace events, each as `event key`."""
        listener = self.connect()
        listener.session.resp = 3
        self.state.config.set_many([(b"notify-keyspace-events", b"KEAmn")])
        self.state.pubsub.psubscribe(listener.session, b"__keyevent@*")
        self.run(*words)
        listener.read_all()
        listener.session.leave()
        return [channel.partition(b":")[2] + b" " + key for _, _, channel, key in listener.pushes]
