"""The extra calls of the search leave no file, row, job or payment that the tests would not."""

import os

import pytest

pytestmark = [
    pytest.mark.slow,
    pytest.mark.long,
    pytest.mark.skipif(os.name != "posix", reason="needs a shell"),
]

MOVED = "changes patches, settings or contexts"
WAYS = ("function", "method", "object", "item", "environment", "folder", "local")


@pytest.mark.parametrize(
    ("test", "reason"),
    [
        ("file", "change files"),
        ("open_file", "change files"),
        ("program", "other processes"),
        ("other_redis", "the server at 127.0.0.1:"),
        ("service", "the server at 127.0.0.1:"),
        ("row", "SQL driver"),
        ("buffer", "the server at 127.0.0.1:"),
        ("timer", "in the background"),
        ("thread", "in the background"),
        ("other_branch[write_receipt]", "change files"),
        ("other_branch[write_ledger]", "change files"),
        ("other_branch[print_to_ledger]", "change files"),
        ("other_branch[write_ledger_row]", "change files"),
        ("other_branch[start_timer]", "in the background"),
        ("other_branch[submit_to_pool]", "in the background"),
        ("other_branch[leave_to_worker]", "in the background"),
        ("other_branch[run_program]", "other processes"),
        ("other_branch[queue_job]", "the server at 127.0.0.1:"),
        ("other_branch[insert_row]", "SQL driver"),
        ("patch", MOVED),
        ("context_manager", MOVED),
        ("context_variable", MOVED),
        *[(f"monkeypatch[{way}]", MOVED) for way in WAYS],
    ],
)
def test_the_race_search_skips_calls_with_external_side_effects_and_says_why(project, test, reason):
    _, reasons = project.search(f"suite.py::test_{test}")
    assert project.traces() == []
    assert project.output.endswith("\n0 charges\n")
    assert reason in reasons


@pytest.mark.parametrize(
    ("test", "has_race"),
    [("tmp_path", True), ("awaited_work", True), ("decorator", False), ("same_patch", False)],
)
def test_the_race_search_checks_calls_without_external_side_effects(project, test, has_race):
    assert project.search(f"suite.py::test_{test}") == (has_race, "")
    assert project.output.endswith("\n0 charges\n")
