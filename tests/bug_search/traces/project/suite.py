"""Tests of shop.py that leave no trace, each in one of the usual ways."""

import atexit
import os
from unittest.mock import Mock, patch

import pytest
import shop

atexit.register(lambda: print(f"{len(shop.charges)} charges"))


@pytest.fixture(autouse=True)
def stock():
    shop.store.set("stock", 1)


def drop_last_entry():
    os.truncate("ledger.txt", os.path.getsize("ledger.txt") - len("paid\n"))


def test_sale_writes_a_new_file():
    shop.buy(shop.write_receipt).unlink()


def test_sale_writes_to_an_open_file():
    shop.buy(shop.write_ledger)
    drop_last_entry()


def test_sale_runs_a_program():
    shop.buy(shop.run_program)
    drop_last_entry()


def test_sale_queues_a_job_in_another_redis():
    shop.buy(shop.queue_job)
    shop.broker.lpop("jobs")


def test_sale_calls_a_service_over_a_socket():
    shop.buy(shop.call_service)
    shop.broker.lpop("jobs")


@pytest.mark.parametrize("name", ["insert_row", "insert_row_in_thread"])
def test_sale_inserts_a_sql_row(name):
    row = shop.buy(getattr(shop, name))
    with shop.database:
        shop.database.execute("DELETE FROM orders WHERE rowid = ?", [row])


def test_sale_buffers_a_job_that_the_test_sends():
    shop.buy(shop.send_later)
    shop.send_outbox()
    shop.broker.lpop("jobs")


def test_sale_starts_a_timer():
    shop.buy(shop.start_timer).cancel()


def test_sale_starts_a_thread():
    cancelled, thread = shop.buy(shop.start_thread)
    cancelled.set()
    thread.join()


@pytest.mark.parametrize(
    "name",
    [
        *("write_receipt", "write_ledger", "print_to_ledger", "write_ledger_row", "run_program"),
        *("queue_job", "insert_row", "start_timer", "submit_to_pool", "leave_to_worker"),
        *("insert_row_after_any_error", "write_archive", "schedule_job"),
    ],
)
def test_only_the_sold_out_branch_has_an_effect(name):
    shop.broker.ping()
    shop.buy(Mock(), on_sold_out=getattr(shop, name))


def test_sale_writes_only_to_tmp_path(tmp_path):
    shop.buy(lambda: shop.write_receipt(tmp_path).exists())


def test_sale_waits_for_its_background_work():
    shop.buy(lambda: shop.pool.submit(str).result())


def test_sale_takes_a_lock_in_a_decorator():
    shop.buy_under_lock()


def test_only_the_first_call_runs_under_a_patch():
    with patch("shop.charge_card"):
        shop.subscribe()
    shop.cancel()


def test_only_the_first_call_runs_in_a_context_manager():
    with shop.locked():
        shop.subscribe()
    shop.cancel()


@pytest.mark.parametrize("way", ["function", "method", "object", "item", "environment", "folder", "local"])
def test_only_the_first_call_is_monkeypatched(way, monkeypatch, tmp_path):
    (tmp_path / "dry-run").touch()
    change, *arguments = {
        "function": (monkeypatch.setattr, shop, "charge_card", Mock()),
        "method": (monkeypatch.setattr, shop.Gateway, "charge", Mock()),
        "object": (monkeypatch.setattr, shop.gateway, "charge", Mock()),
        "item": (monkeypatch.setitem, shop.settings, "payments", "off"),
        "environment": (monkeypatch.setenv, "DRY_RUN", "1"),
        "folder": (monkeypatch.chdir, tmp_path),
        "local": (monkeypatch.setattr, shop.local, "is_dry_run", True, False),
    }[way]
    change(*arguments)
    shop.subscribe()
    monkeypatch.undo()
    shop.cancel()


def test_only_the_first_call_sees_a_context_variable():
    token = shop.is_dry_run.set(True)
    shop.subscribe()
    shop.is_dry_run.reset(token)
    shop.cancel()


def test_both_calls_run_under_the_same_patch():
    with patch("shop.charge_card"):
        shop.subscribe()
        with pytest.raises(ZeroDivisionError):
            shop.cancel() / 0
