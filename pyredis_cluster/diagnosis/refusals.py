"""The states in which a running server refuses or delays its clients, whatever the other nodes do.

They follow the checks of `execution/gate.py`. `admin/refusals.py` finds them in the replies of any server,
and `deployment/refusals.py` in a server of this process.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from typing import Final, Literal, NamedTuple

from pyredis_cluster.diagnosis.reason import Level, Reason
from pyredis_cluster.diagnosis.wording import counted, shown_bytes

Code = Literal[
    "loading", "busy", "unresponsive", "max-clients",
    "out-of-memory", "snapshot-failed", "aof-failed", "too-few-replicas", "stale-replica",
    "paused", "handover", "shutting-down",
]  # fmt: skip

_NEARLY_FULL_BYTES: Final = 64 << 10
"""About what one client needs. A full server has that much room when the client that filled it has left."""


class _Wording(NamedTuple):
    label: str
    text: str
    """Follows the node's name. `{}` stands for the detail."""
    remedy: str


_WORDINGS: Final[Mapping[Code, _Wording]] = {
    "loading": _Wording(
        "loading", "is loading its data, and refuses commands with LOADING.", "Wait until it has finished."
    ),
    "busy": _Wording(
        "busy",
        "is running a long script, and refuses commands with BUSY.",
        "Wait, or send SCRIPT KILL or FUNCTION KILL. Both fail if the script has already written.",
    ),
    "unresponsive": _Wording(
        "no reply",
        "accepts connections, but does not reply.",
        "Look for a slow command, CLIENT PAUSE or a suspended process. It may continue at any time.",
    ),
    "max-clients": _Wording(
        "too many clients",
        "has reached maxclients, and refuses new connections.",
        "Close unused connections, or raise maxclients.",
    ),
    "out-of-memory": _Wording(
        "out of memory",
        "refuses writes with OOM: {}.",
        "Delete keys, raise maxmemory, or choose another maxmemory-policy.",
    ),
    "snapshot-failed": _Wording(
        "cannot save",
        "refuses writes with MISCONF, because its last snapshot has failed.",
        "Fix the cause that its log names, such as a full disk, and send BGSAVE.",
    ),
    "aof-failed": _Wording(
        "cannot save",
        "refuses writes with MISCONF, because it cannot write its AOF: {}.",
        "Fix that, and it recovers by itself.",
    ),
    "too-few-replicas": _Wording(
        "too few replicas",
        "refuses writes with NOREPLICAS: {}.",
        "Bring a replica back in sync, or lower min-replicas-to-write.",
    ),
    "stale-replica": _Wording(
        "refuses reads",
        "has no link to its primary, and refuses reads with MASTERDOWN.",
        "Restore the link, or set replica-serve-stale-data yes.",
    ),
    "paused": _Wording(
        "clients paused",
        "holds back {}, as after CLIENT PAUSE.",
        "Wait until the pause ends, or send CLIENT UNPAUSE.",
    ),
    "handover": _Wording(
        "handing over",
        "holds back writes until another node has taken over its {}.",
        "If that takes long, check the other node. FAILOVER ABORT cancels a FAILOVER command.",
    ),
    "shutting-down": _Wording(
        "shutting down",
        "is shutting down, and holds back writes until its replicas have caught up.",
        "It ends after shutdown-timeout at the latest. SHUTDOWN ABORT keeps it running.",
    ),
}

LABELS: Final[Mapping[str, str]] = {
    **{code: wording.label for code, wording in _WORDINGS.items()},
    # These two show only in a comparison of several servers.
    "read-only": "read-only",
    "replica-login": "replica cannot log in",
}
"""A few words for each reason why clients are refused, by its code."""


class Refusal(NamedTuple):
    """Why one server refuses or delays requests. `detail` completes the sentence for some codes."""

    code: Code
    detail: str = ""

    @property
    def label(self) -> str:
        """A few words for a table or a picture, such as `out of memory`."""
        return _WORDINGS[self.code].label

    def reason(self, name: str, level: Level = "bad") -> Reason:
        """The sentence about the server `name`, with its remedy."""
        _, text, remedy = _WORDINGS[self.code]
        return Reason(self.code, level, f"{name} {text.format(self.detail)}", remedy)


def refusal_in(error: str) -> Refusal | None:
    """The state that an error reply reveals; None if it concerns only the client or its request."""
    if "max number of clients" in error:
        return Refusal("max-clients")
    match error.partition(" ")[0]:
        case "LOADING":
            return Refusal("loading")
        case "BUSY":
            return Refusal("busy")
        case "MASTERDOWN":
            return Refusal("stale-replica")
        case "MISCONF" if "AOF file: " in error:
            return Refusal("aof-failed", error.partition("AOF file: ")[2])
        case "MISCONF":
            return Refusal("snapshot-failed")
    return None


class Memory(NamedTuple):
    """What decides whether a primary is out of memory. `used` has only the bytes that count for `limit`."""

    used: int
    limit: int
    policy: str
    keys: int
    expiring_keys: int
    has_refused: bool
    """Whether any client has got an OOM error."""

    @property
    def refusal(self) -> Refusal | None:
        """None if there is room, or if the server can evict keys to make room."""
        room = self.limit - self.used
        if not self.limit or room >= (_NEARLY_FULL_BYTES if self.has_refused else 0):
            return None
        if self.policy == "noeviction":
            cause = "its maxmemory-policy is noeviction"
        elif self.policy.startswith("volatile-") and not self.expiring_keys:
            cause = f"{self.policy} finds no key with a TTL to evict"
        elif not self.keys:
            cause = "no key is left to evict"
        else:
            return None
        return Refusal(
            "out-of-memory", f"it has reached its maxmemory of {shown_bytes(self.limit)}, and {cause}"
        )


def lack_of_replicas(in_sync: int, needed: int | None) -> Refusal | None:
    """The refusal of a primary with `min-replicas-to-write`. `needed` is None if its value is unknown."""
    if in_sync >= (needed or 1):
        return None
    demand = f"is {needed}" if needed else "is set"
    return Refusal(
        "too-few-replicas",
        f"it has {counted(in_sync, 'replica')} in sync, and min-replicas-to-write {demand}",
    )


def has_refused_logins(failed_auth_calls: int, rejected_psync_calls: int, errors: Container[str]) -> bool:
    """Whether a primary's statistics show a login that may have been a replica's. `errors` has error codes.

    A replica without a password gets as far as PSYNC, which a primary also rejects while it is loading.
    """
    is_psync_denied = rejected_psync_calls and ("NOAUTH" in errors or "NOPERM" in errors)
    return bool(failed_auth_calls or is_psync_denied)
