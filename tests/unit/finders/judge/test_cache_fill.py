"""Two calls that fill a cache, and the races that only look like that."""

import itertools

import pytest

from pyredis_cluster.finders.values import Response
from tests.unit.finders.judge.pairs import sends, verdict

ERROR = "error stale_write"
WARNING = "warning stale_write"


def cached(key="page", *, ttl="EX 60", on_miss=(), on_hit=(), is_random=False):
    """A function that returns a cached value, and sends further requests after a miss or a hit."""
    versions = itertools.count() if is_random else itertools.repeat(1)

    def get(redis):
        if value := redis(f"GET {key}"):
            sends(*on_hit)(redis)
            return value.decode()
        value = f"html{next(versions)}"
        sends(f"SET {key} {value} {ttl}", *on_miss)(redis)
        return value

    return get


def once(*work, first=None, again=None, value="1"):
    """A function that does its work only once a minute, and returns `first` or `again`."""

    def guarded(redis):
        if redis("GET done") is not None:
            return again
        sends(f"SET done {value} EX 60", *work)(redis)
        return first

    return guarded


@pytest.mark.parametrize("request_", ["INCR misses", "HINCRBY stats misses 1"])
def test_filling_a_cache_twice_is_not_a_race_even_if_both_calls_increment_a_miss_counter(request_):
    assert verdict(cached(on_miss=[request_])) is None


def test_filling_a_cache_twice_is_an_error_if_both_calls_also_charge_money_or_queue_a_mail():
    assert verdict(cached(on_miss=["INCR misses", "INCRBY charged 10"])) == ERROR
    assert verdict(cached(on_miss=["RPUSH mails 1"])) == ERROR


def test_filling_a_key_with_two_different_values_is_accepted_only_if_the_key_name_says_cache():
    assert verdict(cached(is_random=True)) == WARNING
    assert verdict(cached("cache:page", is_random=True)) is None
    assert verdict(cached(is_random=True, ttl="")) == ERROR


def test_a_race_on_a_key_that_acts_as_a_lock_is_an_error_and_not_mistaken_for_a_cache_fill():
    assert verdict(once(first=True, again=False)) == ERROR
    assert verdict(once(first="done", again="skipped")) == ERROR
    assert verdict(once(first=Response(201, b"ann"), again=Response(409, b"ann"), value="ann")) == ERROR
    assert verdict(once(first=True, again="ann", value="ann")) == ERROR


@pytest.mark.parametrize(("result", "value"), [(None, "1"), (True, "1"), (0, "0")])
def test_a_race_on_an_idempotency_key_is_an_error_and_not_mistaken_for_a_cache_fill(result, value):
    assert verdict(once("INCR orders", first=result, again=result, value=value)) == ERROR


def test_warming_a_cache_twice_is_not_a_race_if_only_hit_and_miss_counters_differ():
    def warm(redis):
        if redis("GET page"):
            redis("INCR hits")
        else:
            sends("SET page html EX 60", "INCR misses")(redis)

    assert verdict(warm) is None


def test_filling_a_cache_twice_is_not_a_race_even_if_both_calls_write_randomly_named_keys():
    ids = itertools.count()

    def warm(redis):
        if not redis("GET index"):
            sends("SET index 1 EX 60", f"SET part:{next(ids)} html EX 60")(redis)

    assert verdict(warm) is None


def count(redis, *further):
    number = int(redis("GET n") or 0)
    sends(f"SET n {number + 1} EX 60", *further)(redis)


def test_a_lost_update_is_accepted_only_if_all_affected_keys_are_declared_as_caches():
    assert verdict(count) == ERROR
    assert verdict(count, caches=["n"]) is None
    assert verdict(once("INCR orders"), caches=["done"]) == ERROR


@pytest.mark.parametrize(
    ("read", "data", "is_miss"),
    [
        ("HGETALL page", "", True),
        ("HMGET page old body", "HSET page old 1", True),
        ("HGETALL page", "HSET page old 1", False),
    ],
)
def test_a_double_write_is_accepted_as_a_cache_fill_only_if_the_read_was_a_miss(read, data, is_miss):
    def get(redis):
        if b"html" not in redis(read):
            sends("HSET page body html", "EXPIRE page 60", "INCR misses")(redis)
        return "html"

    assert verdict(get, data=data) == (None if is_miss else ERROR)


@pytest.mark.parametrize(("ttl", "expected"), [("EX 60", None), ("", ERROR)])
def test_a_race_that_deletes_a_refilled_key_is_accepted_only_for_a_cache_with_a_ttl(ttl, expected):
    def evict(redis):
        if redis("GET page") == b"old":
            redis("DEL page")

    def refresh(redis):
        evict(redis)
        cached(ttl=ttl)(redis)

    assert verdict(evict, refresh, data="SET page old") == expected
    assert verdict(evict, sends(f"SET page new {ttl}"), data="SET page old") == ERROR


@pytest.mark.parametrize(
    ("write", "data", "expected"),
    [
        ("SET cache:other 1", "", None),
        ("SET other 1 EX 60", "", WARNING),
        ("SET other 1", "", ERROR),
        ("SET cache:other 1", "SET cache:other old", ERROR),
    ],
)
def test_a_double_cache_fill_is_reported_if_the_calls_also_write_a_non_cache_or_existing_key(
    write, data, expected
):
    get_page = cached("cache:page", on_miss=[write], is_random=True)

    def get_both(redis):
        redis(f"GET {write.split()[1]}")
        return get_page(redis)

    assert verdict(get_both, pause=2, data=data) == expected


def test_a_duplicate_order_is_an_error_even_if_the_call_returns_a_value_from_another_key():
    def order(redis):
        once("INCR orders")(redis)
        return redis("GET greeting")

    assert verdict(order, data="SET greeting thanks") == ERROR
