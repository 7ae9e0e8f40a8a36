"""The extra calls of the search leave no file, row, job or payment that the tests would not."""

import os

import pytest

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs a shell")

MOVED = "changes patches, settings or contexts"
WAYS = ("function", "method", "object", "item", "environment", "folder", "local")


@pytest.mark.parametrize(
    ("test", "reason"),
    [
        pytest.param("sale_writes_a_new_file", "change files", marks=pytest.mark.level(2)),
        ("sale_writes_to_an_open_file", "change files"),
        ("sale_runs_a_program", "other processes"),
        ("sale_queues_a_job_in_another_redis", "the server at 127.0.0.1:"),
        pytest.param(
            "sale_calls_a_service_over_a_socket", "the server at 127.0.0.1:", marks=pytest.mark.level(2)
        ),
        pytest.param("sale_inserts_a_sql_row[insert_row]", "SQL driver", marks=pytest.mark.level(2)),
        ("sale_inserts_a_sql_row[insert_row_in_thread]", "SQL driver"),
        ("sale_buffers_a_job_that_the_test_sends", "the server at 127.0.0.1:"),
        ("sale_starts_a_timer", "in the background"),
        ("sale_starts_a_thread", "in the background"),
        ("only_the_sold_out_branch_has_an_effect[write_receipt]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[write_ledger]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[print_to_ledger]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[write_ledger_row]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[start_timer]", "in the background"),
        ("only_the_sold_out_branch_has_an_effect[submit_to_pool]", "in the background"),
        ("only_the_sold_out_branch_has_an_effect[leave_to_worker]", "in the background"),
        pytest.param(
            "only_the_sold_out_branch_has_an_effect[run_program]",
            "other processes",
            marks=pytest.mark.level(2),
        ),
        ("only_the_sold_out_branch_has_an_effect[queue_job]", "the server at 127.0.0.1:"),
        ("only_the_sold_out_branch_has_an_effect[insert_row]", "SQL driver"),
        ("only_the_sold_out_branch_has_an_effect[insert_row_after_any_error]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[write_archive]", "change files"),
        ("only_the_sold_out_branch_has_an_effect[schedule_job]", "outlives the test"),
        ("only_the_first_call_runs_under_a_patch", MOVED),
        ("only_the_first_call_runs_in_a_context_manager", MOVED),
        ("only_the_first_call_sees_a_context_variable", MOVED),
        *[(f"only_the_first_call_is_monkeypatched[{way}]", MOVED) for way in WAYS],
    ],
)
def test_the_race_search_skips_calls_with_external_side_effects_and_says_why(project, test, reason):
    _, reasons = project.search(f"suite.py::test_{test}")
    assert project.traces() == []
    assert project.output.endswith("\n0 charges\n")
    assert reason in reasons


@pytest.mark.parametrize(
    ("test", "has_race"),
    [
        pytest.param("sale_writes_only_to_tmp_path", True, marks=pytest.mark.level(2)),
        ("sale_waits_for_its_background_work", True),
        ("sale_takes_a_lock_in_a_decorator", False),
        ("both_calls_run_under_the_same_patch", False),
    ],
)
def test_the_race_search_does_not_skip_calls_without_external_side_effects(project, test, has_race):
    assert project.search(f"suite.py::test_{test}") == (has_race, "")
    assert project.output.endswith("\n0 charges\n")
