"""Two cleanups that only miscount get a warning. Handing something out twice remains an error."""

import pytest

from pyredis_cluster.finders.values import Response
from tests.unit.finders.judge.pairs import verdict

ERROR = "error stale_write"
WARNING = "warning stale_write"
REPORTS = "SADD reports 1 2; HSET report:1 state old; HSET report:2 state old"


def sweep(redis):
    count = 0
    for number in map(int, redis("SMEMBERS reports")):
        if redis(f"HGET report:{number} state") == b"old":
            redis(f"DEL report:{number}")
            redis(f"SREM reports {number}")
            count += 1
    return count


@pytest.mark.parametrize(
    "wrap",
    [
        lambda count: count,
        lambda count: {"deleted": count, "checked": count + 3, "ok": True},
        lambda count: f"Deleted {count} reports",
        lambda count: Response(200, b'{"deleted": %d}' % count),
    ],
)
def test_a_wrong_count_is_only_a_warning_wherever_the_cleanup_is_paused(wrap):
    verdicts = {verdict(lambda redis: wrap(sweep(redis)), pause=pause, data=REPORTS) for pause in range(1, 7)}
    assert verdicts == {None, WARNING}


@pytest.mark.parametrize(
    ("data", "read", "removal", "convert", "expected"),
    [
        ("SET a 1", "GET a", "DEL a", lambda reply: int(reply or 0), ERROR),
        ("SADD a x", "SISMEMBER a x", "SREM a x", int, ERROR),
        ("HSET a credits 2 b c", "HGETALL a", "DEL a", lambda reply: int(reply[1]) if reply else 0, ERROR),
        ("ZADD a 5 1", "ZRANGE a 0 0", "ZREM a 1", lambda reply: int(reply[0]) if reply else 0, ERROR),
        ("RPUSH a 5 6", "LRANGE a 0 -1", "DEL a", lambda reply: sum(map(int, reply)), ERROR),
        ("SADD a x y", "SCARD a", "DEL a", bool, ERROR),
        ("SADD a x y", "SCARD a", "DEL a", int, WARNING),
        ("ZADD a 5 1 6 2", "ZRANGE a 0 -1", "ZREM a 1 2", len, WARNING),
        ("HSET a b c", "HGETALL a", "HDEL a b", lambda reply: len(reply) // 2, WARNING),
    ],
)
def test_a_result_that_is_no_count_remains_an_error(data, read, removal, convert, expected):
    def take(redis):
        reply = redis(read)
        redis(removal)
        return convert(reply)

    assert verdict(take, data=data) == expected


def test_a_call_that_also_stores_data_is_no_cleanup():
    def archive(redis):
        count = sweep(redis)
        redis("SET archived 1")
        return count

    assert verdict(archive, pause=2, data=REPORTS) == ERROR
