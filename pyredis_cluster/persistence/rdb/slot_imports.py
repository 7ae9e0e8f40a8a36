"""The record with which Valkey 9 marks an unfinished import of slots in RDB data.

    1 byte      opcode 243
    string      the name of the migration
    length      the number of ranges
    2 lengths   for each range, its first and last slot

Source: clusterRDBSaveSlotImports of Valkey 9.
"""

from __future__ import annotations

from typing import NamedTuple

from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.encode_strings import encode_length, encode_string
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.strings import read_length, read_string
from pyredis_cluster.protocol.slot_ranges import Ranges
from pyredis_cluster.protocol.slots import SLOT_COUNT


class SlotImport(NamedTuple):
    """A migration of slots to this shard that was unfinished when the snapshot was written."""

    name: bytes
    ranges: Ranges

    def encoded(self) -> bytes:
        """The record, with its opcode."""
        numbers = [len(self.ranges), *(slot for pair in self.ranges for slot in pair)]
        head = bytes((opcodes.OPCODE_SLOT_IMPORT,)) + encode_string(self.name, False)
        return head + b"".join(map(encode_length, numbers))


def read_slot_import(data: bytes, position: int) -> tuple[SlotImport, int]:
    """Read the record after its opcode. Returns it and the next position. Raises RdbError, IndexError."""
    name, position = read_string(data, position)
    count, position = read_length(data, position)
    ranges = []
    for _ in range(count):
        first, position = read_length(data, position)
        last, position = read_length(data, position)
        if not first <= last < SLOT_COUNT:
            raise RdbError(f"Invalid slot import range in RDB: start={first} end={last}", position)
        ranges.append((first, last))
    return SlotImport(name, ranges), position
