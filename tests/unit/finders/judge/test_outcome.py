"""How the outcome of overlapping calls is compared with their serial orders."""

import itertools

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.outcome import Outcome, is_miss
from tests.unit.finders.judge import examples
from tests.unit.finders.judge.pairs import overlap_of, sends


def read_outcome(*functions, **options):
    overlap = overlap_of(*functions, **options)
    return Outcome(overlap, overlap.runs[0], Caches())


def test_concurrent_calls_are_accepted_if_their_outcome_matches_running_them_one_by_one():
    ids = itertools.count()

    def create(redis):
        redis("GET unrelated")
        return redis("SETNX a 1") and redis(f"SET log:{next(ids)} 1")

    outcome = read_outcome(create, sends("SETNX a 2"))
    assert outcome.has_serial_results()
    assert outcome.has_serial_data()
    assert outcome.has_serial_key_count()


def test_two_keys_are_marked_damaged_if_each_matches_a_different_order_of_the_two_calls():
    outcome = read_outcome(sends("SET a 1", "MSET b 1 same 0"), sends("MSET a 2 b 2"))
    assert sorted(outcome.damaged) == [b"a", b"b"]


def test_only_a_key_whose_value_matches_neither_order_of_the_two_calls_is_marked_damaged():
    outcome = read_outcome(sends("APPEND a x", "APPEND a x", "SET b 1"), sends("APPEND a y", "SET b 2"))
    assert outcome.damaged == [b"a"]


def test_a_nil_reply_is_a_cache_miss_for_a_read_but_not_for_a_write():
    assert list(map(is_miss, examples.run_of("GET a; SET a 1 XX").requests)) == [True, False]
