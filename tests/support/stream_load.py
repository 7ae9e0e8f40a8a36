"""Random commands for one stream, with the options of all versions. The ids do not depend on the clock."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

FUTURE_MS = 99_999_999_999_999
"""The time in all ids. It is later than any clock, so `*` only counts up the sequence number."""


def stream_commands(seed: int, count: int, key: str = "s") -> Iterator[list[str]]:
    """Commands that create the stream `key` with the groups g and h, and `count` that change it."""
    random = Random(seed)
    yield ["XADD", key, f"{FUTURE_MS}-0", "f", "v"]
    for group in "gh":
        yield ["XGROUP", "CREATE", key, group, "0"]
    added = 0
    for _ in range(count):
        words = _command(random, key, added).split()
        added += words[0] == "XADD"
        yield words


def _command(random: Random, key: str, added: int) -> str:
    def pick(*choices: object) -> object:
        return random.choice(choices)

    first, second, third = (f"{FUTURE_MS}-{random.randint(max(added - 14, 0), added)}" for _ in range(3))
    ids = f"{first} {second} {third}"
    group, consumer, few = pick("g", "h"), pick("c", "d"), random.randint(1, 4)
    policy = pick("", "", "KEEPREF", "DELREF", "ACKED", "ACKED")
    strategy, threshold = random.choice([("MAXLEN", random.randrange(12)), ("MINID", first)])
    trim = f"{policy} {strategy} {pick(threshold, f'~ {threshold}', f'~ {threshold} LIMIT {2 * few}')}"
    once = pick(f"IDMP {consumer} {few}", f"IDMPAUTO {consumer}")
    weights = {
        f"XADD {key} * f v": 12,
        f"XADD {key} {once} * f {few} other {group}": 2,
        f"XADD {key} {trim} * f v": 1,
        f"XTRIM {key} {trim}": 2,
        f"XREADGROUP GROUP {group} {consumer} COUNT {few} {pick('', 'NOACK')} STREAMS {key} >": 8,
        f"XREADGROUP GROUP {group} {consumer} COUNT {few} CLAIM 3600000 STREAMS {key} >": 2,
        f"XCLAIM {key} {group} {consumer} 0 {first} TIME {random.randrange(10**9)}": 2,
        f"XACK {key} {group} {ids}": 3,
        f"XDEL {key} {first}": 1,
        f"XDELEX {key} {policy} IDS 2 {first} {second}": 1,
        f"XACKDEL {key} {group} {policy} IDS 3 {ids}": 2,
        f"XGROUP SETID {key} {group} {first} ENTRIESREAD {pick(-1, 0, 1)}": 0.5,
        f"XGROUP DELCONSUMER {key} {group} {consumer}": 0.3,
        f"XCFGSET {key} IDMP-MAXSIZE {few}": 0.3,
    }
    return random.choices(list(weights), list(weights.values()))[0]
