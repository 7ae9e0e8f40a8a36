"""A sentence about the state of a cluster or group."""

from __future__ import annotations

from typing import Literal, NamedTuple

Level = Literal["bad", "warn", "good"]


class Reason(NamedTuple):
    """Why a cluster or group is in its state.

    `code` names the kind of reason, for programs. With the `level` bad, clients get errors or lose writes.
    `remedy` says what an administrator can do; it is empty if waiting is enough.
    """

    code: str
    level: Level
    text: str
    remedy: str = ""

    def __str__(self) -> str:
        return f"{self.text} {self.remedy}".rstrip()
