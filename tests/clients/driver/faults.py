"""Checks how clients react to faults.

The command FAULT causes the faults in our nodes. Commands such as CLIENT PAUSE cause them in real nodes.
"""

from __future__ import annotations

import contextlib
import os
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import redis

from tests.clients.driver.libraries import Sight
from tests.clients.driver.program import ATTEMPTS, Program, WrongError, check, equal, timed_out
from tests.clients.driver.stage import HOST, Stage, slot_of, until
from tests.support.repeated import list_repeated

KEY, VALUE = "faulty", "its value"
LATENCY_MS = 60
_DROPPED, _MOST_DROPPED = 5, 50


class Trouble(NamedTuple):
    """A fault that a client must handle, and how to cause it in our nodes and in real ones.

    `words` are the arguments of FAULT REPLY, which causes the fault in our nodes. `real` is called with the
    port of a real node, and causes the fault there until its with-block ends. It is None if only our nodes
    can have the fault.
    """

    name: str
    words: tuple[str, ...]
    real: Callable[[Stage, int], contextlib.AbstractContextManager[None]] | None = None


def _error(text: str) -> tuple[str, ...]:
    return ("ERROR", text)


@contextlib.contextmanager
def _loading(stage: Stage, port: int) -> Iterator[None]:
    """Let the node load its data again, slowly, so that it replies with LOADING."""
    node = stage.node(port)
    node.ask("CONFIG", "SET", "key-load-delay", 20000)
    node.ask("CONFIG", "SET", "loading-process-events-interval-bytes", 1024)
    for number in range(200):
        node.ask("SET", f"{{{KEY}}}{number}", os.urandom(1024))

    def is_loading() -> bool:
        try:
            return not node.ask("PING")
        except redis.BusyLoadingError:
            return True

    with node.begin("DEBUG", "RELOAD"):
        until(is_loading, "it loads")
        try:
            yield
        finally:
            node.ask("CONFIG", "SET", "key-load-delay", 0)
            until(lambda: not is_loading(), "it has loaded")


@contextlib.contextmanager
def _unassigned(stage: Stage, port: int) -> Iterator[None]:
    """Leave the slot of `KEY` without an owner, so that the node replies to the client with CLUSTERDOWN."""
    for each in stage.ports:
        stage.node(each).ask("CONFIG", "SET", "cluster-require-full-coverage", "no")
    stage.node(port).ask("CLUSTER DELSLOTS", slot_of(KEY))
    try:
        yield
    finally:
        stage.node(port).ask("CLUSTER ADDSLOTS", slot_of(KEY))
        for each in stage.ports:
            stage.node(each).ask("CONFIG", "SET", "cluster-require-full-coverage", "yes")


@contextlib.contextmanager
def _busy(stage: Stage, port: int) -> Iterator[None]:
    """Run an endless script, so that the node replies with BUSY."""
    node = stage.node(port)
    node.ask("CONFIG", "SET", "busy-reply-threshold", 1)

    def is_busy() -> bool:
        try:
            return not node.ask("PING")
        except redis.ResponseError as error:
            return "BUSY" in str(error)

    with node.begin("EVAL", "while true do end", 0):
        until(is_busy, "it is busy")
        try:
            yield
        finally:
            node.ask("SCRIPT KILL")
            until(lambda: not is_busy(), "it is not busy")


@contextlib.contextmanager
def _astray(stage: Stage, port: int) -> Iterator[None]:
    """Let two nodes redirect requests for `KEY` to each other, so that these requests never succeed."""
    node, setslot = stage.node(port), f"CLUSTER SETSLOT {slot_of(KEY)} NODE"
    while keys := node.ask("CLUSTER GETKEYSINSLOT", slot_of(KEY), 100):
        node.ask("DEL", *keys)
    node.ask(*setslot.split(), stage.id(stage.another(port)))
    try:
        yield
    finally:
        node.ask(*setslot.split(), stage.id(port))


@contextlib.contextmanager
def _silent(stage: Stage, port: int) -> Iterator[None]:
    """Delay all writes with CLIENT PAUSE, so that clients get no reply to them."""
    stage.node(port).ask("CLIENT", "PAUSE", 60000, "WRITE")
    try:
        yield
    finally:
        stage.node(port).ask("CLIENT", "UNPAUSE")


@contextlib.contextmanager
def _closing(stage: Stage, port: int) -> Iterator[None]:
    """Delay all writes with CLIENT PAUSE, and close each connection that waits for the reply to a SET."""
    ending = threading.Event()

    def close() -> None:
        while not ending.wait(0.02):
            for each in stage.node(port).ask("CLIENT LIST"):
                if each["cmd"] == "set":
                    stage.node(port).ask("CLIENT", "KILL", "ID", each["id"])

    with _silent(stage, port):
        thread = threading.Thread(target=close)
        thread.start()
        try:
            yield
        finally:
            ending.set()
            thread.join()


TROUBLES: tuple[Trouble, ...] = (
    Trouble("LOADING", _error("LOADING Redis is loading the dataset in memory"), _loading),
    Trouble("CLUSTERDOWN", _error("CLUSTERDOWN Hash slot not served"), _unassigned),
    Trouble("BUSY", _error("BUSY Redis is busy running a script. You can only call SCRIPT KILL."), _busy),
    Trouble("TRYAGAIN", _error("TRYAGAIN Multiple keys request during rehashing of slot")),
    Trouble(
        "MASTERDOWN", _error("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is 'no'.")
    ),
    Trouble("wrong MOVED", ("MOVED", ""), _astray),
    Trouble("cut", ("CUT",)),
    Trouble("silent", ("SILENCE",), _silent),
    Trouble("closed", ("CLOSE",), _closing),
)


def replies(stage: Stage, program: Program, sees: Mapping[str, Sight]) -> str:
    """Check the client's result of a SET during each fault: if only one request fails, and if all do.

    `sees` has these two expected results by the name of the fault. With real nodes, only the second one is
    checked, since faults there cannot be limited to one request. Raises WrongError.
    """
    owner = stage.owner(KEY)
    count = 0
    for trouble in TROUBLES:
        for lasts, wanted in enumerate(sees[trouble.name]):
            if stage.is_real and (trouble.real is None or not lasts):
                continue
            for _ in range(ATTEMPTS):
                with _made(stage, program, owner, trouble, lasts=bool(lasts)):
                    got = program.ask("set", KEY, VALUE)
                _recover(program, trouble.name)
                is_seen = re.match("OK" if wanted == "OK" else "! ", got) and re.search(wanted, got)
                if is_seen or not timed_out(got):
                    break
                list_repeated(f"{program.library}, {trouble.name}: {got}")
            check(bool(is_seen), f"{trouble.name}, lasting {lasts}: wanted {wanted}, got", got)
            count += 1
    return f"{count} kinds of replies seen as they are"


@contextlib.contextmanager
def _made(stage: Stage, program: Program, port: int, trouble: Trouble, *, lasts: bool) -> Iterator[None]:
    """Cause a fault until the with-block ends, or for only one SET if `lasts` is false.

    With our nodes, the tested client causes the fault itself, by sending them the command FAULT.
    """
    if stage.is_real:
        assert trouble.real is not None
        with trouble.real(stage, port):
            yield
        return
    words = [word or f"{HOST}:{stage.another(port)}" for word in trouble.words]
    times = () if lasts else ("TIMES", "1")
    program.tell("call", f"{HOST}:{port}", "FAULT", "REPLY", *words, "COMMAND", "set", "KEY", KEY, *times)
    yield
    program.tell("call", f"{HOST}:{port}", "FAULT", "HEAL")


def wires(stage: Stage, program: Program) -> str:
    """Check that a client waits for late replies, and recovers after connections were dropped repeatedly."""
    port = stage.owner(KEY)
    node = f"{HOST}:{port}"
    program.tell("call", node, "FAULT", "WIRE", "LATENCY", f"{LATENCY_MS}", "KIND", "CLIENT")
    start_s = time.monotonic()
    equal(program.tell("set", KEY, VALUE), "OK")
    took_ms = (time.monotonic() - start_s) * 1000
    program.tell("call", node, "FAULT", "HEAL")
    check(took_ms >= LATENCY_MS, f"milliseconds that a late reply took, of {LATENCY_MS}:", took_ms)

    before, requests, refused, asked = _connection_count(stage, port), 0, 0, 0
    # Continue until the node gets more new connections than the FAULT commands need. Each additional one
    # shows that the client has replaced a dropped connection.
    while _connection_count(stage, port) <= before + asked:
        check(requests < _MOST_DROPPED, "nothing was dropped, refused:", refused)
        _send_fault(port, "WIRE DROP 0.3 KIND CLIENT")
        refused += sum(program.ask("set", KEY, VALUE) != "OK" for _ in range(_DROPPED))
        asked += 1 + _heal(port)
        requests += _DROPPED
        _recover(program, "dropped connections")
    return f"late replies waited for, {refused} of {requests} refused where connections broke"


def _connection_count(stage: Stage, port: int) -> int:
    return int(stage.node(port).info("stats")["total_connections_received"])


def _send_fault(port: int, words: str) -> bytes:
    """Send FAULT once, on a new connection. Returns the reply, which is empty if the node dropped it."""
    with socket.create_connection((HOST, port), timeout=5) as sock, contextlib.suppress(ConnectionError):
        sock.sendall(f"FAULT {words}\r\n".encode())
        return sock.recv(1024)
    return b""


def _heal(port: int) -> int:
    """Send FAULT HEAL until the node does not drop it. Returns the number of attempts."""
    for attempt in range(1, _MOST_DROPPED):
        if _send_fault(port, "HEAL"):
            return attempt
    raise WrongError("FAULT HEAL was dropped every time")


def _recover(program: Program, name: str) -> None:
    """Wait until the client can write again after the fault `name`.

    The client's first attempt may fail because its connection is broken.
    """
    until(lambda: program.ask("set", KEY, VALUE) == "OK", f"it recovers from {name}")
