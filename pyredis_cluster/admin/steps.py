"""The steps of a plan that repairs a cluster: changes to nodes, and texts to print between them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

from pyredis_cluster.admin.topology import Node


class Tone(Enum):
    """The kind of a printed text, which determines its colour."""

    INFO = "info"
    WARNING = "warning"
    PLAIN = "plain"


@dataclass(frozen=True, slots=True)
class Say:
    """A step that prints `text` as a line, in the colour of `tone`."""

    tone: Tone
    text: str


@dataclass(frozen=True, slots=True)
class TakeSlot:
    """A step that makes `node` the owner of a slot, whichever node owned the slot before.

    `node` also gets a new epoch, so that the other nodes accept the change. With `closes`, the slot is no
    longer migrating or importing on `node`.
    """

    node: Node
    slot: int
    closes: bool = False


@dataclass(frozen=True, slots=True)
class AssignSlot:
    """A step that tells `node` that `owner` owns a slot (CLUSTER SETSLOT NODE)."""

    node: Node
    slot: int
    owner: Node


@dataclass(frozen=True, slots=True)
class ImportSlot:
    """A step that marks a slot on `node` as importing from `source` (CLUSTER SETSLOT IMPORTING)."""

    node: Node
    slot: int
    source: Node


@dataclass(frozen=True, slots=True)
class MigrateSlot:
    """A step that marks a slot on `node` as migrating to `target` (CLUSTER SETSLOT MIGRATING)."""

    node: Node
    slot: int
    target: Node


@dataclass(frozen=True, slots=True)
class CloseSlot:
    """A step that ends the migrating or importing state of a slot on `node` (CLUSTER SETSLOT STABLE)."""

    node: Node
    slot: int


@dataclass(frozen=True, slots=True)
class ForgetSlot:
    """A step that deletes the owner of a slot from the slot table of `node` (CLUSTER DELSLOTS).

    The tables of other nodes do not change. If `node` knows no owner of the slot, nothing happens.
    """

    node: Node
    slot: int


Change: TypeAlias = TakeSlot | AssignSlot | ImportSlot | MigrateSlot | CloseSlot | ForgetSlot
"""A step that changes the state of a slot on one node."""


@dataclass(frozen=True, slots=True)
class Together:
    """A step that sends several changes to the same node in one write, so that a kill cannot separate them.

    It uses no transaction, because in Valkey CLUSTER SETSLOT waits for the replicas.
    """

    changes: Sequence[Change]


@dataclass(frozen=True, slots=True)
class AwaitEpoch:
    """A step that waits until `node` can take a slot from `owner` with a higher config epoch.

    With a lower epoch, it could lose the slot again through gossip, and would then delete the slot's keys.
    """

    node: Node
    owner: Node


@dataclass(frozen=True, slots=True)
class Sleep:
    """A step that lets time pass."""

    duration_s: float


@dataclass(frozen=True, slots=True)
class GatherKeys:
    """A step that moves hidden keys from `source` to `target`. If both have a key, that of `target` wins."""

    source: Node
    target: Node
    slot: int


@dataclass(frozen=True, slots=True)
class MoveSlot:
    """A step that moves the keys of a slot from `source` to `target`.

    If both have a key, that of `source` wins. Unless `keys_only` is set, `target` also becomes the owner
    of the slot. With `is_open`, the slot is known to be migrating on `source` and importing on `target`.
    """

    source: Node
    target: Node
    slot: int
    keys_only: bool = False
    is_open: bool = False


Step: TypeAlias = Say | Change | Together | AwaitEpoch | Sleep | GatherKeys | MoveSlot
