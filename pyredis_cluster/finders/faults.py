"""The kinds of faults: their names in options, their texts in reports, and what each needs."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from enum import Enum
from typing import Final, NamedTuple


class Fault(Enum):
    """The faults that can be injected. The value is the text for reports, with `{}` for the request.

    `{when}` is "just before", or the text of another `When`.
    """

    LOST_REQUEST = "{} is lost before it runs"
    LOST_REPLY = "the reply to {} is lost"
    LOST_WRITE = "{} is acknowledged, but the primary dies before a replica has it"
    KILL = "the primary dies just before {} and is replaced"
    FAILOVER = "a planned failover comes just before {}"
    RESHARD_HALF = "the slot of {} is half-way to another node"
    RESHARD_MOVED = "the slot of {} has just moved"
    STALE_READ = "{} is answered by a replica that is behind"
    RESTART = "the server restarts {when} {}"
    OUTAGE = "an outage begins {when} {}"
    DEAD = "the primary dies for good {when} {}"
    FROZEN = "the primary and its port fall silent for good {when} {}"
    BLACK_HOLE = "the connection falls silent {when} {}"
    LATE_REPLY = "the reply to {} comes late"
    READONLY = "the endpoint moves just before {} and the connection stays on the old primary"
    EXPIRY = "a key expires just before {}"
    RACE = "{} waits until another connection has used its key"
    REORDERED = "the reply to {} has another order, or other pages"
    CONCURRENT_CALL = "the call that begins with {} overlaps with another call"
    APP_CRASH = "the application dies just before {}"

    @property
    def kind(self) -> str:
        """The name of the fault in options. Both resharding faults have the name `reshard`."""
        return "reshard" if self.name.startswith("RESHARD") else self.name.lower()


class When(Enum):
    """When a fault strikes, seen from its request. The value is the text for reports."""

    BEFORE = "just before"
    AFTER = "just after the reply to"
    """Between two requests: the client gets the reply and the fault together."""
    WAITING = "while the client waits in"
    """The request has blocked, or has subscribed."""


CALL_KINDS: Final = (Fault.CONCURRENT_CALL.kind, Fault.APP_CRASH.kind)
"""The kinds that happen to the application's calls instead of the servers. Only the search has them."""
ALL_KINDS: Final = tuple(dict.fromkeys(fault.kind for fault in Fault if fault.kind not in CALL_KINDS))
KINDS: Final = ALL_KINDS[: ALL_KINDS.index("restart")]
"""The kinds that are tried if the user names none. Tests that survive these must stay green."""

OUTAGE_S: Final = 10.0

AT_ANY_TIME: Final = frozenset({Fault.RESTART, Fault.OUTAGE, Fault.DEAD, Fault.FROZEN, Fault.BLACK_HOLE})
"""The faults that can have each `When`."""
SLOW: Final = frozenset({Fault.OUTAGE, Fault.FROZEN, Fault.BLACK_HOLE, Fault.LATE_REPLY, Fault.RACE})
"""The faults whose runs wait in real time, for the fault or for a client's timeout."""
SILENT: Final = frozenset({Fault.FROZEN, Fault.BLACK_HOLE})
"""The faults that drop packets."""
OF_NODES: Final = frozenset(
    {
        *(Fault.RESTART, Fault.OUTAGE, Fault.KILL, Fault.DEAD, Fault.FROZEN, Fault.FAILOVER, Fault.READONLY),
        *(Fault.LOST_WRITE, Fault.STALE_READ, Fault.RESHARD_HALF, Fault.RESHARD_MOVED),
    }
)
"""The faults that stop a node or change its role, replication or slots. They clash with a test's own."""


class Need(NamedTuple):
    """What some kinds need, and how to get that from `run` and in Python; empty if no option gives it."""

    kinds: tuple[str, ...]
    what: str
    for_run: str = ""
    for_python: str = ""


_NEEDS: Final = (
    Need(
        ("lost_write", "kill", "failover", "dead", "frozen"),
        "a replica that takes over",
        "a cluster of three primaries, --sentinels, or --standalone --replicas 1 --endpoint",
        "redis_cluster or redis_sentinel",
    ),
    Need(("reshard",), "a key in a cluster", "neither --standalone nor --sentinels", "redis_cluster"),
    Need(("stale_read",), "a client that reads its writes from a replica"),
    Need(
        ("readonly",),
        "an endpoint that keeps connections open after a failover",
        "--standalone --replicas 1 --endpoint",
        "the marker redis_sentinel(sentinels=0, endpoint=True)",
    ),
    Need(("expiry",), "a request for a key with a TTL"),
    Need(("race",), "two connections that use one key"),
    Need(("reordered",), "a request such as HGETALL, SMEMBERS, KEYS or SCAN"),
    Need(("concurrent_call",), "a pytest test with a call that reads a key and then sends another request"),
    Need(("app_crash",), "a call with two writes"),
)
_NEEDS_WRITE: Final = Need(("lost_write",), "a request that changes data")


def split_kinds(text: str) -> list[str]:
    """The names in the value of an option, such as `lost-reply, kill`."""
    return text.lower().replace("-", "_").replace(",", " ").split()


def checked_kinds(kinds: Iterable[str]) -> tuple[str, ...]:
    """Validate the names of faults. No names means `KINDS`. Raises ValueError for an unknown name."""
    kinds = tuple(kinds)
    for kind in kinds:
        if kind in CALL_KINDS:
            raise ValueError(f"only the bug search has the kind {kind}")
        if kind not in (*ALL_KINDS, "all"):
            raise ValueError(
                f"there is no kind of fault {kind!r}; choose from {', '.join(ALL_KINDS)}, or all"
            )
    return ALL_KINDS if "all" in kinds else kinds or KINDS


def unmet_needs(chosen: Iterable[str], possible: Collection[str]) -> list[Need]:
    """The needs of the `chosen` kinds that are not `possible` at any request, each with only those kinds."""
    missing, needs = set(chosen).difference(possible), []
    for need in (_NEEDS_WRITE, *_NEEDS) if "dead" in possible else _NEEDS:
        if kinds := tuple(kind for kind in need.kinds if kind in missing):
            needs.append(need._replace(kinds=kinds))
            missing.difference_update(kinds)
    return needs


def need_lines(needs: Iterable[Need], *, for_run: bool) -> list[str]:
    """For each need, a line that names its kinds, and the option that would let them apply."""
    lines = []
    for need in needs:
        option = need.for_run if for_run else need.for_python
        line = f"Not tried: {', '.join(need.kinds)}. Requires {need.what}."
        lines.append(f"{line} Use {option}." if option else line)
    return lines
