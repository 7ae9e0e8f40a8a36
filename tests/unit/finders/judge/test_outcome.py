"""How the outcome of overlapping calls is compared with their serial orders."""

import itertools

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.outcome import Outcome, is_miss
from tests.unit.finders.judge import examples
from tests.unit.finders.judge.pairs import overlap_of, sends


def read_outcome(*functions, **options):
    overlap = overlap_of(*functions, **options)
    return Outcome(overlap, overlap.runs[0], Caches())


def test_outcome_is_serial_if_it_matches_one_serial_order():
    ids = itertools.count()

    def create(redis):
        redis("GET unrelated")
        return redis("SETNX a 1") and redis(f"SET log:{next(ids)} 1")

    outcome = read_outcome(create, sends("SETNX a 2"))
    assert outcome.has_serial_results()
    assert outcome.has_serial_data()
    assert outcome.has_serial_key_count()


def test_keys_that_fit_different_orders_are_damaged():
    outcome = read_outcome(sends("SET a 1", "MSET b 1 same 0"), sends("MSET a 2 b 2"))
    assert sorted(outcome.damaged) == [b"a", b"b"]


def test_key_that_matches_no_serial_order_takes_precedence_as_damage():
    outcome = read_outcome(sends("APPEND a x", "APPEND a x", "SET b 1"), sends("APPEND a y", "SET b 2"))
    assert outcome.damaged == [b"a"]


def test_write_that_replies_nil_is_not_a_cache_miss():
    assert list(map(is_miss, examples.run_of("GET a; SET a 1 XX").requests)) == [True, False]
