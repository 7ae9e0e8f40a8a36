"""Computes hash slots: CRC16 of the key, or of its hash tag, modulo 16384.

Source: the hash-tag and key-distribution sections of the Redis Cluster specification.
"""

from __future__ import annotations

from binascii import crc_hqx
from collections.abc import Sequence

SLOT_COUNT = 16384
_SLOT_MASK = SLOT_COUNT - 1
# The `{` of a hash tag as an integer, because `int in bytes` is seven times faster than `bytes in bytes`.
_OPENING_BRACE = ord("{")


def key_slot(key: bytes) -> int:
    """The hash slot of `key`, from 0 to 16383.

    If the key contains `{` and later `}`, with at least one byte between them, only these bytes are hashed.
    `binascii.crc_hqx` with initial value 0 is CRC16/XMODEM, the variant that Redis uses (0x31C3 for
    `123456789`).
    """
    if _OPENING_BRACE in key:
        start = key.index(b"{") + 1
        end = key.find(b"}", start)
        if end > start:
            return crc_hqx(key[start:end], 0) & _SLOT_MASK
    return crc_hqx(key, 0) & _SLOT_MASK


def slots_of(keys: Sequence[bytes]) -> set[int]:
    """The hash slots of all `keys`."""
    if _OPENING_BRACE in b"".join(keys):
        return set(map(key_slot, keys))
    return {crc_hqx(key, 0) & _SLOT_MASK for key in keys}


class ServedSlots(bytearray):
    """16384 bytes: 1 for each slot whose keys this node serves without further checks."""

    def __init__(self, source: bytes = bytes(SLOT_COUNT)) -> None:
        super().__init__(source)

    def serves_all(self, keys: list[bytes]) -> bool:
        """Whether all keys are in the same slot and this node serves it. True if there are no keys."""
        slots = slots_of(keys)
        return len(slots) <= 1 and all(self[slot] for slot in slots)


def check_slot(number: int) -> int:
    """Return `number`. Raises ValueError if it is not a slot."""
    if not 0 <= number < SLOT_COUNT:
        raise ValueError(f"there is no slot {number}: slots range from 0 to {SLOT_COUNT - 1}")
    return number


def slots_from_pair(pair: object) -> range:
    """The slots from a first to a last one, both included. Raises ValueError if `pair` is no such pair."""
    match pair:
        case [int(first), int(last)] if not isinstance(pair, range) and 0 <= first <= last < SLOT_COUNT:
            return range(first, last + 1)
    raise ValueError(
        f"{pair!r} is not a range of slots: write (first, last), with 0 <= first <= last <= {SLOT_COUNT - 1}"
    )
