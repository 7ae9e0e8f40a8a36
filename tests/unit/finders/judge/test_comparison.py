"""Only repeated runs decide which parts of a value may vary."""

import gzip
import pickle
import struct
import zlib
from dataclasses import dataclass

import pytest

from pyredis_cluster.finders.judge.comparison import matches_samples, state_matches_samples, varies_entirely
from pyredis_cluster.finders.values import Digest, Response, freeze_value
from tests.unit.finders.judge.examples import run_of


@dataclass(slots=True)
class Order:
    id: str
    total: int


def record(count, time):
    return struct.pack("!qd", count, time)


@pytest.mark.parametrize(
    ("samples", "like", "unlike"),
    [
        ([b"1073741824"] * 2, b"1073741824", b"1073741825"),
        ([b"9.9000"] * 2, b"9.9000", b"9.9500"),
        ([b"1798559166", b"1798559168"], b"1798559167", b"0"),
        ([b"9.5"] * 2, b"9.50", b"9.6"),
        ([2.9, 3.1], 3, 30),
        (["12e999"] * 2, "12e999", "13e999"),
        (["done"] * 2, "done", "123"),
        ([(1, 2)] * 2, (1, 2), (1, 2, 3)),
        ([{"a": 1}] * 2, {"a": 1}, {"b": 1}),
        ([pickle.dumps((x, True)) for x in "ab"], pickle.dumps(("ccc", True)), pickle.dumps(("a", False))),
        ([3.001, 3.004], 3.02, 4.002),
        (["<p>Welcome<i x>", "<p>Welcome<i y>"], "<p>Welcome<i z>", "<p>Invalid<i z>"),
        (["f3a", "b7c"], "123", None),
        ([b'{"id": "x", "n": 2}', b'{"id": "y", "n": 2}'], b'{"n": 2, "id": "z"}', b'{"id": "z", "n": 1}'),
        ([pickle.dumps((x, 2)) for x in ("a", "bb")], pickle.dumps(("ccc", 2)), pickle.dumps(("a", 1))),
        ([{"a", "x"}, {"a", "y"}], {"z", "a"}, {"a"}),
        ([Order("x", 450), Order("y", 450)], Order("z", 450), Order("x", 350)),
        ([record(2, 1.1), record(2, 1.3)], record(2, 1.2), record(1, 1.2)),
        ([record(2, 1.1), record(2, 1.3)], record(2, 1.2), record(2, 1.2) + b"\x01"),
        (
            [b"\xa5count\x02\xa3" + x for x in (b"a1f", b"b1e")],
            b"\xa5count\x02\xa3c2d",
            b"\xa5count\x01\xa3a1f",
        ),
        ([zlib.compress(b"x 2"), zlib.compress(b"yy 2")], zlib.compress(b"z 2"), zlib.compress(b"x 1")),
        (
            [gzip.compress(b"2", mtime=x) for x in (1, 2)],
            gzip.compress(b"2", mtime=0),
            gzip.compress(b"1", mtime=0),
        ),
    ],
)
def test_matches_samples_ignores_only_the_parts_of_a_value_that_vary_between_the_samples(
    samples, like, unlike
):
    assert [matches_samples(freeze_value(each), freeze_value(samples)) for each in (like, unlike)] == [
        True,
        False,
    ]


def test_a_large_value_is_stored_as_a_digest_that_still_detects_a_difference():
    one, other = (freeze_value(bytes(200_000) + end) for end in (b"a", b"b"))
    assert (type(one), matches_samples(one, [other])) == (Digest, False)


def test_any_value_is_accepted_if_the_normal_runs_returned_different_types():
    assert matches_samples(5, [None, "text"])


@pytest.mark.parametrize(
    ("samples", "expected"),
    [
        ([b"f3a", b"b7c"], True),
        ([b"\x01\xf3\x9a\x11", b"\x01\xb7\xc2\x12"], True),
        ([b"\xff\x01", b"\xff\x01\x02"], True),
        ([b'{"iv": "a", "data": "b"}', b'{"iv": "c", "data": "d"}'], True),
        ([b'{"id": "a", "n": 1}', b'{"id": "c", "n": 1}'], False),
        ([record(2, 1.1), record(2, 1.3)], False),
        ([b"3.001", b"3.004"], False),
        ([b"same", b"same"], False),
    ],
)
def test_varies_entirely_is_true_only_if_no_part_of_a_value_is_stable_between_runs(samples, expected):
    assert varies_entirely(samples) is expected


def test_responses_with_random_bodies_are_still_compared_by_their_status_code():
    samples = [Response(200, b"x"), Response(200, b"y")]
    assert matches_samples(Response(200, b"z"), samples)
    assert not matches_samples(Response(409, b"z"), samples)


@pytest.mark.parametrize(
    ("samples", "like", "unlike"),
    [
        (["SET a x", "SET a y"], "SET a longer", "SET a x EX 9"),
        (["RPUSH a 1 1 2"], "RPUSH a 2 1 1", "RPUSH a 1 2 2"),
        (["HSET a n 1"], "HSET a n 1", "HSET a n 2"),
        (["RPUSH a" + " x" * 201], "RPUSH a" + " y" * 201, "RPUSH a" + " x" * 202),
    ],
    ids=["string", "list", "hash", "large"],
)
def test_key_comparison_detects_changed_values_sizes_and_ttls_but_ignores_random_parts(samples, like, unlike):
    def state_after(request):
        return run_of(request).whole.after[b"a"]

    states = list(map(state_after, samples))
    assert state_matches_samples(state_after(like), states)
    assert not state_matches_samples(state_after(unlike), states)
