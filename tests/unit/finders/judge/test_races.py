"""The three patterns of a race, and the reasons for which one is only a warning."""

import itertools
import uuid
from functools import partial

import pytest

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.judge.races import _has_impossible_result, find_race, may_hide_race
from pyredis_cluster.finders.record.runs import Call, Run
from pyredis_cluster.finders.values import Response
from tests.unit.finders.judge import examples
from tests.unit.finders.judge.pairs import RefusedError, overlap_of, race_of, sends, verdict

ERROR = "error stale_write"
WARNING = "warning stale_write"


def count(redis):
    number = int(redis("GET n") or 0)
    redis(f"SET n {number + 1}")


def remove(redis, found=None, missing=False):
    if not redis("EXISTS a"):
        return missing
    redis("DEL a")
    return found


class TestStaleWrite:
    def test_two_overlapping_get_and_set_increments_of_one_counter_are_reported_as_a_stale_write(self):
        assert verdict(count) == ERROR
        assert verdict(count, sends("SET other 1")) is None
        assert verdict(sends("GET n", "INCR n")) is None

    def test_no_race_is_reported_if_running_the_calls_one_by_one_gives_the_same_outcome(self):
        assert verdict(sends("GET n", "SET n 1"), sends("SET n 2")) is None

    def test_a_read_with_a_random_reply_such_as_srandmember_is_not_treated_as_stale(self):
        def draw(redis):
            redis("SRANDMEMBER numbers -20")
            count(redis)

        overlap = overlap_of(draw, pause=2, data="SADD numbers 1 2 3 4 5 6 7 8 9")
        assert PausedCall(overlap, overlap.runs[0], Caches()).stale_keys == {b"n"}

    def test_a_read_is_not_stale_if_the_other_call_writes_only_after_the_first_resumes(self):
        overlap = overlap_of(count)
        first_get, other_get, first_set, other_set = examples.run_of(
            "GET n; GET n; SET n 1; SET n 1"
        ).requests
        run = Run(calls=(Call((first_get, first_set)), Call((other_get, other_set))))
        assert PausedCall(overlap, run, Caches()).stale_reads == []

    def test_overwriting_the_other_calls_value_after_a_stale_check_is_an_error(self):
        def set_default(redis, value):
            if not redis("EXISTS owner"):
                redis(f"SET owner {value}")
            redis(f"SETNX first {value}")

        assert verdict(partial(set_default, value="ann"), partial(set_default, value="bob")) == ERROR

    def test_no_race_is_reported_if_one_repetition_of_the_overlapping_calls_shows_none(self):
        overlap = overlap_of(count)
        overlap.runs[-1] = overlap_of(sends("GET n", "INCR n")).runs[0]
        assert find_race(overlap, Caches()) is None

    def test_no_race_is_reported_if_the_first_call_ends_before_it_can_be_paused(self):
        overlap = overlap_of(count)._replace(runs=overlap_of(sends("GET n")).runs)
        assert find_race(overlap, Caches()) is None

    def test_two_calls_that_both_read_and_delete_a_one_time_secret_are_a_race(self):
        assert verdict(partial(remove, found="secret"), data="SET a 1") == ERROR

    def test_no_race_is_reported_if_the_call_checks_the_reply_to_its_write(self):
        def take(redis):
            if not redis("EXISTS a"):
                return "missing"
            return "taken" if redis("DEL a") else "too late"

        assert verdict(take, data="SET a 1") is None

    @pytest.mark.parametrize(
        ("step", "expected"), [("BLPOP news 1", None), ("GET n", None), ("GET b", ERROR)]
    )
    def test_no_race_is_reported_if_the_call_blocks_or_rereads_the_key_before_writing(self, step, expected):
        def work(redis):
            number = int(redis("GET n") or 0)
            redis(step)
            redis(f"SET n {number + 1}")

        assert verdict(work, data="RPUSH news 1 2") == expected

    @pytest.mark.parametrize(
        ("ending", "is_race"),
        [
            (["SETNX id 1", "GET id"], False),
            (["SETNX id 1"], True),
            (["SET id 1", "GET id"], True),
            (["GET id"], True),
            (["PERSIST id", "GET id"], True),
        ],
    )
    def test_no_race_is_reported_if_the_call_rereads_the_key_after_a_failed_setnx(self, ending, is_race):
        def register(redis):
            if redis("GET id") is None:
                sends("INCR ids", *ending)(redis)

        def other(redis):
            if redis("SETNX id 1") and redis("GET ids") is None:
                redis("INCR ids")

        assert bool(verdict(register, other)) == is_race

    def test_two_calls_that_both_pass_a_check_and_create_a_randomly_named_key_are_a_race(self):
        ids = itertools.count()

        def order(redis):
            if not redis("EXISTS done"):
                redis(f"MSET done 1 order:{next(ids)} 1")

        assert verdict(order) == ERROR

    def test_a_race_finding_names_the_write_to_the_damaged_key_or_else_to_the_key_that_was_read(self):
        def visit(redis):
            redis("GET seen")
            number = int(redis("GET n") or 0)
            sends("SET log 1", "SET seen 1", f"SET n {number + 1}")(redis)

        def pay(redis):
            if not redis("GET paid"):
                sends("DECR balance", "SET paid 1")(redis)

        assert race_of(visit, pause=2).second.keys == [b"n"]
        assert race_of(pay).second.keys == [b"paid"]

    def test_a_race_finding_names_the_write_and_not_a_read_that_precedes_it(self):
        def add_once(redis):
            if not redis("EXISTS n"):
                sends("GET n", "INCR n")(redis)

        assert race_of(add_once).second.command == "incr"

    def test_race_errors_are_grouped_by_source_line_but_race_warnings_are_not(self):
        assert race_of(count).identity != race_of(partial(remove, found=1), data="SET a 1").identity
        assert race_of(remove, data="SET a 1").identity is None


class TestCallThatLosesTheRace:
    def test_two_calls_that_both_delete_the_same_key_get_only_a_warning(self):
        assert verdict(remove, data="SET a 1") == WARNING

    @pytest.mark.parametrize(
        ("found", "missing", "expected"), [(204, 404, WARNING), (200, 404, ERROR), (204, 409, ERROR)]
    )
    def test_a_double_delete_over_http_is_only_a_warning_if_the_statuses_are_204_and_404(
        self, found, missing, expected
    ):
        view = partial(remove, found=Response(found, b""), missing=Response(missing, b""))
        assert verdict(view, data="SET a 1") == expected

    @pytest.mark.parametrize(
        ("value", "output", "expected"),
        [
            ("got", b"forgotten", WARNING),
            ("swordfish", b"It was 'swordfish'.", ERROR),
            ("1234", b"1234\n", ERROR),
            ('{"pin":"x7"}', b"Your code: x7", ERROR),
            ('{"pin":"x7"}', b"The pin is deleted", WARNING),
        ],
    )
    def test_a_double_delete_is_an_error_only_if_the_output_contains_the_deleted_value(
        self, value, output, expected
    ):
        def forget(redis):
            if not redis("GET a"):
                return Response(1, b"", is_error=True)
            redis("DEL a")
            return Response(0, output)

        assert verdict(forget, data=f"SET a {value}") == expected

    def test_a_cleanup_that_runs_twice_in_a_race_is_only_a_warning(self):
        def finish(redis):
            redis("INCR done")
            if redis("EXISTS open"):
                redis("DEL open done")

        assert verdict(finish, pause=2, data="SET open 1") == WARNING

    def test_two_concurrent_toggles_that_both_remove_a_member_are_an_error(self):
        def toggle(redis):
            redis("SREM likes ann" if redis("SISMEMBER likes ann") else "SADD likes ann")

        assert verdict(toggle, data="SADD likes ann") == ERROR

    def test_two_calls_that_both_reserve_the_same_seat_are_an_error(self):
        def reserve(redis):
            if redis("GET seat"):
                raise RefusedError
            redis("SET seat taken")

        assert verdict(reserve) == ERROR

    @pytest.mark.parametrize(
        ("write", "exception", "expected"),
        [
            ("SET log 1", RefusedError, WARNING),
            ("INCR log", RefusedError, ERROR),
            ("SET log 1", TypeError, ERROR),
        ],
    )
    def test_a_race_is_only_a_warning_if_the_losing_call_raises_on_purpose_and_damages_no_data(
        self, write, exception, expected
    ):
        def claim(redis):
            if redis("EXISTS a"):
                redis(write)
                if not redis("DEL a"):
                    raise exception

        assert verdict(claim, data="SET a 1") == expected


class TestUnusedId:
    @staticmethod
    def enqueue(redis, element="job:{}", attempts=1):
        for _ in range(attempts):
            redis("WATCH queue")
            if redis("SCARD queue") >= attempts:
                return None
            number = redis("INCR n")
            sends("MULTI", f"SADD queue {element.format(number)}")(redis)
            if redis("EXEC"):
                return number
        return None

    @pytest.mark.parametrize("attempts", [1, 2])
    def test_an_id_that_is_skipped_because_watch_aborts_its_transaction_is_no_race(self, attempts):
        assert verdict(partial(self.enqueue, attempts=attempts), pause=2) is None

    @pytest.mark.parametrize("element", ["job", "job:2"])
    def test_a_count_outside_the_watched_transaction_is_an_error(self, element):
        assert verdict(partial(self.enqueue, element=element), pause=2) == ERROR

    def test_watching_a_key_with_the_number_in_its_name_is_not_a_failed_write(self):
        def start_once(redis):
            if not redis("EXISTS n"):
                redis(f"WATCH job:{redis('INCR n')}")

        assert verdict(start_once) == ERROR

    @pytest.mark.parametrize(("write", "expected"), [("SETNX", None), ("SET", ERROR)])
    def test_a_second_id_is_harmless_only_if_it_is_not_stored(self, write, expected):
        def register(redis):
            if not redis("GET id"):
                redis(f"{write} id {redis('INCR ids')}")
            return redis("GET id")

        assert verdict(register) == expected


def start(redis):
    if not redis("EXISTS cancelled"):
        redis("INCR started")


def cancel(redis):
    if not redis("EXISTS started"):
        redis("SET cancelled 1")
        redis("INCRBY started 10")


class TestRaceBetweenDifferentFunctions:
    def test_a_race_between_two_different_functions_is_only_a_warning(self):
        assert verdict(start, cancel) == WARNING

    def test_a_race_is_an_error_if_one_function_overwrites_the_write_of_another(self):
        assert verdict(count, sends("INCRBY n 10")) == ERROR
        assert verdict(count, sends("SET n 10")) == ERROR

    def test_a_race_between_two_functions_is_only_a_warning_if_both_writes_survive(self):
        def add_once(redis):
            if not redis("EXISTS n"):
                redis("INCR n")

        assert verdict(add_once, sends("SET n 10")) == WARNING

    def test_a_race_between_two_functions_is_an_error_if_one_of_them_crashes(self):
        def start_and_check(redis):
            start(redis)
            if redis("GET started") == b"11":
                raise TypeError

        assert verdict(start_and_check, cancel) == ERROR

    @pytest.mark.parametrize(
        ("requests", "connection", "expected"),
        [(["WATCH a", "GET a"], 0, ERROR), (["WATCH a", "UNWATCH"], 0, WARNING), (["WATCH a"], 1, WARNING)],
    )
    def test_a_race_between_two_functions_is_an_error_if_the_stale_read_was_made_under_watch(
        self, requests, connection, expected
    ):
        def watch_and_start(redis):
            for request in requests:
                redis(request, connection)
            start(redis)

        assert verdict(watch_and_start, cancel, pause=len(requests) + 1) == expected

    @pytest.mark.parametrize("shared", ["EXISTS other", "INCR other"])
    def test_a_race_between_two_functions_stays_a_warning_if_they_share_a_helper(self, shared):
        def send(redis, request):
            return redis(request)

        def start_with_helper(redis):
            start(partial(send, redis))

        def cancel_with_helper(redis):
            send(redis, shared)
            cancel(redis)

        assert verdict(start_with_helper, cancel_with_helper) == WARNING

    def test_two_calls_that_each_check_the_others_key_and_delete_their_own_get_only_a_warning(self):
        def leave(redis, own, other):
            if redis(f"EXISTS {other}"):
                redis(f"DEL {own}")

        calls = partial(leave, own="a", other="b"), partial(leave, own="b", other="a")
        assert verdict(*calls, data="MSET a 1 b 1") == WARNING


def state(redis):
    if redis("SCARD done"):
        return "done"
    return "todo" if redis("SCARD todo") else "unknown"


def while_finishing(function):
    return verdict(function, sends("SMOVE todo done 1"), data="SADD todo 1")


class TestTornRead:
    def test_crash_after_a_stale_read_is_a_torn_read(self):
        def show(redis):
            return redis("EXISTS a") and int(redis("GET a"))

        assert verdict(show, sends("DEL a"), data="SET a 1") == "error torn_read"

    def test_a_result_that_is_impossible_without_concurrency_is_reported_as_a_torn_read(self):
        assert while_finishing(state) == "error torn_read"

    def test_a_mix_of_old_and_new_data_is_a_warning_in_a_response_and_ignored_in_a_list_or_text(self):
        assert while_finishing(lambda redis: Response(200, state(redis).encode())) == "warning torn_read"
        assert while_finishing(lambda redis: [state(redis)]) is None
        assert while_finishing(lambda redis: f"{redis('SCARD done')} {redis('SCARD todo')}") is None

    def test_a_result_that_contains_a_random_id_is_not_reported_as_a_torn_read(self):
        ids = itertools.count()
        assert (
            while_finishing(lambda redis: f"id{next(ids)} {redis('SCARD done')} {redis('SCARD todo')}")
            is None
        )

    def test_a_number_within_the_range_of_the_normal_runs_is_not_a_torn_read(self):
        noise = itertools.count()

        def age(redis):
            return 100 + (0.5 if state(redis) == "unknown" else next(noise))

        overlap = overlap_of(age, sends("SMOVE todo done 1"), data="SADD todo 1")
        assert not _has_impossible_result(PausedCall(overlap, overlap.runs[0], Caches()))

    def test_a_call_that_detects_inconsistent_reads_and_raises_on_purpose_is_not_a_torn_read(self):
        def checked_state(redis):
            if (answer := state(redis)) == "unknown":
                raise RefusedError
            return answer

        assert while_finishing(checked_state) is None

    def test_a_call_that_polls_and_notices_a_concurrent_change_is_not_reported(self):
        def poll(redis):
            return "changed" if redis("KEYS todo") != redis("KEYS todo") else "same"

        assert while_finishing(poll) is None


def load(redis):
    return redis("GET body") and int(redis("GET status"))


class TestHalfWritten:
    def test_half_written_data_is_reported_only_if_the_call_that_reads_the_data_crashes(self):
        store = sends("SET body hello", "SET status 200")
        assert verdict(store, load) == "error half_written"
        assert verdict(store, lambda redis: redis("MGET body status")) is None

    def test_a_crash_that_also_happens_without_concurrency_is_not_reported_as_a_race(self):
        def copy(redis):
            redis(f"SET copy {redis('EXISTS body')}")
            return int(redis("GET status"))

        assert verdict(sends("SET body hello", "SET status 200"), copy) is None

    @pytest.mark.parametrize("requests", [("GET a", "SET a 1"), ("SET a 1", "GET a")])
    def test_a_crash_caused_by_shared_python_state_is_not_reported_as_a_race(self, requests):
        shared = {"size": 1}

        def reload(redis):
            shared["size"] = None
            sends(*requests)(redis)
            shared["size"] = 1

        assert verdict(reload, lambda redis: redis("EXISTS b") + shared["size"]) is None


def test_a_lost_update_is_an_error_but_only_a_warning_if_the_calls_share_a_python_object():
    def verdict_on(overlap):
        return examples.verdict(examples.faulted("concurrent_call", "GET n", overlaps=[overlap]))

    assert verdict_on(overlap_of(count)) == "error race_condition"
    assert verdict_on(overlap_of(count)._replace(shares_state=True)) == "warning race_condition"
    assert verdict_on(overlap_of(start, cancel)) == "warning race_condition"
    assert verdict_on(overlap_of(sends("GET n", "INCR n"))) is None


@pytest.mark.parametrize(
    ("read", "write", "data", "caches", "expected"),
    [
        ("GET a", "SET a x{}", "SET a x", [], True),
        ("HGETALL a", "HSET a secret x{}", "HSET a name ann secret x", [], True),
        ("GET a", "SET a x{}", "SET a x", ["a"], False),
        ("GET a", "SET a x{} NX", "", [], False),
        ("GET a", "SET a x{},1", "SET a x,1", [], False),
    ],
)
def test_overwriting_an_entirely_random_value_is_flagged_as_possibly_hiding_a_race(
    read, write, data, caches, expected
):
    def update(redis):
        redis(read)
        redis(write.format(uuid.uuid4().hex))

    assert may_hide_race(overlap_of(update, data=data), Caches(caches)) is expected
