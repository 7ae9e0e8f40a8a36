"""The names, texts and traits of the faults. `inject/kinds.py` says when each applies and what it does."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, Flag, auto
from typing import Final, NamedTuple

from pyredis_cluster.diagnosis.wording import did_you_mean

OUTAGE_S: Final = 10.0


class Trait(Flag):
    """Flags that describe a fault, such as whether it breaks the connection. Plans and rules read them.

    In the descriptions below, the strict mode is `--faults`, and the search is `--find-bugs`.
    """

    NONE = 0
    DEFAULT = auto()
    """The strict mode tries it by default. Adding a default could fail tests that pass today."""
    OPT_IN = auto()
    """The search tries it only on request, because most applications accept the risk."""
    OF_SEARCH = auto()
    """It is available only in the search."""
    OF_CALL = auto()
    """It happens to a call of the application, not to the servers."""
    DERIVED = auto()
    """It needs no run of its own, because its effect can be derived from the run without a fault."""
    REFUSES = auto()
    """The server refuses requests until the client reacts, so later requests show whether it recovers."""
    OF_NODES = auto()
    """It stops a node or changes its role, replication or slots, and so clashes with a test's own faults."""
    ANY_TIME = auto()
    """It can happen before a request, after its reply, or while the client waits; see `When`."""
    PREPARED = auto()
    """It must be set up at an earlier request, which `Point.since` names."""
    CUTS = auto()
    """The client's connection no longer works afterwards."""
    UNANSWERED = auto()
    """The request runs, but the client does not learn that in time."""
    SILENT = auto()
    """It drops packets, so that the client gets neither a reply nor an error."""
    SLOW = auto()
    """Its runs wait in real time, for the fault or for a client's timeout."""
    TIMED = auto()
    """It lasts for up to the configured duration of an outage."""


class Requirement(NamedTuple):
    """A precondition of a fault, such as a replica that can take over.

    `what` describes it in the report. `for_run` names the options of `pyredis-cluster run` that provide it,
    and `for_python` the fixtures. Both are empty if it depends on the test's requests.
    """

    what: str
    for_run: str = ""
    for_python: str = ""


_NEEDS_FAILOVER: Final = Requirement(
    "a replica that takes over",
    "a cluster of three primaries, --sentinels, or --standalone --replicas 1 --endpoint",
    "redis_cluster or redis_sentinel",
)
_NEEDS_CLUSTER: Final = Requirement(
    "a key in a cluster", "neither --standalone nor --sentinels", "redis_cluster"
)
_NEEDS_ENDPOINT: Final = Requirement(
    "an endpoint that keeps connections open after a failover",
    "--standalone --replicas 1 --endpoint",
    "redis_sentinel with the options sentinels=0 and endpoint=True",
)
IDEMPOTENT: Final = "Make the write idempotent, for example with an id for each operation."
BROKEN: Final = "Let the connection error reach the caller, or retry until the work is done."
_NEW_PRIMARY_ADVICE: Final = "Look up the primary's address again after an error."
_REDIRECT_ADVICE: Final = "Declare all keys of a script. Send ASKING after ASK, and retry after TRYAGAIN."
_DERIVED_TRAITS: Final = Trait.OF_SEARCH | Trait.OF_CALL | Trait.DERIVED
_NODE_DOWN_TRAITS: Final = Trait.OF_NODES | Trait.ANY_TIME | Trait.CUTS


@dataclass(frozen=True, kw_only=True)
class FaultDescription:
    """The properties of a fault that options, rules and reports use."""

    text: str
    """The wording in a report. `{}` stands for the request, and `{when}` for a `When`."""
    traits: Trait = Trait.NONE
    advice: str = ""
    """The fix that the report suggests if no rule has more specific advice."""
    need: Requirement | None = None
    """The precondition that the report names if the fault applied to no request."""
    kind: str | None = None
    """The name in options, if several faults share it. The default is the member's name in lower case."""


class Fault(Enum):
    """The kinds of things that the bug finders can make go wrong, such as a lost reply or a failover.

    Each value holds the fault's texts and traits. The code that injects a fault into the servers is in
    `inject/kinds.py`. Faults with the trait `OF_CALL` do not touch the servers, and have no code there.
    """

    LOST_REQUEST = FaultDescription(
        text="{} is lost before it runs",
        traits=Trait.DEFAULT | Trait.CUTS,
        advice=BROKEN,
    )
    LOST_REPLY = FaultDescription(
        text="the reply to {} is lost",
        traits=Trait.DEFAULT | Trait.CUTS | Trait.UNANSWERED,
        advice="The request may already have run, so a retry can get a different reply. " + IDEMPOTENT,
    )
    LOST_WRITE = FaultDescription(
        text="{} is acknowledged, but the primary dies before a replica has it",
        traits=Trait.DEFAULT | Trait.OPT_IN | Trait.OF_NODES,
        advice="Send WAIT on the same connection after the write. If it returns 0, repeat the write and"
        " WAIT.",
        need=_NEEDS_FAILOVER,
    )
    KILL = FaultDescription(
        text="the primary dies just before {} and is replaced",
        traits=Trait.DEFAULT | Trait.OF_NODES | Trait.CUTS,
        advice=_NEW_PRIMARY_ADVICE,
        need=_NEEDS_FAILOVER,
    )
    FAILOVER = FaultDescription(
        text="a planned failover comes just before {}",
        traits=Trait.DEFAULT | Trait.OF_NODES,
        advice=_NEW_PRIMARY_ADVICE,
        need=_NEEDS_FAILOVER,
    )
    RESHARD_HALF = FaultDescription(
        text="the slot of {} is half-way to another node",
        traits=Trait.DEFAULT | Trait.OF_NODES,
        advice=_REDIRECT_ADVICE,
        need=_NEEDS_CLUSTER,
        kind="reshard",
    )
    RESHARD_MOVED = FaultDescription(
        text="the slot of {} has just moved",
        traits=Trait.DEFAULT | Trait.OF_NODES,
        advice=_REDIRECT_ADVICE,
        need=_NEEDS_CLUSTER,
        kind="reshard",
    )
    STALE_READ = FaultDescription(
        text="{} is answered by a replica that is behind",
        traits=Trait.DEFAULT | Trait.OPT_IN | Trait.OF_NODES | Trait.PREPARED,
        advice="Read your own writes from the primary.",
        need=Requirement("a client that reads its writes from a replica"),
    )
    SCRIPT_FLUSH = FaultDescription(
        text="the server loses its scripts just before {} as in a restart or failover",
        traits=Trait.OF_SEARCH | Trait.REFUSES,
        advice="After NOSCRIPT, load the script again or send it with EVAL.",
        need=Requirement("a request with EVALSHA"),
    )
    RESTART = FaultDescription(
        text="the server restarts {when} {}",
        traits=_NODE_DOWN_TRAITS,
        advice=BROKEN,
    )
    OUTAGE = FaultDescription(
        text="an outage begins {when} {}",
        traits=_NODE_DOWN_TRAITS | Trait.SLOW | Trait.TIMED,
        advice="Retry for longer; a background worker should retry forever. Treat LOADING like a lost"
        " connection.",
    )
    DEAD = FaultDescription(
        text="the primary dies for good {when} {}",
        traits=_NODE_DOWN_TRAITS,
        advice=_NEW_PRIMARY_ADVICE,
        need=_NEEDS_FAILOVER,
    )
    FROZEN = FaultDescription(
        text="the primary and its port fall silent for good {when} {}",
        traits=_NODE_DOWN_TRAITS | Trait.SILENT | Trait.SLOW,
        advice=_NEW_PRIMARY_ADVICE,
        need=_NEEDS_FAILOVER,
    )
    BLACK_HOLE = FaultDescription(
        text="the connection falls silent {when} {}",
        traits=Trait.ANY_TIME | Trait.CUTS | Trait.SILENT | Trait.SLOW,
        advice="Close a connection after a timeout. " + BROKEN,
    )
    LATE_REPLY = FaultDescription(
        text="the reply to {} comes late",
        traits=Trait.UNANSWERED | Trait.SLOW | Trait.TIMED,
        advice="Close the connection after a timeout or cancellation, so that no later request reads its"
        " reply.",
    )
    READONLY = FaultDescription(
        text="the endpoint moves just before {} and the connection stays on the old primary",
        traits=Trait.OF_NODES | Trait.REFUSES,
        advice="Close the connection after READONLY, and try again.",
        need=_NEEDS_ENDPOINT,
    )
    EXPIRY = FaultDescription(
        text="a key expires just before {}",
        advice="Do not check first and act later: use one command, MULTI or a script.",
        need=Requirement("a request for a key with a TTL"),
    )
    RACE = FaultDescription(
        text="{} waits until another connection has used its key",
        traits=Trait.SLOW,
        advice="Use INCR, SET NX, WATCH or a script instead of GET and SET.",
        need=Requirement("two connections that use one key"),
    )
    REORDERED = FaultDescription(
        text="the reply to {} has another order, or other pages",
        advice="Sort the results if their order matters. Scan until the cursor is 0, and collect into a set.",
        need=Requirement("a request such as HGETALL, SMEMBERS, KEYS or SCAN"),
    )
    CONCURRENT_CALL = FaultDescription(
        text="the call that begins with {} overlaps with another call",
        traits=Trait.OF_SEARCH | Trait.OF_CALL,
        need=Requirement("a pytest test with a call that reads a key and then sends another request"),
    )
    APP_CRASH = FaultDescription(
        text="the application dies just before {}",
        traits=_DERIVED_TRAITS,
        need=Requirement("a call with two writes"),
    )
    NO_FAULT = FaultDescription(
        text="{} runs without any fault",
        traits=_DERIVED_TRAITS,
        need=Requirement("a SET of a key with a TTL"),
    )

    def __init__(self, description: FaultDescription) -> None:
        self.text = description.text
        self.advice = description.advice
        self.need = description.need
        self._traits = description.traits
        self.kind: str = self.name.lower() if description.kind is None else description.kind
        """The name of the fault in options."""

    def has(self, trait: Trait) -> bool:
        """Return whether the fault has this property."""
        return trait in self._traits


class When(Enum):
    """When a fault happens, relative to its request. The value is the text for reports."""

    BEFORE = "just before"
    AFTER = "just after the reply to"
    """Between two requests: the client gets the reply and the fault together."""
    WAITING = "while the client waits in"
    """The request has blocked, or has subscribed."""


def kinds_with(trait: Trait) -> tuple[str, ...]:
    """Return the names of the faults that have this trait."""
    return tuple(dict.fromkeys(fault.kind for fault in Fault if fault.has(trait)))


KINDS: Final = kinds_with(Trait.DEFAULT)
"""The kinds of faults that the strict mode tries by default."""
SEARCH_KINDS: Final = kinds_with(Trait.OF_SEARCH)
ALL_KINDS: Final = tuple(kind for kind in kinds_with(Trait.NONE) if kind not in SEARCH_KINDS)
"""All kinds of faults that the strict mode accepts. The bug search also has `SEARCH_KINDS`."""


def split_kinds(text: str) -> list[str]:
    """Split an option's value, such as `lost-reply, kill`, into normalized names."""
    return text.lower().replace("-", "_").replace(",", " ").split()


def resolve_strict_kinds(kinds: Iterable[str]) -> tuple[str, ...]:
    """Return the kinds of faults for strict runs, given the names that the user has passed.

    `all` selects every kind, and an empty list selects the defaults. Raises ValueError for an unknown name,
    and for a kind that only the bug search has.
    """
    kinds = tuple(kinds)
    for kind in kinds:
        if kind in SEARCH_KINDS:
            raise ValueError(
                f"the fault kind {kind} is only available in the bug search"
                " (`pytest --redis-find-bugs` or `run --find-bugs`)"
            )
        _check_kind_exists(kind, ALL_KINDS)
    if "all" in kinds:
        return ALL_KINDS
    if not kinds:
        return KINDS
    return kinds


def _check_kind_exists(kind: str, valid_kinds: Sequence[str]) -> None:
    if kind not in (*valid_kinds, "all"):
        raise ValueError(
            f"there is no kind of fault {kind!r}; choose from {', '.join(valid_kinds)}, or all"
            + did_you_mean(kind, valid_kinds)
        )


def resolve_search_kinds(names: Sequence[str]) -> tuple[str, ...]:
    """Return the kinds of faults for a bug search, given the names that the user has passed.

    `all` selects every kind, and an empty list selects those without the trait `OPT_IN`. Raises ValueError
    for an unknown name.
    """
    every_kind = (*ALL_KINDS, *SEARCH_KINDS)
    for name in names:
        _check_kind_exists(name, every_kind)
    if "all" in names:
        return every_kind
    if names:
        return tuple(names)
    opt_in = kinds_with(Trait.OPT_IN)
    return tuple(kind for kind in every_kind if kind not in opt_in)
