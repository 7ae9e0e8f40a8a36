"""Which updates of a record count as written back, and when that is an error."""

import itertools
import json
from functools import partial

import pytest

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.write_backs import find_rewrite
from tests.unit.finders.judge import examples
from tests.unit.finders.judge.pairs import overlap_of, sends

ERROR = "error record_written_back"
WARNING = "warning record_written_back"
ROOM = 'SET room {"volume":3,"muted":false}'
HASH = "HSET room volume 3 muted 0"


def compact(record):
    return json.dumps(record, separators=(",", ":"))


def update(redis, name="volume", value=lambda: 7, write="SET room {}", read="GET room"):
    record = json.loads(redis(read))
    record[name] = value()
    redis(write.format(compact(record)))


def verdict(function, data=ROOM, *, pause=1, caches=(), **facts):
    """Overlap a function with itself, make the probes that the search would make, and apply the rules."""
    overlap = overlap_of(function, data=data, pause=pause)._replace(**facts)
    rewrite = find_rewrite(overlap, Caches(caches))
    for edit in rewrite.probe_edits() if rewrite else ():
        request = b" ".join(word.replace(b" ", b"") for word in edit).decode()
        probe = overlap_of(function, data=f"{data}; {request}").serial[0][0].calls[0]
        if rewrite.copied_field(probe):
            overlap = overlap._replace(probe=probe)
    return examples.verdict(examples.faulted("concurrent_call", "GET n", overlaps=[overlap], caches=caches))


def test_it_is_an_error_only_if_an_argument_names_the_changed_field_and_no_object_is_shared():
    assert verdict(update, string_arguments=frozenset({"volume"})) == ERROR
    assert verdict(update, string_arguments=frozenset({"muted"})) == WARNING
    assert verdict(update, string_arguments=frozenset({"volume"}), shares_state=True) == WARNING


def test_the_name_of_a_record_inside_a_hash_is_not_the_name_of_a_field():
    function = partial(update, read="HGET rooms hall", write="HSET rooms hall {}")
    data = 'HSET rooms hall {"volume":3,"muted":false}'
    assert verdict(function, data, string_arguments=frozenset({"hall"})) == WARNING


@pytest.mark.parametrize("other", ["1", "1.5", '"a"', '"a1"', '{"deep":[true]}'])
def test_a_copied_value_of_any_type_is_found(other):
    assert verdict(update, f'SET room {{"volume":3,"other":{other}}}') == WARNING


def test_removing_a_field_writes_the_others_back():
    def remove(redis):
        record = json.loads(redis("GET room"))
        record.pop("volume", None)
        redis(f"SET room {compact(record)}")

    assert verdict(remove) == WARNING


def test_a_hash_is_written_back_only_if_its_other_fields_are_sent_again():
    def save(redis):
        muted = redis("HMGET room volume muted")[1].decode()
        redis(f"HSET room volume 7 muted {muted}")

    assert verdict(save, HASH) == WARNING
    assert verdict(sends("HGETALL room", "HSET room volume 7"), HASH) is None


def test_a_blind_replacement_is_not_reported_even_if_it_repeats_an_old_value():
    assert verdict(sends("GET room", 'SET room {"volume":7,"muted":false}')) is None
    assert verdict(sends("HGETALL room", "HSET room volume 7 muted 0"), HASH) is None


def test_a_record_of_which_only_the_id_and_the_time_of_creation_are_kept_is_not_reported():
    assert verdict(update, 'SET room {"volume":3,"id":5,"created":1700000000}') is None


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("beat", lambda: 1_800_000_000),
        ("beat", lambda: 1_800_000_000_000),
        ("beat", lambda: "2027-01-02T10:00:00"),
        ("beat", partial(next, itertools.count(80.5, 0.01))),
        ("last_seen", lambda: 100),
    ],
)
def test_a_record_in_which_only_a_time_changes_is_not_reported(name, value):
    assert verdict(partial(update, name=name, value=value)) is None


def test_a_time_does_not_hide_the_change_of_another_field():
    def update_with_time(redis):
        record = json.loads(redis("GET room")) | {"updated_at": 1_800_000_000, "volume": 7}
        redis(f"SET room {compact(record)}")

    assert verdict(update_with_time) == WARNING


def test_a_cache_is_not_reported():
    assert verdict(update, caches=["room"]) is None


def test_a_call_that_refuses_one_edited_field_is_probed_with_another():
    def update_as_owner(redis):
        record = json.loads(redis("GET room"))
        if record["owner"] == 1:
            redis(f"SET room {compact(record | {'volume': 7})}")

    assert verdict(update_as_owner, 'SET room {"owner":1,"volume":3}') is None
    assert verdict(update_as_owner, 'SET room {"owner":1,"volume":3,"muted":false}') == WARNING


def test_an_update_under_watch_is_not_reported():
    def watched(redis):
        redis("WATCH room")
        record = json.loads(redis("GET room")) | {"volume": 7}
        sends("MULTI", f"SET room {compact(record)}", "EXEC")(redis)

    assert verdict(watched, pause=2) is None


def test_an_update_under_a_lock_is_not_reported():
    def locked(redis):
        if redis("SET lock 1 NX"):
            update(redis)
            redis("DEL lock")

    assert verdict(locked, pause=2) is None


def test_an_update_that_a_script_stores_is_not_reported():
    assert verdict(partial(update, write="EVAL redis.call('set',KEYS[1],ARGV[1]) 1 room {}")) is None
