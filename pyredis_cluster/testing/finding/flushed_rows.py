"""Restores the SQL rows that a Django test had in its first run, before the bug search repeats it.

A transactional test flushes (empties) the database, including rows that earlier tests relied on.
"""

from __future__ import annotations

import contextlib
import importlib
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from pyredis_cluster.finders.private_names import Part, missing_names

Rows = dict[Any, list[tuple[Any, ...]]]
"""The rows of each model's table."""


@dataclass(slots=True)
class _Database:
    """The saved rows of one Django test database that the suite flushes."""

    first_rows: Rows
    """The rows from before the first flush."""
    early_tests: frozenset[pytest.Item]
    """The tests that began before the first flush."""
    last_rows: Rows | None = None
    """The rows at the end of the suite. They are read when the search first replaces them."""
    has_first_rows: bool = False
    """Whether `first_rows` have been put back into the database."""


class FlushedRows:
    """Saves a Django database's rows before the suite flushes them, and restores them for repeated tests.

    It writes only to databases that the suite itself flushes. It uses plain SQL, so Django sends no signals.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._begun_tests: set[pytest.Item] = set()
        self._databases: dict[str, _Database] = {}
        self._is_watching = False

    def note_test(self, item: pytest.Item) -> None:
        """Note that a test is about to be set up. Start watching for flushes once Django is imported."""
        self._begun_tests.add(item)
        if not self._is_watching and "django.db" in sys.modules:
            self._is_watching = True
            self._watch_transactional_tests()

    def _watch_transactional_tests(self) -> None:
        """Patch Django, so that the setup of a transactional test first calls `_expect_flush`."""
        case_class = importlib.import_module("django.test").TransactionTestCase
        if missing_names(Part.RUNS):
            return  # A private name that we need is missing. The search will not run, but the suite must.
        original_set_up = vars(case_class)["_fixture_setup"]

        def set_up(test_case: Any) -> None:
            for alias in test_case._databases_names(include_mirrors=False):
                self._expect_flush(alias)
            getattr(original_set_up, "__func__", original_set_up)(test_case)

        patches = pytest.MonkeyPatch()
        self._config.add_cleanup(patches.undo)
        is_classmethod = isinstance(original_set_up, classmethod)  # since Django 5.2
        patches.setattr(case_class, "_fixture_setup", classmethod(set_up) if is_classmethod else set_up)

    def _expect_flush(self, alias: str) -> None:
        """Note that the database named `alias` will be flushed. Before its first flush, save its rows."""
        if alias in self._databases:
            self._databases[alias].has_first_rows = False
            return
        try:
            self._databases[alias] = _Database(_read_rows(alias), frozenset(self._begun_tests))
        except Exception:  # The user's run must not fail because of the search.
            self._databases[alias] = _Database({}, frozenset())

    def restore(self, item: pytest.Item | None) -> None:
        """Put back the SQL rows that the test `item` had in its first run.

        With None, put back the rows that the database had at the end of the suite.
        """
        for alias, database in self._databases.items():
            is_early = item in database.early_tests
            if is_early == database.has_first_rows:  # The database already has the right rows.
                continue
            database.has_first_rows = is_early
            # A failure is rolled back. The tests that need the rows are then listed as not repeatable.
            with self._allow_queries(), contextlib.suppress(Exception):
                if database.last_rows is None:
                    database.last_rows = _read_rows(alias)
                _write_rows(alias, database.first_rows if is_early else database.last_rows)

    @contextlib.contextmanager
    def _allow_queries(self) -> Iterator[None]:
        """Allow SQL queries during the block. pytest-django forbids them between tests."""
        plugin = sys.modules.get("pytest_django.plugin")
        blocker = getattr(plugin, "_blocking_manager", None)  # in older releases
        if key := getattr(plugin, "blocking_manager_key", None):
            blocker = self._config.stash.get(key, None)
        with blocker.unblock() if blocker else contextlib.nullcontext():
            yield


def _stored_fields(model: Any) -> list[Any]:
    """Return the fields that have a column in a model's own table, except for generated ones."""
    return [field for field in model._meta.local_concrete_fields if not getattr(field, "generated", False)]


def _read_rows(alias: str) -> Rows:
    """Return all rows of the tables that Django flushes, in the database named `alias`."""
    db = sys.modules["django.db"]
    tables = db.connections[alias].introspection.django_table_names(only_existing=True, include_views=False)
    rows: Rows = {}
    for model in sys.modules["django.apps"].apps.get_models(include_auto_created=True):
        if model._meta.db_table in tables and model._meta.managed and not model._meta.proxy:
            names = [field.attname for field in _stored_fields(model)]
            rows[model] = list(db.models.QuerySet(model, using=alias).order_by().values_list(*names))
    return rows


def _write_rows(alias: str, rows: Rows) -> None:
    """Replace the content of the models' tables with `rows`, in one transaction."""
    db = sys.modules["django.db"]
    connection = db.connections[alias]
    style = importlib.import_module("django.core.management.color").no_style()
    tables = [model._meta.db_table for model in rows]
    with db.transaction.atomic(alias), connection.cursor() as cursor:
        for statement in connection.ops.sql_flush(style, tables):
            cursor.execute(statement)
        with connection.constraint_checks_disabled():
            for model, model_rows in rows.items():
                _insert_rows(cursor, model, model_rows)
        for statement in connection.ops.sequence_reset_sql(style, list(rows)):
            cursor.execute(statement)
    if content_types := sys.modules.get("django.contrib.contenttypes.models"):
        content_types.ContentType.objects.clear_cache()  # A flush gives them new ids.


def _insert_rows(cursor: Any, model: Any, rows: list[tuple[Any, ...]]) -> None:
    """Insert rows into a model's table with plain SQL, so that Django sends no signals."""
    quote = cursor.db.ops.quote_name
    fields = _stored_fields(model)
    columns = ", ".join(quote(field.column) for field in fields)
    placeholders = ", ".join("%s" for _ in fields)
    statement = f"INSERT INTO {quote(model._meta.db_table)} ({columns}) VALUES ({placeholders})"
    for row in rows:
        values = [field.get_db_prep_save(value, cursor.db) for field, value in zip(fields, row, strict=True)]
        cursor.execute(statement, values)
