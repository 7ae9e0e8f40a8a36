"""What the guard cannot look into counts as an effect."""

import asyncio
import contextlib
import ctypes
import gzip
import json
import logging.handlers
import mmap
import os
import queue
import sqlite3
import sys
import threading
from functools import partial
from types import SimpleNamespace

import pytest

from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.policy import SideEffectPolicy, SideEffectRefused
from tests.unit.finders.rehearsing import rehearse

pytest_plugins = "pytester"

library = SimpleNamespace(version=ctypes.pythonapi.Py_IsInitialized)


def log_to_buffer():
    logging.handlers.BufferingHandler(9).handle(logging.makeLogRecord({}))


def hash_with_extension():
    import crcmod

    return crcmod.mkCrcFun(0x11021)(b"a")


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (lambda: library.version() == 1, "ctypes"),
        (lambda: mmap.mmap(-1, 1).close(), "mmap"),
        (lambda: sys.audit("shop.charge"), "shop.charge"),
        (log_to_buffer, "BufferingHandler"),
        (hash_with_extension, "crcmod"),
    ],
)
def test_a_side_effect_that_cannot_be_monitored_is_named_as_the_reason_for_not_checking(function, reason):
    assert reason in rehearse(function)


def test_os_write_is_recorded_as_a_side_effect_with_the_name_of_the_calling_package():
    with open(os.devnull, "wb") as file:
        reason = rehearse(lambda: os.write(file.fileno(), b"x"))
    assert reason.endswith(f"os.write, in {__name__.partition('.')[0]}")


def test_using_a_queue_created_before_the_test_is_recorded_as_a_side_effect():
    jobs = queue.Queue()
    assert "outlives the test" in rehearse(lambda: jobs.put("mail"))


def test_a_log_handler_that_discards_records_is_not_a_side_effect():
    class Silent(logging.Handler):
        def emit(self, record):
            pass

    assert rehearse(lambda: Silent().handle(logging.makeLogRecord({}))) == ""


def test_json_encoding_and_reading_file_metadata_are_not_side_effects():
    assert rehearse(lambda: json.dumps([os.getcwd(), os.stat(".").st_size])) == ""


def test_using_a_package_declared_as_harmless_is_not_a_side_effect():
    assert rehearse(hash_with_extension, ["crcmod"]) == ""


def test_new_side_effects_are_still_refused_after_the_race_search_has_repeated_its_calls():
    guard = Guard(SideEffectPolicy([].append, None), is_flushed=False, harmless_packages=())
    with guard.install():
        with guard.guard_test():
            with guard.refuse_effects():
                pass
            with pytest.raises(SideEffectRefused):
                sys.audit("shop.charge")
        with guard.watch_teardown(), pytest.raises(PermissionError):
            sys.audit("shop.charge")


def test_a_call_that_catches_a_refusal_is_refused_again_and_again(tmp_path):
    effects = []
    guard = Guard(SideEffectPolicy(effects.append, None), is_flushed=False, harmless_packages=())
    with (
        open(tmp_path / "ledger", "w") as ledger,
        guard.install(),
        guard.guard_test(),
        guard.refuse_effects(),
    ):
        for write in 2 * (ledger.writelines, ledger.write, lambda text: ledger.write(str(library.version()))):
            with contextlib.suppress(BaseException):
                write("paid")
    assert (len(effects), (tmp_path / "ledger").read_text()) == (6, "")


@pytest.mark.parametrize(("mode", "data"), [("wt", "paid"), ("wb", b"paid")])
def test_a_write_that_a_wrapper_keeps_in_its_buffer_is_a_side_effect(tmp_path, mode, data):
    with gzip.open(tmp_path / "ledger.gz", mode) as ledger:
        assert "ledger.gz" in rehearse(lambda: ledger.write(data))


def run_in_new_thread(function):
    thread = threading.Thread(target=partial(function))
    thread.start()
    thread.join()


def run_in_executor(function):
    asyncio.run(asyncio.to_thread(function))


@pytest.mark.parametrize("run", [run_in_new_thread, run_in_executor])
def test_a_method_that_is_handed_to_a_thread_counts_as_called(tmp_path, run):
    jobs = queue.Queue()
    assert "outlives the test" in rehearse(lambda: run(partial(jobs.put, "mail")))
    with contextlib.closing(sqlite3.connect(tmp_path / "a.db", check_same_thread=False)) as database:
        assert "SQL driver" in rehearse(lambda: run(database.commit))


SIGN_UP = """
import click

def sign_up(r):
    if r.exists("ann"):
        return click.unstyle("taken")
    r.set("ann", 1)
    return "welcome"
"""


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("options", "rules", "reasons"),
    [
        ([], [], ["a repeated call would run click, which the tests do not use"]),
        (["--redis-harmless-packages=click"], ["race_condition"], []),
    ],
)
def test_a_library_that_only_a_repeated_call_uses_is_blocked_until_it_is_declared_harmless(
    search, options, rules, reasons
):
    suite = "def test_it(plain): app.sign_up(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", *options, app=SIGN_UP)
    assert (report["rules"], [each["reason"] for each in report["unchecked"]]) == (rules, reasons)


CALLBACKS = """
import gc, site, weakref

library = {"__name__": "profiler"}
exec(compile("def note(first=0, second=0): pass", site.getsitepackages()[-1] + "/p.py", "exec"), library)

def of_collector():
    gc.callbacks.append(library["note"])
    try:
        gc.collect(0)
    finally:
        gc.callbacks.remove(library["note"])

def of_reference():
    garbage = set()
    reference = weakref.ref(garbage, library["note"])
    del garbage

def of_finalize():
    weakref.finalize(set(), library["note"])

of_finalize()  # The first use registers an exit handler, which is a side effect.
"""


@pytest.mark.level(2)
@pytest.mark.parametrize("callback", ["of_collector", "of_reference", "of_finalize"])
def test_a_callback_that_python_runs_during_a_repeated_call_is_no_use_of_its_library(search, callback):
    app = CALLBACKS + SIGN_UP.replace('click.unstyle("taken")', f'{callback}() or "taken"')
    report = search("def test_it(plain): app.sign_up(plain)", "--redis-fault-kinds=concurrent_call", app=app)
    assert (report["rules"], report["unchecked"]) == (["race_condition"], [])


@pytest.mark.level(2)
def test_a_file_write_only_in_a_repeated_call_is_blocked_and_listed_as_not_checked(search, pytester):
    app = SIGN_UP.replace('click.unstyle("taken")', 'open("taken.txt", "w").close()')
    report = search("def test_it(plain): app.sign_up(plain)", "--redis-fault-kinds=concurrent_call", app=app)
    assert [each["reason"] for each in report["unchecked"]] == [
        "a repeated call would change files that are not temporary, such as taken.txt"
    ]
    assert not (pytester.path / "taken.txt").exists()


@pytest.mark.level(2)
def test_the_report_names_a_harmless_packages_entry_that_is_not_installed(search):
    options = [f"--redis-harmless-packages={name}" for name in ("click", "clikc", "this")]
    suite = "def test_it(plain): app.sign_up(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", *options, app=SIGN_UP)
    assert report["without_effect"] == [
        "The package `clikc` in --redis-harmless-packages was not found."
        " Use the name by which it is imported."
    ]
