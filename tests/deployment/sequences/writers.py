"""Clients that write to moving slots, and check each acknowledged write.

They follow redirections themselves. A client library would repeat a write whose reply is lost.
"""

import functools
import itertools
import random
from dataclasses import dataclass, field

from redis.crc import key_slot

from tests.deployment.drivers import RefusedError, decode_reply
from tests.support.background import Background
from tests.support.program import wait_until
from tests.support.wire import ConnectionClosedError, RawClient

_TRANSFER = """
local debit = redis.call('DECRBY', KEYS[1], ARGV[1])
for _ = 1, tonumber(ARGV[2]) do end
return {debit, redis.call('INCRBY', KEYS[2], ARGV[1])}
"""
_LOOPS_PER_MS = 200_000
_MAX_REDIRECTIONS = 5
_NOT_RUN = ("TRYAGAIN", "CLUSTERDOWN", "LOADING", "OOM")
"""The errors with which a node refuses a whole request. Any other fails the test."""
_SHARE_OF_NEW_KEYS = 0.2


@functools.cache
def _tag_of(slot):
    return next(tag for tag in itertools.count() if key_slot(b"%d" % tag) == slot)


@dataclass
class Counter:
    """A key that INCR counts up. A missing key counts as 0."""

    slot: int
    name: str
    possible: set[int] = field(default_factory=lambda: {0})
    """The values that it may have. There are several after a write whose reply was lost."""

    @property
    def keys(self):
        return [f"{{{_tag_of(self.slot)}}}{self.name}"]

    def draw_write(self, choose):
        """Return a request, and the amount that it adds."""
        return ["INCR", *self.keys], 1

    def value_of(self, numbers):
        """Return the value, given the numbers in `keys`."""
        return numbers[0]

    def check(self, numbers):
        value = self.value_of(numbers)
        assert value in self.possible, f"{self.keys} in slot {self.slot}: {value}, not {self.possible}"
        self.possible = {value}


class Transfer(Counter):
    """Two keys between which a script of 10 to 50 ms transfers amounts. The value is the total."""

    @property
    def keys(self):
        return [f"{key}:{side}" for key in super().keys for side in ("debit", "credit")]

    def draw_write(self, choose):
        amount = choose.randint(1, 100)
        return ["EVAL", _TRANSFER, 2, *self.keys, amount, choose.randint(10, 50) * _LOOPS_PER_MS], amount

    def value_of(self, numbers):
        debit, credit = numbers
        assert debit + credit == 0, f"{self.keys} in slot {self.slot}: half of a script has run: {numbers}"
        return credit


class Writer(Background):
    """Writes to `counters`, which nobody else may do, and adds new ones of the class `kind` in `slots`."""

    def __init__(self, kind, counters, slots, port, seed):
        super().__init__()
        self._kind = kind
        self._counters = counters
        self._slots = slots
        self._first_port = port
        self._choose = random.Random(seed)
        self._owners = {}
        self._clients = {}
        self._acknowledged = 0

    def wait_for_writes(self, count):
        """Wait until that many more writes are acknowledged, or the writer has failed."""
        wanted = self._acknowledged + count
        wait_until(lambda: self._acknowledged >= wanted or self._failure)

    def _work(self):
        # Without a break, the scripts would leave a node no time for anything else.
        break_s = 0.03 if self._kind is Transfer else 0.001
        try:
            while not self._ending.wait(break_s):
                self._write(self._draw_counter())
        finally:
            for client in self._clients.values():
                client.close()

    def _draw_counter(self):
        slot = self._choose.choice(self._slots)
        counters = self._counters[slot]
        if not counters or self._choose.random() < _SHARE_OF_NEW_KEYS:
            counters.append(self._kind(slot, f"{self._choose.getrandbits(64):x}"))
            return counters[-1]
        return self._choose.choice(counters)

    def _write(self, counter):
        request, amount = counter.draw_write(self._choose)
        after_write = {value + amount for value in counter.possible}
        try:
            reply = self._send(counter.slot, request)
        except ConnectionClosedError:
            counter.possible |= after_write
            return
        if reply is not None:
            counter.possible = after_write
            counter.check([int(number) for number in (reply if isinstance(reply, list) else [reply])])
            self._acknowledged += 1

    def _send(self, slot, request):
        """Return the reply, or None if the request has not run. Raises ConnectionClosedError."""
        port, requests = self._owners.get(slot, self._first_port), [request]
        for _ in range(_MAX_REDIRECTIONS):
            try:
                return decode_reply(self._exchange(port, requests))
            except ConnectionError:  # The node is down, or has been removed.
                self._owners.pop(slot, None)
                return None
            except RefusedError as error:
                code, *words = str(error).split()
                if code in _NOT_RUN:
                    return None
                if code not in ("MOVED", "ASK"):
                    raise
                port = int(words[-1].rpartition(":")[2])
                if code == "MOVED":
                    self._owners[slot], requests = port, [request]
                else:
                    requests = [["ASKING"], request]
        return None

    def _exchange(self, port, requests):
        if port not in self._clients:
            self._clients[port] = RawClient(port, timeout_s=30)
        try:
            return self._clients[port].pipeline(requests)[-1]
        except ConnectionClosedError:
            self._clients.pop(port).close()
            raise
