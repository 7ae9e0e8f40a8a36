"""How the outcome of overlapping calls is compared with their serial orders."""

import itertools

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.outcome import Outcome, is_miss
from tests.unit.finders.judge import examples
from tests.unit.finders.judge.pairs import overlap_of, sends


def outcome_of(*functions, **options):
    overlap = overlap_of(*functions, **options)
    return Outcome(overlap, overlap.runs[0], Caches())


def test_it_needs_to_fit_only_one_order():
    ids = itertools.count()

    def create(redis):
        redis("GET unrelated")
        return redis("SETNX a 1") and redis(f"SET log:{next(ids)} 1")

    outcome = outcome_of(create, sends("SETNX a 2"))
    assert outcome.has_serial_results()
    assert outcome.has_serial_data()
    assert outcome.has_serial_key_count()


def test_keys_that_fit_different_orders_are_damaged():
    outcome = outcome_of(sends("SET a 1", "MSET b 1 same 0"), sends("MSET a 2 b 2"))
    assert sorted(outcome.damaged) == [b"a", b"b"]


def test_a_key_that_fits_no_order_takes_precedence():
    outcome = outcome_of(sends("APPEND a x", "APPEND a x", "SET b 1"), sends("APPEND a y", "SET b 2"))
    assert outcome.damaged == [b"a"]


def test_a_write_that_replies_with_nil_is_no_miss():
    assert list(map(is_miss, examples.run_of("GET a; SET a 1 XX").requests)) == [True, False]
