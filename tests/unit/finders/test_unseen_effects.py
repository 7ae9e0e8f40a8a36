"""What the guard cannot look into counts as an effect."""

import ctypes
import json
import logging.handlers
import mmap
import os
import queue
import sys
from types import SimpleNamespace

import pytest

from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.policy import SideEffectPolicy, SideEffectRefused

pytest_plugins = "pytester"

library = SimpleNamespace(version=ctypes.pythonapi.Py_IsInitialized)


def rehearse(function, packages=()):
    effects = []
    guard = Guard(SideEffectPolicy(effects.append, None), is_flushed=False, harmless_packages=packages)
    with guard.install_for_rehearsal(), guard.observe_test():
        function()
    return "; ".join(effect.reason for effect in effects)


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


def test_using_submodules_of_a_known_harmless_c_extension_is_not_a_side_effect():
    fernet = pytest.importorskip("cryptography.fernet")
    cipher = fernet.Fernet(fernet.Fernet.generate_key())
    cipher.encrypt(b"imports its modules")
    assert rehearse(lambda: cipher.decrypt(cipher.encrypt(b"secret"))) == ""


def test_a_c_class_of_a_harmless_package_is_harmless_even_if_its_module_name_omits_the_package():
    zope = pytest.importorskip("zope.interface")
    assert rehearse(lambda: zope.Interface.providedBy(zope.providedBy(library))) == ""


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


SIGN_UP = """
import click

def sign_up(r):
    if r.exists("ann"):
        return click.unstyle("taken")
    r.set("ann", 1)
    return "welcome"
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "rules", "reasons"),
    [
        ([], [], ["an extra call would enter click, which their tests do not use"]),
        (["--redis-harmless-packages=click"], ["race_condition"], []),
    ],
)
def test_a_library_that_only_a_repeated_call_uses_is_blocked_until_it_is_declared_harmless(
    search, options, rules, reasons
):
    suite = "def test_it(plain): app.sign_up(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", *options, app=SIGN_UP)
    assert (report["rules"], [each["reason"] for each in report["unchecked"]]) == (rules, reasons)


@pytest.mark.slow
def test_a_file_write_only_in_a_repeated_call_is_blocked_and_listed_as_not_checked(search, pytester):
    app = SIGN_UP.replace('click.unstyle("taken")', 'open("taken.txt", "w").close()')
    report = search("def test_it(plain): app.sign_up(plain)", "--redis-fault-kinds=concurrent_call", app=app)
    assert [each["reason"] for each in report["unchecked"]] == [
        "an extra call would change files that are not temporary, such as taken.txt"
    ]
    assert not (pytester.path / "taken.txt").exists()


@pytest.mark.slow
def test_the_report_names_a_harmless_packages_entry_that_is_not_installed(search):
    options = [f"--redis-harmless-packages={name}" for name in ("click", "clikc", "this")]
    suite = "def test_it(plain): app.sign_up(plain)"
    report = search(suite, "--redis-fault-kinds=concurrent_call", *options, app=SIGN_UP)
    assert report["without_effect"] == [
        "The harmless package `clikc` was not found. Use the name by which it is imported."
    ]
