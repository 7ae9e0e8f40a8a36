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
        lambda count: {"deleted": count, "ok": True},
        lambda count: f"Deleted {count} reports",
        lambda count: Response(200, b'{"deleted": %d}' % count),
    ],
)
def test_a_wrong_count_is_only_a_warning_wherever_the_cleanup_is_paused(wrap):
    verdicts = {verdict(lambda redis: wrap(sweep(redis)), pause=pause, data=REPORTS) for pause in range(1, 7)}
    assert verdicts == {None, WARNING}


@pytest.mark.parametrize(
    ("amount", "convert"),
    [(5, bool), (1, int), (5, lambda amount: amount * 100), (5, lambda amount: 1 if amount else None)],
)
def test_a_code_that_is_redeemed_twice_is_an_error(amount, convert):
    def redeem(redis):
        stored = int(redis("GET code") or 0)
        redis("DEL code")
        return convert(stored)

    assert verdict(redeem, data=f"SET code {amount}") == ERROR


def test_a_call_that_also_stores_data_is_no_cleanup():
    def archive(redis):
        count = sweep(redis)
        redis("SET archived 1")
        return count

    assert verdict(archive, pause=2, data=REPORTS) == ERROR
