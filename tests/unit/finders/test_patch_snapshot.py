"""Which changes between two places of a test keep a call from being moved."""

import contextlib
import contextvars
import logging
import smtplib
import sys
import threading
from types import ModuleType, SimpleNamespace
from unittest.mock import Mock

import pytest

from pyredis_cluster.finders.guard import patch_snapshot
from pyredis_cluster.finders.guard.patch_snapshot import PatchSnapshot


@pytest.fixture
def app(monkeypatch):
    """A module of the project. Beside it, only one library is imported."""

    class Mailer:
        host = "test"

    module = ModuleType("app")
    vars(module).update(
        __file__=__file__,
        Mailer=Mailer,
        charge=Mock(),
        settings={"mail": {"host": "test"}},
        tenant=contextvars.ContextVar("tenant"),
        local=threading.local(),
        log=logging.Logger("app"),
        count=1,
        cache=None,
    )
    module.local.is_dry_run = True
    modules = {"app": module, __name__: module, "smtplib": smtplib}
    monkeypatch.setattr(patch_snapshot, "sys", SimpleNamespace(modules=modules))
    return module


@pytest.mark.parametrize(
    ("change", "matters"),
    [
        ("app.charge = print", True),
        ("app.charge()", False),
        ("app.Mailer.host = 'live'", True),
        ("app.settings['mail']['host'] = 'live'", True),
        ("del app.settings['mail']['host']", True),
        ("app.tenant.set('ann')", True),
        ("app.local.is_dry_run = False", True),
        ("app.count += 1", False),
        ("app.cache = {}", False),
        ("app.log.propagate = False", False),
        ("order.gateway = object()", True),
        ("order.state = 'paid'", False),
        ("monkeypatch.setattr('smtplib.SMTP.sendmail', print)", True),
        ("monkeypatch.setenv('DRY_RUN', '1')", True),
        ("monkeypatch.chdir('..')", True),
    ],
)
def test_changed_patches_and_settings_are_detected_but_ordinary_state_changes_are_not(
    app, monkeypatch, change, matters
):
    order = SimpleNamespace(gateway=SimpleNamespace(), state="new")
    before = PatchSnapshot([], [order])
    assert before.is_unchanged([])
    exec(change, {"app": app, "order": order, "monkeypatch": monkeypatch})
    assert before.is_unchanged([]) != matters


@pytest.mark.usefixtures("app")
def test_leaving_a_with_block_is_detected_as_a_change_but_entering_an_assert_block_is_not():
    assert_nothing = contextlib.nullcontext
    with contextlib.nullcontext():
        before = PatchSnapshot([sys._getframe()], [])
        with assert_nothing():
            assert before.is_unchanged([sys._getframe()])
    assert not before.is_unchanged([sys._getframe()])
