"""Runs a transcript section on a server and returns the raw reply of every step."""

from __future__ import annotations

import contextlib
import itertools
import re
import time
from collections.abc import Callable, Sequence

from tests.conformance.transcript import Section, Step
from tests.support.servers import Program, RunningServer, ServerFailedError, own_all_slots, start_server
from tests.support.wire import ConnectionClosedError, Node, RawClient, encode, parse

REPLY_LIMIT_S = 5.0
POLL_LIMIT_S = 5.0
# Give up a section after this many missing replies, as each of them costs a timeout.
MOST_LOST_REPLIES = 4
PIPELINE_LIMIT = 100

CLOSED = b"<closed>"
NO_REPLY = b"<no reply>"
NOT_RUN = b"<not run>"
NOT_RESP = b"<not RESP>"
UNREACHABLE = b"<unreachable>"

_PLACEHOLDER = re.compile(rb"\$(id|addr|laddr|node)\((\d+)\)")
_CURSOR_AT = {b"SCAN": 1, b"HSCAN": 2, b"SSCAN": 2, b"ZSCAN": 2}
_PAIRS = (b"HSCAN", b"ZSCAN")
# Steps are sent in batches. These commands always begin a new batch, since Redis 7.2 omits the reply to a
# failed authentication if earlier replies were not sent yet.
_SENT_ALONE = (b"AUTH", b"HELLO")


class Target:
    """A server that runs transcript sections. It is started when first needed, and again if it has died."""

    def __init__(self, program: Program, *, cluster: bool = False) -> None:
        """Prepare a server without starting it. With ``cluster``, it is a node that owns all slots."""
        self.program = program
        self.cluster = cluster
        self._server: RunningServer | None = None
        self._control: RawClient | None = None
        self._never_started = False

    @property
    def name(self) -> str:
        """The program's name."""
        return self.program.name

    @property
    def server(self) -> RunningServer:
        """The running server. Raises ServerFailedError if it cannot be started."""
        if self._never_started:
            raise ServerFailedError(f"{self.name} did not start before")
        if self._server is not None and self._server.process.poll() is not None:
            self.stop()
        if self._server is None:
            self._server = self._start()
        return self._server

    def _start(self) -> RunningServer:
        # Remember a failed start, so that later sections fail at once instead of trying it again.
        self._never_started = True
        # Redis handles waiting clients and expired keys in its cron, by default only ten times per second.
        # Tests are faster if it runs more often.
        server = start_server(self.program, "--hz", "100", cluster=self.cluster)
        try:
            if self.cluster:
                own_all_slots(server)
        except BaseException:
            server.stop()
            raise
        self._never_started = False
        return server

    def connect(self, timeout_s: float) -> RawClient:
        """A new connection to the server."""
        return self.server.connect(timeout_s=timeout_s)

    def control(self, *argv: bytes | str | int) -> Node:
        """Send a command on a separate connection, which transcript sections do not use."""
        for attempt in (1, 2):
            if self._control is None:
                self._control = self.connect(15.0)
            try:
                return self._control.ask(*argv)
            except (ConnectionClosedError, TimeoutError, ValueError):
                self._control.close()
                self._control = None
                if attempt == 2:
                    raise
        raise AssertionError("unreachable")

    def stop(self) -> None:
        """End the server if it is running."""
        if self._control is not None:
            self._control.close()
            self._control = None
        if self._server is not None:
            self._server.stop()
            self._server = None

    def replace_if_down(self) -> None:
        """End a cluster node that an earlier test has left without its slots. Its next use starts another."""
        if self.cluster and self._server is not None:
            info = self.control("CLUSTER", "INFO").value
            if not (isinstance(info, bytes) and b"cluster_state:ok" in info):
                self.stop()

    def clear(self) -> None:
        """Close clients' connections, delete all keys, libraries and users, and turn expiry on again."""
        self.control("CLIENT", "KILL", "SKIPME", "yes")
        self.control("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        self.control("FLUSHALL")
        self.control("FUNCTION", "FLUSH")
        users = [item.value for item in self.control("ACL", "USERS").items]
        for name in users:
            if isinstance(name, bytes) and name != b"default":
                self.control("ACL", "DELUSER", name)
        self.control("ACL", "LOG", "RESET")


class _Connection:
    """A connection that a section uses, with the values for placeholders such as `$id`, its client id."""

    def __init__(self, target: Target, resp: int) -> None:
        self.client = target.connect(REPLY_LIMIT_S)
        try:
            reply = self.client.ask("CLIENT", "ID")
            if resp == 3:
                self.client.call("HELLO", "3")
        except BaseException:
            self.client.close()
            raise
        self.id = reply.value if reply.kind == ":" and isinstance(reply.value, bytes) else b"0"

    def placeholder(self, name: bytes) -> bytes:
        if name == b"node":
            return self.client.call("CLUSTER", "MYID").split(b"\r\n")[1]
        addresses = {b"addr": self.client.local_address, b"laddr": self.client.remote_address}
        return self.id if name == b"id" else addresses[name].encode()


class _SectionRun:
    def __init__(self, target: Target, section: Section, resp: int) -> None:
        self.target = target
        self.section = section
        self.resp = resp
        self.connections: dict[int, _Connection] = {}
        self.lost = 0
        self.fences = itertools.count(1)

    def connection(self, number: int) -> _Connection:
        if number not in self.connections:
            self.connections[number] = _Connection(self.target, self.resp)
        return self.connections[number]

    def drop(self, number: int) -> None:
        connection = self.connections.pop(number, None)
        if connection:
            connection.client.close()

    def words(self, step: Step) -> list[bytes]:
        def value(match: re.Match[bytes]) -> bytes:
            return self.connection(int(match.group(2))).placeholder(match.group(1))

        return [_PLACEHOLDER.sub(value, word) if b"$" in word else word for word in step.words]

    def read(self, number: int) -> bytes:
        """Read one reply.

        If no reply arrives or it is invalid, close the connection and return a text such as `<closed>`.
        """
        try:
            return self.connection(number).client.read()
        except ConnectionClosedError:
            outcome = CLOSED
        except TimeoutError:
            outcome = NO_REPLY
        except OSError:
            outcome = UNREACHABLE
        except ValueError:
            outcome = NOT_RESP
        if outcome != CLOSED:
            self.lost += 1
        self.drop(number)
        return outcome

    def run(self) -> list[bytes]:
        replies: list[bytes] = []
        steps = self.section.steps
        limit = 1 if "alone" in self.section.options else PIPELINE_LIMIT
        while len(replies) < len(steps) and self.lost < MOST_LOST_REPLIES:
            batch = self._next_batch(steps, len(replies), limit)
            if batch:
                replies += self._pipeline(batch)
            else:
                replies.append(self._single(steps[len(replies)]))
        return replies + [NOT_RUN] * (len(steps) - len(replies))

    @staticmethod
    def _next_batch(steps: Sequence[Step], start: int, limit: int) -> Sequence[Step]:
        """The next steps that can be sent together: plain commands of one client, at most `limit`."""
        end = start
        while (
            end < len(steps)
            and end - start < limit
            and steps[end].action == "call"
            and steps[end].client == steps[start].client
            and (end == start or steps[end].words[0].upper() not in _SENT_ALONE)
        ):
            end += 1
        return steps[start:end]

    def _pipeline(self, batch: Sequence[Step]) -> list[bytes]:
        number = batch[0].client
        requests = [encode(self.words(step)) for step in batch]
        with contextlib.suppress(ConnectionClosedError, OSError):
            self.connection(number).client.send_bytes(b"".join(requests))
        replies: list[bytes] = []
        for _ in batch:
            replies.append(self.read(number))
            if number not in self.connections:
                break  # `run` sends the remaining requests again, on a new connection
        return replies

    def _single(self, step: Step) -> bytes:
        actions: dict[str, Callable[[Step], bytes]] = {
            "read": lambda step: self.read(step.client),
            "raw": self._raw,
            "send": self._send_and_block,
            "fence": self._fence,
            "until": self._until,
            "scan": self._scan,
        }
        try:
            return actions[step.action](step)
        except ConnectionClosedError:
            self.drop(step.client)
            return CLOSED
        except OSError:
            self.lost += 1
            self.drop(step.client)
            return UNREACHABLE

    def _raw(self, step: Step) -> bytes:
        self.connection(step.client).client.send_bytes(step.words[0])
        return self.read(step.client)

    def _call(self, step: Step, words: Sequence[bytes]) -> bytes:
        self.connection(step.client).client.send(*words)
        return self.read(step.client)

    def _send_and_block(self, step: Step) -> bytes:
        connection = self.connection(step.client)
        connection.client.send(*self.words(step))
        deadline = time.monotonic() + POLL_LIMIT_S
        while time.monotonic() < deadline:
            if connection.client.has_input():
                return b"<answered at once>"
            listed = self.target.control("CLIENT", "LIST", "ID", connection.id).value
            flags = re.search(rb" flags=(\S+)", listed) if isinstance(listed, bytes) else None
            if flags and b"b" in flags.group(1):
                return b"<blocked>"
        return b"<not blocked>"

    def _fence(self, step: Step) -> bytes:
        text = b"fence-%d" % next(self.fences)
        client = self.connection(step.client).client
        client.send_bytes(encode(self.words(step)) + encode([b"PING", text]))
        frames: list[bytes] = []
        while True:
            frame = self.read(step.client)
            if frame.startswith(b"<"):
                return b"".join(frames) + frame if frames else frame
            if frame.endswith(b"%s\r\n" % text):
                return b"".join(frames)
            frames.append(frame)

    def _until(self, step: Step) -> bytes:
        deadline = time.monotonic() + POLL_LIMIT_S
        while True:
            reply = self._call(step, self.words(step))
            # Besides the expected reply, a lost connection ends the polling, and so does a server that is too
            # old to know the command.
            ends = (step.until, b"<", b"-ERR unknown command")
            if reply.startswith(ends) or time.monotonic() > deadline:
                return reply
            time.sleep(0.002)

    def _scan(self, step: Step) -> bytes:
        words = self.words(step)
        command = words[0].upper()
        elements: set[bytes] = set()
        for _ in range(10_000):
            reply = self._call(step, words)
            if not reply.startswith(b"*2\r\n$"):
                return reply
            cursor, page = parse(reply).items
            width = 2 if command in _PAIRS else 1
            values = [item.value if isinstance(item.value, bytes) else b"?" for item in page.items]
            elements |= {b" ".join(values[at : at + width]) for at in range(0, len(values), width)}
            if cursor.value == b"0":
                return encode(sorted(elements))
            words[_CURSOR_AT[command]] = cursor.value if isinstance(cursor.value, bytes) else b"?"
        return b"<endless scan>"

    def close(self) -> None:
        for number in list(self.connections):
            self.drop(number)


def _changed_settings(section: Section) -> list[bytes]:
    return sorted(
        {
            name.lower()
            for step in section.steps
            if len(step.words) > 3 and step.words[0].upper() == b"CONFIG" and step.words[1].upper() == b"SET"
            for name in step.words[2::2]
        }
    )


def run_section(target: Target, section: Section, resp: int) -> list[bytes]:
    """Run a section, and return the raw reply of each step.

    A step without a reply gets a text such as ``<closed>`` instead. Afterwards, the server has its original
    settings. Raises ServerFailedError if it cannot be started.
    """
    target.clear()
    saved: list[bytes] = []
    for name in _changed_settings(section):
        saved += [
            item.value
            for item in target.control("CONFIG", "GET", name).items
            if isinstance(item.value, bytes)
        ]
    run = _SectionRun(target, section, resp)
    try:
        return run.run()
    finally:
        run.close()
        for at in range(0, len(saved) - 1, 2):
            target.control("CONFIG", "SET", *saved[at : at + 2])
