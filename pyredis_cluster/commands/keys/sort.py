"""SORT and SORT_RO, which sort the elements of a list, set or sorted set."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from itertools import islice

from pyredis_cluster.commands.keys.sort_pattern import SortPattern
from pyredis_cluster.commands.keys.sort_scores import ScoreParser, choose_score_parser
from pyredis_cluster.commands.keys.storing import store
from pyredis_cluster.config.events import NOTIFY_LIST
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, READONLY, WRITE, Category
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.keyspec import ACCESS, OW, RO, UPDATE, KeyRange, KeyUnknown
from pyredis_cluster.keyspace.limits import Tree
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.keyspace.types.set import Set
from pyredis_cluster.keyspace.types.sorted_set import SortedSet
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, WRONG_TYPE, CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.version import Version, has

sort = Group("generic", Category.SET | Category.SORTEDSET | Category.LIST | Category.DANGEROUS)

_NOT_A_SCORE = "ERR One or more scores can't be converted into double"
_BY_WITHOUT_PERMISSION = "ERR BY option of SORT denied due to insufficient ACL permissions."
_GET_WITHOUT_PERMISSION = "ERR GET option of SORT denied due to insufficient ACL permissions."
_PATTERNS_IN_CLUSTER = "7.4.0,valkey-8.0.0"
"""From these releases on, a cluster node accepts BY and GET patterns that stay in the key's slot."""
_VALUE_COUNTS = {b"by": 1, b"get": 1, b"limit": 2, b"store": 1}
"""How many words follow each option."""

_STORED_NODE_FILL = -2
"""The node size limit for the list that SORT ... STORE creates.

Redis uses the default of `list-max-listpack-size` here, not its current value.
"""
_COMPLEXITY = (
    "O(N+M*log(M)) where N is the number of elements in the list or set to sort, and M the number of "
    "returned elements. When the elements are not sorted, complexity is O(N)."
)
_SYNTAX = (
    "key [BY by-pattern~pattern:pattern#1] [LIMIT offset count] "
    "[GET get-pattern~pattern:pattern#1 [GET pattern ...]] [ASC | DESC] [ALPHA]"
)
_KEY = KeyRange(1, flags=RO | ACCESS)
_PATTERN_KEYS = KeyUnknown(
    flags=RO | ACCESS,
    notes="For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from the "
    "content of the key we sort",
)
_STORE_KEY = KeyUnknown(
    flags=OW | UPDATE,
    notes="For the optional STORE keyword. It is marked 'unknown' because the keyword can appear anywhere "
    "in the argument array",
)


@dataclass(slots=True)
class _Options:
    by: SortPattern | None = None
    is_sorted: bool = True
    descending: bool = False
    alpha: bool = False
    offset: int = 0
    count: int = -1
    get: list[SortPattern] = field(default_factory=list)
    store: bytes | None = None


def _key_positions(argv: list[bytes]) -> list[int]:
    """The indexes in `argv` of the key to sort, and of the key after the last STORE, if there is one."""
    positions = [1]
    index = 2
    while index < len(argv):
        word = argv[index].lower()
        if word == b"store" and index + 1 < len(argv):
            positions[1:] = [index + 1]
            index += 1
        elif word == b"limit":
            index += 2
        elif word in (b"get", b"by"):
            index += 1
        index += 1
    return positions


@sort.command(
    "SORT",
    arity=-2,
    flags=WRITE | DENYOOM,
    keys=(_KEY, _PATTERN_KEYS, _STORE_KEY),
    get_keys=_key_positions,
    syntax=f"{_SYNTAX} [STORE destination#2]",
    summary="Sorts the elements of a list, set or sorted set, and returns or stores them.",
    complexity=_COMPLEXITY,
)
def sort_(call: Call, argv: list[bytes]) -> Reply:
    """SORT key [BY p] [LIMIT offset count] [GET p [GET p ...]] [ASC | DESC] [ALPHA] [STORE destination]

    An array of the sorted elements, or of the values that the GET patterns find for them (nil if there is
    none). With STORE the length of the stored list. Raises WRONG_TYPE, SYNTAX_ERROR, and without ALPHA an
    error if a value is not a number.
    """
    return run_sort(call, argv, may_store=True)


def run_sort(
    call: Call, argv: list[bytes], *, may_store: bool, checks_slots: bool = False, wakes: bool = False
) -> Reply:
    """Run SORT or SORT_RO.

    A cluster node refuses all BY and GET patterns, or with `checks_slots` those that may leave the slot.
    With `wakes`, clients that wait for the destination are served even if it has existed.
    """
    options = _parse(call, argv, may_store=may_store, checks_slots=checks_slots)
    found = _sorted(call, argv[1], options)
    if options.store is None:
        return found
    elements = [b"" if element is None else element for element in found]
    fill = call.keyspace.limits.list_max_listpack_size
    result = List.build(elements, fill, node_fill=_STORED_NODE_FILL) if elements else None
    if wakes:
        call.signal_ready(options.store)
    return store(call.db, options.store, result, NOTIFY_LIST, b"sortstore", len(elements))


@sort.command(
    "SORT_RO",
    arity=-2,
    flags=READONLY,
    keys=(_KEY, _PATTERN_KEYS),
    get_keys=lambda argv: [1],
    since="7.0.0",
    syntax=_SYNTAX,
    summary="Sorts the elements of a list, set or sorted set, and returns them.",
    complexity=_COMPLEXITY,
)
def sort_ro(call: Call, argv: list[bytes]) -> Reply:
    """SORT_RO key [BY p] [LIMIT offset count] [GET p [GET p ...]] [ASC | DESC] [ALPHA]

    An array of the sorted elements, or of the values that the GET patterns find for them (nil if there is
    none). Raises WRONG_TYPE, SYNTAX_ERROR, and without ALPHA an error if a value is not a number.
    """
    return run_sort(call, argv, may_store=False)


def _parse(call: Call, argv: list[bytes], *, may_store: bool, checks_slots: bool) -> _Options:
    options = _Options()

    def refuse_in_cluster(pattern: bytes, name: str) -> None:
        if call.server.cluster is None:
            return
        if not checks_slots:
            raise CommandError(f"ERR {name} option of SORT denied in Cluster mode.")
        if leaves_slot(pattern, argv[1]):
            raise CommandError(
                f"ERR {name} option of SORT denied in Cluster mode when keys formed by the pattern may be in "
                "different slots."
            )

    may_read_all = _may_read_all_keys(call, argv)
    words = iter(range(2, len(argv)))
    for index in words:
        word = argv[index].lower()
        left = len(argv) - index - 1
        if word in (b"asc", b"desc"):
            options.descending = word == b"desc"
        elif word == b"alpha":
            options.alpha = True
        elif word == b"limit" and left >= 2:
            options.offset, options.count = integer(argv[next(words)]), integer(argv[next(words)])
        elif word == b"store" and may_store and left >= 1:
            options.store = argv[next(words)]
        elif word == b"by" and left >= 1:
            pattern = argv[next(words)]
            options.by = SortPattern(pattern)
            # Without `*` in the pattern all elements have the same weight, so they are not sorted.
            if b"*" not in pattern:
                options.is_sorted = False
            else:
                refuse_in_cluster(pattern, "BY")
                if not may_read_all:
                    raise CommandError(_BY_WITHOUT_PERMISSION)
        elif word == b"get" and left >= 1:
            pattern = argv[next(words)]
            refuse_in_cluster(pattern, "GET")
            if not may_read_all:
                raise CommandError(_GET_WITHOUT_PERMISSION)
            options.get.append(SortPattern(pattern))
        else:
            raise CommandError(SYNTAX_ERROR)
    return options


def _may_read_all_keys(call: Call, argv: list[bytes]) -> bool:
    """Whether the client may use BY and GET, which read keys that the request does not name."""
    user = call.session.user
    if user.allows_everything:
        return True
    entry = call.server.table.find(argv)
    return entry is None or user.may_read_all_keys(entry.command, argv, call.db.index)


def _sorted(call: Call, key: bytes, options: _Options) -> list[bytes | None]:
    db = call.db
    value = db.read_any(key)
    if isinstance(value, Set) and value.has_field_times:
        value = value.seen_as(Set, db, key)
    if isinstance(value, SortedSet) and value.is_listpack and value.tree is not Tree.BTREE_OF_REDIS:
        # Like Redis, encode the sorted set as a skip list from now on. OBJECT ENCODING shows that.
        db.prepare_change(key, value)
        value.is_listpack = False
        db.resized(key)
    if (
        not options.is_sorted
        and isinstance(value, Set)
        and (options.store is not None or call.session.is_script)
    ):
        # Two servers may have the members of the same set in different orders. But a stored list must be the
        # same on all replicas, and a script must get the same reply everywhere. So sort the members by their
        # text.
        options.is_sorted = options.alpha = True
        options.by = None
    if value is None:
        return []
    if not isinstance(value, Set | List | SortedSet):
        raise CommandError(WRONG_TYPE)
    length = len(value)
    start, stop = _bounds(options, length)
    if options.is_sorted:
        chosen = _in_order(call, _elements(call, value, 0, length), options)[start:stop]
    elif options.descending and not isinstance(value, Set):
        chosen = _elements(call, value, length - stop, length - start)[::-1]
    else:
        chosen = _elements(call, value, start, stop)
    if not options.get:
        return list[bytes | None](chosen)
    return [pattern.look_up(db, element) for element in chosen for pattern in options.get]


def _elements(call: Call, value: Set | List | SortedSet, start: int, stop: int) -> list[bytes]:
    if isinstance(value, Set):
        return list(islice(value.list_members(call.keyspace.hash_order), start, stop))
    if isinstance(value, List):
        return value.range(start, stop)
    return [member for _, member in value.range(start, stop)]


def _bounds(options: _Options, length: int) -> tuple[int, int]:
    start = min(max(options.offset, 0), length)
    count = min(max(options.count, -1), length)
    return start, length if count < 0 else min(start + count, length)


def _in_order(call: Call, elements: list[bytes], options: _Options) -> list[bytes]:
    weights: Iterable[bytes | None] = elements
    if options.by is not None:
        look_up = options.by.look_up
        weights = [look_up(call.db, element) for element in elements]
    if not options.alpha:
        parse = choose_score_parser(call.server.config.version)
        scores = [_score(weight, parse) for weight in weights]
        # Elements with equal numbers are ordered by their text, so that the result is always the same.
        scored = sorted(zip(scores, elements, strict=True), reverse=options.descending)
        return [element for _, element in scored]
    if options.store is None:
        # Compare only the bytes before the first NUL, because Redis compares C strings here.
        weights = [weight and weight.partition(b"\0")[0] for weight in weights]
    ordered = [(weight is not None, weight or b"") for weight in weights]
    places = sorted(range(len(elements)), key=ordered.__getitem__, reverse=options.descending)
    return [elements[place] for place in places]


def _score(weight: bytes | None, parse: ScoreParser) -> float:
    """The number in `weight`, or 0 if the key or field is missing. Raises _NOT_A_SCORE."""
    number = 0.0 if weight is None else parse(weight)
    if number is None:
        raise CommandError(_NOT_A_SCORE)
    return number


def leaves_slot(pattern: bytes, key: bytes) -> bool:
    """Whether keys that match `pattern` may be in a different slot from `key`. `#` names no key."""
    if b"*" not in pattern:
        return pattern != b"#" and key_slot(pattern) != key_slot(key)
    before, _, rest = pattern.partition(b"{")
    tag, closing, _ = rest.partition(b"}")
    return not closing or not tag or b"*" in before + tag or key_slot(tag) != key_slot(key)


def patterns_refused_in_cluster(of: Version, argv: list[bytes]) -> list[bytes]:
    """The BY and GET patterns of a SORT request that a cluster node of version `of` refuses."""
    patterns = []
    words = iter(argv[2:])
    for word in map(bytes.lower, words):
        values = list(islice(words, _VALUE_COUNTS.get(word, 0)))
        if values and (word == b"get" or (word == b"by" and b"*" in values[0])):
            patterns += values
    if not has(of, _PATTERNS_IN_CLUSTER):
        return patterns
    return [pattern for pattern in patterns if leaves_slot(pattern, argv[1])]


sort.since(_PATTERNS_IN_CLUSTER, "SORT")(partial(run_sort, checks_slots=True, may_store=True))
sort.since(_PATTERNS_IN_CLUSTER, "SORT_RO")(partial(run_sort, checks_slots=True, may_store=False))
sort.since("8.10.0", "SORT")(partial(run_sort, checks_slots=True, may_store=True, wakes=True))
