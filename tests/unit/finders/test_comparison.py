"""Only repeated runs decide which parts of a value may vary."""

import pickle
from dataclasses import dataclass

import pytest

from pyredis_cluster.finders.judge.comparison import is_like
from pyredis_cluster.finders.values import Digest, value_of


@dataclass(slots=True)
class Order:
    id: str
    total: int


@pytest.mark.parametrize(
    ("samples", "like", "unlike"),
    [
        ([b"1073741824"] * 2, b"1073741824", b"1073741825"),
        ([b"9.9000"] * 2, b"9.9000", b"9.9500"),
        ([b"1798559166", b"1798559168"], b"1798559167", b"0"),
        ([3.001, 3.004], 3.02, 4.002),
        (["<p>Welcome<i x>", "<p>Welcome<i y>"], "<p>Welcome<i z>", "<p>Invalid<i z>"),
        (["f3a", "b7c"], "123", None),
        ([b'{"id": "x", "n": 2}', b'{"id": "y", "n": 2}'], b'{"n": 2, "id": "z"}', b'{"id": "z", "n": 1}'),
        ([pickle.dumps((x, 2)) for x in ("a", "bb")], pickle.dumps(("ccc", 2)), pickle.dumps(("a", 1))),
        ([{"a", "x"}, {"a", "y"}], {"z", "a"}, {"a"}),
        ([Order("x", 450), Order("y", 450)], Order("z", 450), Order("x", 350)),
    ],
)
def test_what_varies_is_ignored_and_nothing_else(samples, like, unlike):
    assert [is_like(value_of(each), value_of(samples)) for each in (like, unlike)] == [True, False]


def test_a_large_value_is_not_kept_but_still_compared():
    one, other = (value_of(bytes(200_000) + end) for end in (b"a", b"b"))
    assert (type(one), is_like(one, [other])) == (Digest, False)
