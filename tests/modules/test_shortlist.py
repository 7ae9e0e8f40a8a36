"""Searches for vectors give the same replies with numpy and without it."""

import json
import math
import struct
from random import Random

import pytest

from pyredis_cluster.modules import shortlist
from pyredis_cluster.modules.shortlist import Shortlist
from tests.support.inprocess import Harness

pytest.importorskip("numpy")

DIMENSIONS = 6
ODD = (0.0, 1e-44, 1e-25, 1e19, 3e38, -3e38)


def vector(random, odd=ODD):
    """Mostly an ordinary vector, but also one that ties with others, nearly does, or overflows."""
    kind = random.random()
    if kind < 0.1:
        return [random.choice(odd) for _ in range(DIMENSIONS)]
    if kind < 0.5:
        return [random.choice((1, 1, 1, 1 + 1e-7, 2)) for _ in range(DIMENSIONS)]
    return [random.uniform(-3, 3) for _ in range(DIMENSIONS)]


@pytest.fixture
def both(monkeypatch):
    """Runs a request in both ways, and checks that the replies are equal."""

    def run(harness, *request):
        replies = []
        for least in (0, math.inf):
            monkeypatch.setattr(shortlist, "LEAST_NUMBERS", least)
            replies.append(harness.run(*request))
        assert replies[0] == replies[1], request
        return replies[0]

    return run


@pytest.mark.parametrize("metric", ["L2", "IP", "COSINE"])
@pytest.mark.parametrize(("kind", "code"), [("FLOAT32", "f"), ("FLOAT64", "d")])
def test_search(both, metric, kind, code):
    random, harness = Random(metric + kind), Harness(redis_version="8.6")
    field = f"$.v[*] AS v VECTOR FLAT 6 TYPE {kind} DIM {DIMENSIONS} DISTANCE_METRIC {metric}"
    harness.run(f"FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC {field}")
    queries = ("*=>[KNN 3 @v $v]", "@n:[0 1]=>[KNN 2 @v $v]", "@v:[VECTOR_RANGE 0.5 $v]", "*=>[KNN 0 @v $v]")
    found = 0
    for step in range(160):
        key = f"d{random.randrange(40)}"
        vectors = [vector(random) for _ in range(2 if step > 100 and step % 5 == 0 else 1)]
        if step % 6 == 0:
            harness.run("DEL", key)
        else:
            harness.run("JSON.SET", key, "$", json.dumps({"n": step % 4, "v": vectors}))
        blob = struct.pack(f"<{DIMENSIONS}{code}", *vector(random))
        options = ("LIMIT", "0", "40", "PARAMS", "2", "v", blob, "DIALECT", "2")
        found += both(harness, "FT.SEARCH", "i", random.choice(queries), *options)[0]
    assert found > 100


@pytest.mark.parametrize("quantization", ["NOQUANT", "Q8", "BIN"])
def test_vector_sets(both, quantization):
    random, harness = Random(quantization), Harness(redis_version="8.6")

    def blob():
        return struct.pack(f"<{DIMENSIONS}f", *vector(random, (*ODD, math.inf, math.nan)))

    for step in range(1, 200):
        name, attributes = f"e{random.randrange(40)}", json.dumps({"n": step % 2})
        harness.run("VADD", "k", "FP32", blob(), name, quantization, "SETATTR", attributes)
        if step % 6 == 0:
            harness.run("VREM", "k", f"e{random.randrange(40)}")
        assert both(harness, "VSIM", "k", "FP32", blob(), "WITHSCORES", "COUNT", "3")
        both(harness, "VSIM", "k", "FP32", blob(), "WITHSCORES", "COUNT", "1", "FILTER", ".n == 1")


def test_few_vectors_are_left_and_a_write_converts_only_its_own():
    random = Random(1)
    vectors = {key: [[random.random() for _ in range(100)]] for key in range(500)}
    asked, few = [], Shortlist("L2")

    def narrowed(key):
        def vectors_of(each):
            return asked.append(each) or vectors[each]

        return list(few.narrow(vectors, vectors_of, vectors[key][0], vectors, count=1))

    assert narrowed(7) == [7]
    asked.clear()
    vectors[500] = [[0.5] * 100]
    few.added(500)
    assert narrowed(500) == asked == [500]


def test_without_numpy_all_vectors_are_left(monkeypatch):
    monkeypatch.setattr(shortlist, "installed_numpy", lambda: None)
    vectors = {key: [[key] * 100] for key in range(500)}
    assert Shortlist("L2").narrow(vectors, vectors.get, [1] * 100, vectors, count=1) is vectors
