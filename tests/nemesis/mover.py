"""Moves slots between nodes with redis-cli during a test run, and repairs moves that a fault interrupted."""

from __future__ import annotations

import os
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from random import Random

from tests.nemesis.nodes import Nodes
from tests.support.background import Background
from tests.support.cluster_programs import redis_cli
from tests.support.servers import RunningServer
from tests.support.wire import ConnectionClosedError, encode

_MOST_SLOTS = 60
_FIX_LIMIT_S = 120.0
_QUESTIONS = 10
"""How many times to answer `yes`: more than redis-cli ever asks. It has no option to skip all questions."""
_LIMIT_S = 180.0
_PAUSE_S = 0.2
_MOVING = re.compile(r"Moving slot (\d+) from [\w.]+:(\d+) to [\w.]+:(\d+): ")


@dataclass(slots=True)
class Move:
    """The move of one slot to another node."""

    slot: int
    ports: tuple[int, int]
    """The ports of the old and the new owner."""
    start_s: float
    end_s: float = float("inf")
    """When the move ended, or when it was repaired if redis-cli failed. This and `start_s` are Unix times."""


class Mover(Background):
    """A thread that moves slots between random primaries, and repairs the cluster after a failed move."""

    def __init__(self, nodes: Nodes, seed: int) -> None:
        super().__init__(limit_s=_LIMIT_S)
        self.moves: list[Move] = []
        self.failed = 0
        """How many times redis-cli failed to move slots."""
        self.bare_slots = 0
        """How many slots had lost their owner, and got a new one in a repair."""
        self._current: Move | None = None
        self._is_broken = False
        self._nodes = nodes
        self._random = Random(seed)

    def waits_to_finish_at(self, server: RunningServer) -> bool:
        """Whether a paused server is the target of the current move, and has its SETSLOT NODE yet to read."""
        move = self._current
        if move is None or move.ports[1] != server.port:
            return False
        request = encode(("CLUSTER", "SETSLOT", move.slot, "NODE", self._nodes.id(server)))
        return len(request) in _unread_bytes(server.port)

    def repair(self) -> str:
        """Repair interrupted moves with redis-cli, and return the output of its check afterwards.

        If a node is not healthy, do nothing and return an empty text. Slots without an owner get one, and
        keys that nodes still had in these slots are lost.
        """
        with self._nodes.calm:
            return "" if self._nodes.complaint(bare=True) else self._repair()

    def _repair(self) -> str:
        address = f"127.0.0.1:{self._nodes.servers[0].port}"
        try:
            answers = "yes\n" * _QUESTIONS if self._nodes.has_bare_slots() else ""
            done = redis_cli("--cluster", "fix", address, stdin=answers, limit_s=_FIX_LIMIT_S)
            self.bare_slots += done.count(">>> Covering slot ")
            found = redis_cli("--cluster", "check", address)
        except (AssertionError, subprocess.TimeoutExpired, OSError, ConnectionClosedError) as error:
            return f"[ERR] {error}"
        if is_clean(found):
            self._is_broken = False
            for move in self.moves:
                move.end_s = min(move.end_s, time.time())
        return found

    def _work(self) -> None:
        while not self._ending.wait(_PAUSE_S):
            if not self._is_broken:
                self._is_broken = not self._move_some()
            else:
                self.repair()

    def _move_some(self) -> bool:
        """Move some slots from one primary to another. Returns False if that failed."""
        try:
            primaries = self._nodes.primaries()
        except ConnectionError:
            return False
        source, target = self._random.sample(primaries, 2)
        count = self._random.randrange(1, _MOST_SLOTS)
        process = subprocess.Popen(
            [
                *("redis-cli", "--cluster", "reshard", f"127.0.0.1:{self._random.choice(primaries).port}"),
                *("--cluster-from", self._nodes.id(source), "--cluster-to", self._nodes.id(target)),
                *("--cluster-slots", str(count), "--cluster-yes"),
            ],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        with process:
            self._follow(process)
        if process.returncode != 0:
            self._current = None
            self.failed += 1
            return False
        self._end_current()
        return True

    def _follow(self, process: subprocess.Popen[bytes]) -> None:
        """Read the output of redis-cli, and add each move to `moves` when redis-cli reports its start."""
        assert process.stdout is not None
        text = ""
        while more := os.read(process.stdout.fileno(), 65536):
            text += more.decode(errors="replace")
            done = 0
            for match in _MOVING.finditer(text):
                self._end_current()
                slot, source, target = map(int, match.groups())
                self._current = Move(slot, (source, target), time.time())
                self.moves.append(self._current)
                done = match.end()
            text = text[done:]

    def _end_current(self) -> None:
        if self._current is not None:
            self._current.end_s = time.time()
            self._current = None


def _unread_bytes(port: int) -> list[int]:
    """The size of the receive queue of each connection to a port. Empty on other systems than Linux."""
    table = Path("/proc/net/tcp")
    rows = map(str.split, table.read_text(encoding="ascii").splitlines()) if table.exists() else ()
    return [int(row[4].partition(":")[2], 16) for row in rows if row[1].endswith(f":{port:04X}")]


def is_clean(found: str) -> bool:
    """Whether `found`, the output of `redis-cli --cluster check`, reports no problem."""
    return "[OK] All 16384 slots covered." in found and "[ERR]" not in found and "[WARNING]" not in found
