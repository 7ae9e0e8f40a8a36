"""A package that the guard trusts with its own work does not pass that trust on to its callbacks."""

import contextlib
import os
import queue
import site
import socket
import sqlite3
import sys
from functools import partial

import pytest

from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy
from tests.unit.finders.rehearsing import rehearse

TRUSTED = (
    *("django.db.backends.utils", "sqlalchemy.engine", "coverage", "logging", "tempfile", "shutil"),
    *("pyredis_cluster.server", "execnet", "asgiref", "urllib3"),
)
ELSEWHERE = ("127.0.0.1", 9)
"""Nothing is sent to this address: the tests only raise the audit event."""


def called_from(module, callback, name="run"):
    """Return a function of an installed module that makes the call of the partial `callback`."""
    path = os.path.join(site.getsitepackages()[-1], f"{module}.py")
    namespace = {"__name__": module}
    exec(compile(f"def {name}(function, *args): function(*args)", path, "exec"), namespace)
    return partial(namespace[name], callback.func, *callback.args)


@pytest.fixture
def effects(tmp_path):
    """A call for each kind of side effect, by a part of the guard's reason."""
    import crcmod._crcfunext

    with (
        open(tmp_path / "ledger", "wb") as ledger,
        contextlib.closing(sqlite3.connect(tmp_path / "orders.db")) as database,
    ):
        yield {
            "the server at": partial(sys.audit, "socket.connect", None, ELSEWHERE),
            "change files": partial(ledger.write, b"paid"),
            "os.write": partial(os.write, ledger.fileno(), b"paid"),
            "SQL driver": partial(database.commit),
            "outlives the test": partial(queue.Queue().put, "mail"),
            "crcmod": partial(crcmod._crcfunext._crc8, b"a", 0, bytes(256)),
        }


@pytest.mark.level(2)
@pytest.mark.parametrize("trusted", TRUSTED)
def test_a_library_that_a_trusted_package_calls_back_is_watched_like_any_other(effects, trusted):
    def call_all():
        for effect in effects.values():
            called_from(trusted, called_from("mailer", effect))()

    reasons = rehearse(call_all)
    assert [reason for reason in effects if reason not in reasons] == []


@pytest.mark.parametrize(("name", "is_effect"), [("execute", False), ("run_and_clear_commit_hooks", True)])
def test_django_may_use_a_driver_but_not_as_a_commit_hook(effects, name, is_effect):
    assert bool(rehearse(called_from("django.db.backends.base", effects["SQL driver"], name))) == is_effect


@pytest.mark.parametrize(("caller", "is_effect"), [("django.db.backends.base", False), ("mailer", True)])
def test_a_wrapper_of_an_orms_method_may_reach_a_compiled_driver(monkeypatch, caller, is_effect):
    import crcmod._crcfunext

    monkeypatch.setattr(crcmod, "paramstyle", "format", raising=False)  # This makes it a driver.
    namespace = {"__name__": "tracing", "connection": crcmod._crcfunext._crc8}
    path = os.path.join(site.getsitepackages()[-1], "tracing.py")
    exec(compile("def is_open(): return connection is not None", path, "exec"), namespace)
    assert bool(rehearse(called_from(caller, partial(namespace["is_open"])))) == is_effect


def test_any_code_may_use_the_socket_of_an_orms_driver_but_no_other_socket_to_that_server():
    reported = []
    policy = SideEffectPolicy(reported.append, None)
    policy.phase = Phase.TEST
    watch = NetworkWatch(policy)
    with socket.socket() as of_orm, socket.socket() as other:
        called_from(
            "sqlalchemy.pool", called_from("asyncpg", partial(watch.check_socket, of_orm, ELSEWHERE))
        )()
        watch.check_socket(of_orm, ELSEWHERE)
        assert reported == []
        watch.check_socket(other, ELSEWHERE)
        for caller in ("sqlalchemy.pool", "asyncpg"):
            called_from(caller, partial(watch.check_socket, other, ELSEWHERE))()
    assert len(reported) == 3
