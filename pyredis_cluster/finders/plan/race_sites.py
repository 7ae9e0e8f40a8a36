"""Finds the functions by which races are planned, counted and listed.

Many applications send all requests through a few wrappers, such as `Store.get` and `Store.set`. A race is not
in those, but in the function that calls one after the other.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyredis_cluster.finders.callers import Caller, last_common_function
from pyredis_cluster.finders.project import SourceLocation
from pyredis_cluster.finders.record.runs import SentRequest


def race_sites(requests: Iterable[SentRequest]) -> frozenset[SourceLocation]:
    """Return the places in one call at which another call could come between a request and a later write.

    Each is the innermost function that leads to both requests, at its line for the write.
    """
    sites = set()
    for earlier, write in _callers_before_writes(requests):
        sites.add(last_common_function(write.path, earlier.path) or write.entry)
    return frozenset(sites)


def _callers_before_writes(requests: Iterable[SentRequest]) -> Iterator[tuple[Caller, Caller]]:
    """Yield the callers of each request and of each write in a later round trip, if both are known.

    A command that one line repeats, as in a loop, is not paired with itself.
    """
    callers: dict[object, Caller] = {}
    earlier: dict[object, Caller] = {}
    for sent in requests:
        if not sent.is_pipelined:
            earlier = callers.copy()
        if not (sent.keys and sent.caller.path):
            continue
        identity = sent.command, *sent.caller.path
        callers[identity] = sent.caller
        if sent.has_written:
            yield from ((caller, sent.caller) for other, caller in earlier.items() if other != identity)


def race_functions(requests: Sequence[SentRequest]) -> set[str]:
    """Return the functions of one call's `race_sites`, and the shapes of its requests without a call site."""
    shapes = {function_or_shape(sent) for sent in requests if sent.keys and not sent.caller.function}
    return shapes | {site.function for site in race_sites(requests)}


def name_call(requests: Sequence[SentRequest]) -> str:
    """Return the function that stands for a whole call, given its requests.

    This is the outermost of its `race_functions`. If it has none, it is the function that leads to its first
    and last request or, if these have the same path, the function that the test has called.
    """
    functions = race_functions(requests)
    for sent in requests:
        for _, function in sent.caller.path:
            if function in functions:
                return function
    first = requests[0].caller
    last = requests[-1].caller
    if not last.path:
        return function_or_shape(requests[-1])
    if first.path != last.path and (common := last_common_function(first.path, last.path)):
        return common.function
    return last.entry.function


def function_or_shape(sent: SentRequest) -> str:
    """Return the function that has sent a request or, if that is unknown, a text such as `GET cart:*`."""
    return sent.caller.function or format_shape(sent)


def format_shape(sent: SentRequest) -> str:
    """Return the command and the pattern of its first key, such as `GET cart:*`."""
    command, *keys = sent.shape
    return " ".join([command.upper(), *keys])
