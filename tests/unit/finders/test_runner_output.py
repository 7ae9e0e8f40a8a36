"""The line that a report quotes from a test runner. `runner_outputs/` has real outputs, shortened."""

from pathlib import Path

import pytest

from pyredis_cluster.finders.record.last_error import last_exception

OUTPUTS = Path(__file__).with_name("runner_outputs")


def quote(output, codes=(), normal_lines=()):
    return last_exception(output.splitlines(), codes, lambda line: line.strip() not in normal_lines)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("go_errorf", "shop_test.go:3: balance = 20; want 10"),
        ("go_errorf_v", "shop_test.go:3: balance = 20; want 10"),
        ("go_cleanup", "shop_test.go:4: balance = 20; want 10"),
        ("go_sub", "shop_test.go:5: balance = 20; want 10"),
        ("go_sub_v", "shop_test.go:5: balance = 20; want 10"),
        ("go_testify", "shop_test.go:6: Not equal: expected: 10 actual : 20"),
        ("go_noerror_v", "shop_test.go:7: Received unexpected error: EOF"),
        ("go_panic", "panic: runtime error: index out of range [0] with length 0 [recovered, repanicked]"),
        ("pytest", "assert 20 == 10"),
        ("pytest_error", "ConnectionError: Connection closed by server."),
        ("unittest", "AssertionError: 20 != 10"),
        ("jest", "expect(received).toBe(expected) Expected: 10 Received: 20"),
        ("jest_error", "Connection is closed."),
        ("node_tap", "Expected values to be strictly equal: 20 !== 10"),
        ("node_spec", "AssertionError [ERR_ASSERTION]: Expected values to be strictly equal: 20 !== 10"),
        ("maven", "ShopTest.deposit:1 expected:<10> but was:<20>"),
    ],
)
def test_the_failed_assertion_is_quoted_instead_of_the_runners_summary(name, expected):
    assert quote((OUTPUTS / f"{name}.txt").read_text(encoding="utf-8")) == expected


def test_messages_of_parallel_go_tests_that_pass_are_not_quoted():
    output = """=== CONT  TestA
    a_test.go:1: got a job
=== NAME  TestB
    a_test.go:2: starting
    a_test.go:3: no job
--- FAIL: TestB (0.00s)
--- PASS: TestA (0.00s)"""
    assert quote(output) == "a_test.go:3: no job"


def test_a_go_message_that_the_normal_run_prints_too_is_not_quoted():
    output = "--- FAIL: TestA (0.00s)\n    a_test.go:1: got a job\n    a_test.go:2: EOF"
    assert quote(output, normal_lines=["a_test.go:1: got a job"]) == "a_test.go:2: EOF"


def test_the_last_of_pytests_chained_exceptions_is_quoted():
    output = "E   OSError: reset\n\nDuring handling:\nE   ValueError: no job\nE   in the queue\n1 failed"
    assert quote(output) == "ValueError: no job"


def test_colours_do_not_hide_mavens_results():
    error = r"[\x1b[1;31mERROR\x1b[m]"
    assert quote(f"{error} Errors: \n{error}   ShopTest.pay:9 » Timeout") == "ShopTest.pay:9 » Timeout"


def test_an_error_reply_of_the_server_is_preferred_to_the_assertion():
    output = "NOSCRIPT No matching script\n--- FAIL: TestA (0.00s)\n    a_test.go:2: got 0; want 1"
    assert quote(output, ["NOSCRIPT"]) == "NOSCRIPT No matching script"


def test_a_comment_in_the_source_is_not_quoted_for_its_error_code():
    error = "redis.exceptions.NoScriptError: No matching script."
    output = f"        # leave NOSCRIPT recovery to the caller\n>       raise\nE       {error}"
    assert quote(output, ["NOSCRIPT"]) == error
