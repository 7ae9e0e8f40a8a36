"""ARSCAN, ARGREP and AROP: commands that visit the elements in a range of an array, and skip its gaps."""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial, reduce
from itertools import islice

from pyredis_cluster.commands.arrays.elements import READ_KEY, SINCE, arrays, parse_index, unsigned
from pyredis_cluster.commands.arrays.expressions import compile_expression
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import READONLY
from pyredis_cluster.keyspace.types.array import Array
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, wrong_arity
from pyredis_cluster.protocol.glob import compile_glob
from pyredis_cluster.protocol.long_double import LongDouble, format_significant, long_double, rounded_sum
from pyredis_cluster.protocol.numbers import INT64_MAX, INT64_MIN, integer
from pyredis_cluster.protocol.reply import Reply

_MOST_PREDICATES = 250
_LIMIT_NOT_POSITIVE = "ERR LIMIT must be positive"
_TOO_MANY_PREDICATES = f"ERR too many predicates, maximum is {_MOST_PREDICATES}"
_UNKNOWN_OPERATION = "ERR unknown operation"
_MATCH_WITHOUT_VALUE = "ERR MATCH requires a value argument"
_COMPLEXITY = (
    "O(P) where P is visited positions in touched slices (dense scanned slots + sparse entries), with "
    "worst-case O(|end-start|+1) and typical case close to O(N), where N is the number of existing elements "
    "in range."
)


def _limit(text: bytes) -> int:
    limit = integer(text)
    if limit <= 0:
        raise CommandError(_LIMIT_NOT_POSITIVE)
    return limit


def _items(call: Call, key: bytes, first: int | None, last: int | None) -> Iterable[tuple[int, bytes]]:
    """The indexes and elements in a range. None stands for the highest index in use."""
    value = call.db.read(key, Array)
    if value is None:
        return ()
    return value.items(*(value.span - 1 if end is None else end for end in (first, last)))


@arrays.command(
    "ARSCAN",
    arity=-4,
    flags=READONLY,
    keys=READ_KEY,
    since=SINCE,
    syntax="key start:integer end:integer [LIMIT limit:integer]",
    summary="Returns the elements in a range of an array, with their indexes.",
    complexity=_COMPLEXITY,
)
def arscan(call: Call, argv: list[bytes]) -> Reply:
    """ARSCAN key start end [LIMIT limit]

    Pairs of index and element; backwards if `end` is lower.
    """
    first, last = parse_index(argv[2]), parse_index(argv[3])
    if len(argv) not in (4, 6):
        raise wrong_arity("arscan")
    if argv[4:] and argv[4].lower() != b"limit":
        raise CommandError(SYNTAX_ERROR)
    limit = _limit(argv[5]) if argv[4:] else None
    return [[unsigned(index), each] for index, each in islice(_items(call, argv[1], first, last), limit)]


@dataclass(slots=True)
class _Search:
    predicates: list[tuple[bytes, bytes]] = field(default_factory=list)
    combine: Callable[[Iterable[object]], bool] = any
    limit: int | None = None
    flags: set[bytes] = field(default_factory=set)


def _parse_search(options: list[bytes]) -> _Search:
    search, words = _Search(), iter(options)
    for word in map(bytes.lower, words):
        if word in (b"and", b"or"):
            search.combine = all if word == b"and" else any
        elif word in (b"withvalues", b"nocase"):
            search.flags.add(word)
        elif (argument := next(words, None)) is None:
            raise CommandError(SYNTAX_ERROR)
        elif word == b"limit":
            search.limit = _limit(argument)
        elif word not in (b"exact", b"match", b"glob", b"re"):
            raise CommandError(SYNTAX_ERROR)
        elif len(search.predicates) == _MOST_PREDICATES:
            raise CommandError(_TOO_MANY_PREDICATES)
        else:
            search.predicates.append((word, argument))
    if not search.predicates:
        raise CommandError(SYNTAX_ERROR)
    return search


def _matcher(kind: bytes, text: bytes, nocase: bool) -> Callable[[bytes], object]:
    if kind == b"glob":
        return compile_glob(text, nocase)
    if kind == b"re":
        return compile_expression(text, nocase).search
    compare = operator.eq if kind == b"exact" else operator.contains
    if nocase:
        lowered = text.lower()
        return lambda element: compare(element.lower(), lowered)
    return lambda element: compare(element, text)


@arrays.command(
    "ARGREP",
    arity=-6,
    flags=READONLY,
    keys=READ_KEY,
    since=SINCE,
    syntax="key start:string end:string predicate=<exact=((exact=EXACT) string:string) | "
    "match=((match=MATCH) string:string) | glob=((glob=GLOB) pattern:string) | re=((re=RE) pattern:string)> "
    "... options=[AND | OR | LIMIT limit:integer | WITHVALUES | NOCASE] ...",
    summary="Finds the elements of an array that match texts or patterns.",
    complexity="O(P * C) where P is the number of visited positions in touched slices and C is the cost of "
    "evaluating the predicates on one existing element.",
)
def argrep(call: Call, argv: list[bytes]) -> Reply:
    """ARGREP key start end <EXACT | MATCH | GLOB | RE> text [...] [AND | OR] [LIMIT limit] [WITHVALUES]
    [NOCASE]

    The indexes of the matching elements, with WITHVALUES pairs of index and element. `-` and `+` are the ends
    of the array.
    """
    first, last = (None if end == b"+" else 0 if end == b"-" else parse_index(end) for end in argv[2:4])
    search = _parse_search(argv[4:])
    matchers = [_matcher(kind, text, b"nocase" in search.flags) for kind, text in search.predicates]
    items = _items(call, argv[1], first, last)
    matching = (item for item in items if search.combine(matches(item[1]) for matches in matchers))
    found = islice(matching, search.limit)
    if b"withvalues" in search.flags:
        return [[unsigned(index), element] for index, element in found]
    return [unsigned(index) for index, _ in found]


def _numbers(elements: Iterable[bytes]) -> Iterator[tuple[LongDouble, bytes]]:
    """The elements that are numbers, each after its value."""
    for element in elements:
        with suppress(CommandError):
            yield long_double(element), element


def _sum(elements: Iterable[bytes]) -> Reply:
    numbers = list(_numbers(elements))
    if not numbers:
        return None
    if all(_is_negative_zero(*each) for each in numbers):
        return b"-0"
    return format_significant(reduce(rounded_sum, (number for number, _ in numbers)))


def _is_negative_zero(number: LongDouble, element: bytes) -> bool:
    return not number and element.startswith(b"-")


def _extreme(choose: Callable[..., tuple[LongDouble, bytes]], elements: Iterable[bytes]) -> Reply:
    numbers = list(_numbers(elements))
    if not numbers:
        return None
    number, element = choose(numbers, key=operator.itemgetter(0))
    return b"-0" if _is_negative_zero(number, element) else format_significant(number)


def _bitwise(combine: Callable[[int, int], int], elements: Iterable[bytes]) -> Reply:
    numbers = [int(each) for each, _ in _numbers(elements) if INT64_MIN <= each <= INT64_MAX]
    return reduce(combine, numbers) if numbers else None


_OPERATIONS: dict[bytes, Callable[[Iterable[bytes]], Reply]] = {
    b"sum": _sum,
    b"min": partial(_extreme, min),
    b"max": partial(_extreme, max),
    b"and": partial(_bitwise, operator.and_),
    b"or": partial(_bitwise, operator.or_),
    b"xor": partial(_bitwise, operator.xor),
    b"used": lambda elements: sum(1 for _ in elements),
}


@arrays.command(
    "AROP",
    arity=-5,
    flags=READONLY,
    keys=READ_KEY,
    since=SINCE,
    syntax="key start:integer end:integer "
    "operation=<SUM | MIN | MAX | AND | OR | XOR | match=((match=MATCH) value) | USED>",
    summary="Computes one number from a range of an array.",
    complexity=_COMPLEXITY,
)
def arop(call: Call, argv: list[bytes]) -> Reply:
    """AROP key start end <SUM | MIN | MAX | AND | OR | XOR | MATCH value | USED>

    MATCH and USED count elements. The others skip what is not a number, and return nil if nothing is left.
    """
    first, last = sorted((parse_index(argv[2]), parse_index(argv[3])))
    name = argv[4].lower()
    if name == b"match":
        if len(argv) != 6:
            raise CommandError(_MATCH_WITHOUT_VALUE)
        return sum(element == argv[5] for _, element in _items(call, argv[1], first, last))
    if name not in _OPERATIONS:
        raise CommandError(_UNKNOWN_OPERATION)
    if len(argv) != 5:
        raise wrong_arity("arop")
    return _OPERATIONS[name](element for _, element in _items(call, argv[1], first, last))
