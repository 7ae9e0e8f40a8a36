"""Runs two small functions in both serial orders and overlapping, without threads.

A function sends a request by calling its argument, as in `redis("GET a")`.
"""

import sys

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import find_race
from pyredis_cluster.finders.project import SourceLocation
from pyredis_cluster.finders.record.runs import Call, PairEvidence, Run
from pyredis_cluster.finders.values import Response, freeze_value
from tests.unit.finders.judge.examples import CRASH, error
from tests.unit.finders.judge.recording import Recording

_REPETITIONS = 3


class RefusedError(Exception):
    """An exception that the application raises on purpose. A TypeError is a crash."""


class _Play:
    def __init__(self, functions, data):
        self._functions = functions
        self._recording = Recording(data)
        self._numbers = [[], []]
        self._endings = {}

    def run(self, first, pause=None):
        self._call(first, pause)
        if 1 - first not in self._endings:
            self._call(1 - first, None)
        requests = self._recording.end()
        calls = []
        for caller, numbers in enumerate(self._numbers):
            calls.append(Call(tuple(requests[number - 1] for number in numbers), **self._endings[caller]))
        return Run(requests, tuple(calls))

    def _call(self, number, pause):
        def redis(request, connection=0):
            if len(self._numbers[number]) == pause:
                self._call(1 - number, None)
            frame = sys._getframe(1)
            caller = Caller(path=(SourceLocation(f"app.py:{frame.f_lineno}", frame.f_code.co_name),))
            sent = self._recording.send(request, (number, connection), caller=caller)
            self._numbers[number].append(sent.number)
            return sent.reply

        try:
            result = self._functions[number](redis)
            self._endings[number] = {
                "result": result if isinstance(result, Response) else freeze_value(result)
            }
        except RefusedError:
            self._endings[number] = {"error": error("RefusedError")}
        except TypeError:
            self._endings[number] = {"error": CRASH}


def sends(*requests):
    """A function that sends these requests, and returns nothing."""

    def send_all(redis):
        for request in requests:
            redis(request)

    return send_all


def overlap_of(function, other=None, *, pause=1, data=""):
    """Pause a function after `pause` requests, and run `other` meanwhile, by default the same function."""
    functions = function, other or function
    runs = []
    serial = [], []
    for _ in range(_REPETITIONS):
        for first in (0, 1):
            serial[first].append(_Play(functions, data).run(first))
        runs.append(_Play(functions, data).run(0, pause))
    return PairEvidence(0, runs, serial)


def race_of(*functions, caches=(), **options):
    """The race in `overlap_of`, or None."""
    return find_race(overlap_of(*functions, **options), Caches(caches))


def verdict(*functions, **options):
    """The level and pattern of `race_of`, such as "error stale_write"; None if there is no race."""
    race = race_of(*functions, **options)
    if race is None:
        return None
    return f"{'error' if race.is_harmful else 'warning'} {race.pattern.name.lower()}"
