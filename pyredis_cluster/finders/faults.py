"""The faults that can be injected, each declared with all its properties."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import Enum, Flag, auto
from typing import Final, NamedTuple

OUTAGE_S: Final = 10.0


class Trait(Flag):
    """The properties by which plans and rules tell faults apart."""

    NONE = 0
    DEFAULT = auto()
    """The strict mode tries it if the user names no kinds. Tests that survive these must stay green."""
    OPT_IN = auto()
    """The search tries it only on request, because most applications accept the risk."""
    OF_SEARCH = auto()
    """The strict mode does not have it."""
    OF_CALL = auto()
    """It happens to a call of the application, not to the servers."""
    DERIVED = auto()
    """It needs no run, because its effect can be read from the normal run."""
    REFUSES = auto()
    """The servers refuse requests until the client reacts, and so can tell whether it does."""
    OF_NODES = auto()
    """It stops a node or changes its role, replication or slots, and so clashes with a test's own faults."""
    ANY_TIME = auto()
    """It can happen at each `When`."""
    CUTS = auto()
    """The client's connection no longer works afterwards."""
    UNANSWERED = auto()
    """The request runs, but the client does not learn that in time."""
    SILENT = auto()
    """It drops packets."""
    SLOW = auto()
    """Its runs wait in real time, for the fault or for a client's timeout."""
    TIMED = auto()
    """It lasts for up to the configured duration of an outage."""


class Need(NamedTuple):
    """What a fault requires, and the options of `run` and of Python that provide it, if there are any."""

    what: str
    for_run: str = ""
    for_python: str = ""


_SUCCESSOR: Final = Need(
    "a replica that takes over",
    "a cluster of three primaries, --sentinels, or --standalone --replicas 1 --endpoint",
    "redis_cluster or redis_sentinel",
)
_SLOT: Final = Need("a key in a cluster", "neither --standalone nor --sentinels", "redis_cluster")
_ENDPOINT: Final = Need(
    "an endpoint that keeps connections open after a failover",
    "--standalone --replicas 1 --endpoint",
    "the marker redis_sentinel(sentinels=0, endpoint=True)",
)
IDEMPOTENT: Final = "Make the write idempotent, for example with an id for each operation."
BROKEN: Final = "Let the connection error reach the caller, or retry until the work is done."
_NEW_PRIMARY: Final = "Ask for the primary again after an error."
_REDIRECT: Final = "Declare all keys of a script. Send ASKING after ASK, and retry after TRYAGAIN."
_DERIVED: Final = Trait.OF_SEARCH | Trait.OF_CALL | Trait.DERIVED
_DOWN: Final = Trait.OF_NODES | Trait.ANY_TIME | Trait.CUTS


class Fault(Enum):
    """A fault. In its `text`, `{}` stands for the request and `{when}` for a `When`.

    `advice` is shown for a failure whose cause no rule names.
    """

    LOST_REQUEST = "{} is lost before it runs", Trait.DEFAULT | Trait.CUTS, BROKEN
    LOST_REPLY = (
        "the reply to {} is lost",
        Trait.DEFAULT | Trait.CUTS | Trait.UNANSWERED,
        "The request may have run, and a repetition gets another reply. " + IDEMPOTENT,
    )
    LOST_WRITE = (
        "{} is acknowledged, but the primary dies before a replica has it",
        Trait.DEFAULT | Trait.OPT_IN | Trait.OF_NODES,
        "Send WAIT on the connection of the write, and repeat both if no replica has it.",
        _SUCCESSOR,
    )
    KILL = (
        "the primary dies just before {} and is replaced",
        Trait.DEFAULT | Trait.OF_NODES | Trait.CUTS,
        _NEW_PRIMARY,
        _SUCCESSOR,
    )
    FAILOVER = (
        "a planned failover comes just before {}",
        Trait.DEFAULT | Trait.OF_NODES,
        _NEW_PRIMARY,
        _SUCCESSOR,
    )
    RESHARD_HALF = (
        "the slot of {} is half-way to another node",
        Trait.DEFAULT | Trait.OF_NODES,
        _REDIRECT,
        _SLOT,
    )
    RESHARD_MOVED = "the slot of {} has just moved", Trait.DEFAULT | Trait.OF_NODES, _REDIRECT, _SLOT
    STALE_READ = (
        "{} is answered by a replica that is behind",
        Trait.DEFAULT | Trait.OPT_IN | Trait.OF_NODES,
        "Read your own writes from the primary.",
        Need("a client that reads its writes from a replica"),
    )
    SCRIPT_FLUSH = (
        "the server loses its scripts just before {} as in a restart or failover",
        Trait.OF_SEARCH | Trait.REFUSES,
        "After NOSCRIPT, load the script again or send it with EVAL.",
        Need("a request with EVALSHA"),
    )
    RESTART = "the server restarts {when} {}", _DOWN, BROKEN
    OUTAGE = (
        "an outage begins {when} {}",
        _DOWN | Trait.SLOW | Trait.TIMED,
        "Retry for longer, in a worker forever. Treat LOADING like a lost connection.",
    )
    DEAD = "the primary dies for good {when} {}", _DOWN, _NEW_PRIMARY, _SUCCESSOR
    FROZEN = (
        "the primary and its port fall silent for good {when} {}",
        _DOWN | Trait.SILENT | Trait.SLOW,
        _NEW_PRIMARY,
        _SUCCESSOR,
    )
    BLACK_HOLE = (
        "the connection falls silent {when} {}",
        Trait.ANY_TIME | Trait.CUTS | Trait.SILENT | Trait.SLOW,
        "Close a connection after a timeout. " + BROKEN,
    )
    LATE_REPLY = (
        "the reply to {} comes late",
        Trait.UNANSWERED | Trait.SLOW | Trait.TIMED,
        "Close a connection whose reply you no longer wait for.",
    )
    READONLY = (
        "the endpoint moves just before {} and the connection stays on the old primary",
        Trait.OF_NODES | Trait.REFUSES,
        "Close the connection after READONLY, and try again.",
        _ENDPOINT,
    )
    EXPIRY = (
        "a key expires just before {}",
        Trait.NONE,
        "Do not check first and act later: use one command, MULTI or a script.",
        Need("a request for a key with a TTL"),
    )
    RACE = (
        "{} waits until another connection has used its key",
        Trait.SLOW,
        "Use INCR, SET NX, WATCH or a script instead of GET and SET.",
        Need("two connections that use one key"),
    )
    REORDERED = (
        "the reply to {} has another order, or other pages",
        Trait.NONE,
        "Sort. Scan until the cursor is 0, and collect into a set.",
        Need("a request such as HGETALL, SMEMBERS, KEYS or SCAN"),
    )
    CONCURRENT_CALL = (
        "the call that begins with {} overlaps with another call",
        Trait.OF_SEARCH | Trait.OF_CALL,
        "",
        Need("a pytest test with a call that reads a key and then sends another request"),
    )
    APP_CRASH = "the application dies just before {}", _DERIVED, "", Need("a call with two writes")
    NO_FAULT = "{} runs without any fault", _DERIVED, "", Need("a SET of a key with a TTL")

    def __init__(self, text: str, traits: Trait, advice: str, need: Need | None = None) -> None:
        self.text, self.advice, self.need, self._traits = text, advice, need, traits
        self.kind: str = "reshard" if self.name.startswith("RESHARD") else self.name.lower()
        """The name of the fault in options."""

    def has(self, trait: Trait) -> bool:
        """Whether the fault has this property."""
        return trait in self._traits


class When(Enum):
    """When a fault happens, relative to its request. The value is the text for reports."""

    BEFORE = "just before"
    AFTER = "just after the reply to"
    """Between two requests: the client gets the reply and the fault together."""
    WAITING = "while the client waits in"
    """The request has blocked, or has subscribed."""


def kinds_with(trait: Trait) -> tuple[str, ...]:
    """The names of the faults that have a property."""
    return tuple(dict.fromkeys(fault.kind for fault in Fault if fault.has(trait)))


KINDS: Final = kinds_with(Trait.DEFAULT)
SEARCH_KINDS: Final = kinds_with(Trait.OF_SEARCH)
ALL_KINDS: Final = tuple(kind for kind in kinds_with(Trait.NONE) if kind not in SEARCH_KINDS)
"""All kinds of the strict mode."""


def split_kinds(text: str) -> list[str]:
    """The names in the value of an option, such as `lost-reply, kill`."""
    return text.lower().replace("-", "_").replace(",", " ").split()


def checked_kinds(kinds: Iterable[str]) -> tuple[str, ...]:
    """Validate the names of faults. No names means `KINDS`. Raises ValueError for an unknown name."""
    kinds = tuple(kinds)
    for kind in kinds:
        if kind in SEARCH_KINDS:
            raise ValueError(f"only the bug search has the kind {kind}")
        if kind not in (*ALL_KINDS, "all"):
            raise ValueError(
                f"there is no kind of fault {kind!r}; choose from {', '.join(ALL_KINDS)}, or all"
            )
    return ALL_KINDS if "all" in kinds else kinds or KINDS


def search_kinds(names: Sequence[str]) -> tuple[str, ...]:
    """The kinds that these names choose for a search. Raises ValueError for an unknown name."""
    checked_kinds(name for name in names if name not in SEARCH_KINDS)
    every, opt_in = (*ALL_KINDS, *SEARCH_KINDS), kinds_with(Trait.OPT_IN)
    return every if "all" in names else tuple(names or (kind for kind in every if kind not in opt_in))
