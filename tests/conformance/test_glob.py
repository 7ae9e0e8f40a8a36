"""Random patterns and texts: a real server's KEYS finds the same matches as our code."""

from __future__ import annotations

import random

import pytest

from pyredis_cluster.protocol.glob import compile_glob
from tests.conformance.conftest import Laboratory
from tests.support.servers import Program
from tests.support.wire import parse_all

pytestmark = pytest.mark.real_server

ALPHABET = [b"a", b"b", b"A", b"B", b"*", b"*", b"?", b"[", b"]", b"^", b"-", b"\\", b"\xff", b"\x80", b"z"]
ROUNDS = 300
TEXTS_PER_ROUND = 20


def test_keys(laboratory: Laboratory, oracle: Program) -> None:
    """In each round, store some texts as keys and request those that match a pattern."""
    chance = random.Random(7)
    with laboratory(oracle, False).server.connect() as client:
        for _ in range(ROUNDS):
            texts = {
                b"".join(chance.choices(ALPHABET, k=chance.randrange(6))) for _ in range(TEXTS_PER_ROUND)
            }
            pattern = b"".join(chance.choices(ALPHABET, k=chance.randrange(10)))
            client.call("FLUSHALL")
            client.call("MSET", *[word for text in texts for word in (text, b"1")])
            theirs = {node.value for node in parse_all(client.call("KEYS", pattern))[0].items}
            matches = compile_glob(pattern)
            # KEYS returns all keys for the pattern `*`, without matching them. So don't call `matches`.
            ours = texts if pattern == b"*" else {text for text in texts if matches(text)}
            assert ours == theirs, pattern
        client.call("FLUSHALL")


def _letters(chance: random.Random, limit: int) -> bytes:
    return b"".join(chance.choices(ALPHABET, k=chance.randrange(limit)))
