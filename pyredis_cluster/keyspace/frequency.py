"""The meaning of `Value.lru` (the "access field") under an LFU policy: how often a key is used, in 24 bits.

    bits 8-23   minutes of Unix time, modulo 2**16, when the counter was last updated
    bits 0-7    a counter that grows with the logarithm of the accesses and decreases with time

Source: "LFU eviction" of the Redis documentation on key eviction; `evict.c`.
"""

from __future__ import annotations

from pyredis_cluster.system import Random

_INITIAL_COUNT = 5
"""The counter of a new key. It is not 0, so that the key is not evicted before it can be used."""
_MAX_COUNT = 255
_MINUTES_MASK = 0xFFFF


def initial_frequency(now_s: int) -> int:
    """The access field for a value that is created now: the time, and the initial counter."""
    return (now_s // 60 & _MINUTES_MASK) << 8 | _INITIAL_COUNT


class Frequency:
    """Reads and updates the LFU access counter that each value stores in its access field, `Value.lru`.

    `log_factor` is the directive `lfu-log-factor`, `decay_time_min` is `lfu-decay-time`. A decay time of 0
    means that the counter never decreases.
    """

    def __init__(self, random: Random, log_factor: int = 10, decay_time_min: int = 1) -> None:
        self._random = random
        self.log_factor = log_factor
        self.decay_time_min = decay_time_min

    def count(self, field: int, now_s: int) -> int:
        """The counter in `field`, from 0 to 255, reduced for the time since its last update."""
        count = field & _MAX_COUNT
        if not self.decay_time_min:
            return count
        elapsed_min = ((now_s // 60) - (field >> 8)) & _MINUTES_MASK
        return max(count - elapsed_min // self.decay_time_min, 0)

    def used(self, field: int, now_s: int) -> int:
        """The access field after one more access. The higher the counter, the less likely it increases."""
        count = self.count(field, now_s)
        if count < _MAX_COUNT:
            above = max(count - _INITIAL_COUNT, 0)
            if self._random.random() * (above * self.log_factor + 1) < 1:
                count += 1
        return (now_s // 60 & _MINUTES_MASK) << 8 | count
