"""Which effects the guard reports. `tests/bug_search/traces` has whole searches."""

import contextlib
import io
import os
import socket
import sqlite3
import tempfile
from functools import partial

import pytest

from pyredis_cluster.finders.guard.drivers import check_driver_call, is_driver_class
from pyredis_cluster.finders.guard.files import FileWatch
from pyredis_cluster.finders.guard.network import NetworkWatch
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy, SideEffectRefused
from pyredis_cluster.finders.guard.sql import Statement
from pyredis_cluster.finders.guard.sqlalchemy_sql import SqlAlchemyWatch
from pyredis_cluster.finders.inject.invocations import shared_state
from pyredis_cluster.finders.project import PROJECT


@pytest.fixture
def effects():
    return []


@pytest.fixture
def boundary(tmp_path, effects, monkeypatch):
    """Observes a project in the working directory, whose folder `scratch` is temporary."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "scratch").mkdir()
    with PROJECT.use_root(tmp_path):
        made = SideEffectPolicy(effects.append, tmp_path / "scratch")
    made.phase = Phase.TEST
    return made


@pytest.mark.parametrize(
    ("event", "arguments", "is_effect"),
    [
        ("open", ("a", "w", os.O_WRONLY), True),
        ("open", ("a", "r", os.O_RDONLY), False),
        ("open", ("scratch/a", "w", os.O_WRONLY), False),
        ("open", ("scratch/../a", "w", os.O_WRONLY), True),
        ("open", ("__pycache__/a.pyc", "w", os.O_WRONLY), False),
        ("os.mkdir", ("new", 0o777, -1), True),
        ("os.mkdir", (".", 0o777, -1), False),
        ("os.remove", ("a", -1), True),
        ("os.rename", ("scratch/a", "b", -1, -1), True),
        ("os.rename", ("scratch/a", "scratch/b", -1, -1), False),
        ("subprocess.Popen", ("sh",), True),
        ("os.kill", (1, 15), True),
        ("os.kill", (1, 0), False),
    ],
)
def test_audit_events_that_change_permanent_files_or_processes_are_recorded_as_side_effects(
    boundary, effects, event, arguments, is_effect
):
    FileWatch(boundary).handlers[event](*arguments)
    assert bool(effects) == is_effect


def test_a_path_is_temporary_if_tempfile_created_it_in_the_temp_folder_but_not_in_the_project(boundary):
    own_name = os.path.join(tempfile.gettempdir(), "outbox")
    assert boundary.is_temporary(os.path.join(tempfile.gettempdir(), "tmpa1b2c3d4", "file"))
    assert not boundary.is_temporary(own_name)
    for path in (own_name, "in-the-project"):
        FileWatch(boundary).handlers["tempfile.mkdtemp"](path)
    assert boundary.is_temporary(own_name)
    assert not boundary.is_temporary("in-the-project")


@pytest.mark.parametrize(("folder", "is_effect"), [("scratch", False), (".", True)])
def test_a_descriptor_from_mkstemp_is_judged_by_its_folder_if_the_system_tells_no_path(
    boundary, effects, monkeypatch, folder, is_effect
):
    monkeypatch.setattr("pyredis_cluster.finders.guard.policy.path_of_descriptor", lambda fd: "")
    watch = FileWatch(boundary)
    fd, path = tempfile.mkstemp(dir=folder)
    watch.handlers["tempfile.mkstemp"](path)
    with open(fd, "w") as file:
        watch.check_write(file)
    assert bool(effects) == is_effect


def test_a_repeated_call_may_write_to_an_open_temporary_file_but_not_to_other_files_or_pipes(boundary):
    boundary.phase = Phase.EXTRA_CALLS
    watch = FileWatch(boundary)
    reading, writing = os.pipe()
    with (
        open("scratch/a", "w") as temporary,
        open("a", "w") as kept,
        open(reading),
        open(writing, "w") as pipe,
    ):
        for harmless in (temporary, io.StringIO(), object()):
            watch.check_write(harmless)
        for outside in (kept, pipe, os.write.__self__):
            with pytest.raises(SideEffectRefused):
                watch.check_write(outside)


def test_connecting_to_a_server_outside_this_process_is_recorded_as_a_side_effect(boundary, effects):
    about_to_connect = NetworkWatch(boundary).handlers["socket.connect"]
    with socket.create_server(("127.0.0.1", 0)) as own:
        port = own.getsockname()[1]
        for address in (("127.0.0.1", port), ("localhost", port), ("shop.invalid", port), ("::1", 1)):
            about_to_connect(own, address)
    assert [each.reason.split()[-1] for each in effects] == [f"shop.invalid:{port}", "::1:1"]


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("/* UI */ (select updated_at from a)", Statement.HARMLESS),
        ("SAVEPOINT a", Statement.HARMLESS),
        ("-- note\nINSERT INTO a VALUES (1)", Statement.WRITE),
        ("WITH b AS (DELETE FROM a RETURNING *) SELECT * FROM b", Statement.WRITE),
        ("SELECT * FROM a FOR UPDATE", Statement.WRITE),
        ("SELECT 1; COMMIT", Statement.OTHER),
        ("DROP TABLE a", Statement.OTHER),
    ],
)
def test_sql_statements_are_classified_as_harmless_write_or_other(text, kind):
    assert Statement.classify(text) is kind


@pytest.mark.parametrize(("name", "count"), [(":memory:", 0), ("scratch/a.db", 0), ("a.db", 2)])
def test_using_sqlite_directly_is_a_side_effect_only_for_a_permanent_database_file(
    boundary, effects, name, count
):
    with contextlib.closing(sqlite3.connect(name)) as connection:
        for receiver in (connection, connection.cursor()):
            assert is_driver_class(type(receiver))
            check_driver_call(receiver, boundary)
    assert len(effects) == count


@pytest.mark.level(2)
class TestSqlAlchemy:
    INSERT = "INSERT INTO orders VALUES (1)"

    @pytest.fixture
    def connection(self, boundary):
        import sqlalchemy

        engine = sqlalchemy.create_engine("sqlite:///a.db", poolclass=sqlalchemy.NullPool)
        with engine.connect() as connection:
            connection.exec_driver_sql("CREATE TABLE orders (id)")
            connection.commit()
            yield connection

    @pytest.mark.parametrize(
        ("end", "is_effect"), [("commit", True), ("rollback", False), ("in_transaction", True)]
    )
    def test_a_sql_write_is_a_side_effect_if_committed_or_left_open_but_not_if_rolled_back(
        self, boundary, effects, connection, end, is_effect
    ):
        watch = SqlAlchemyWatch(boundary, allows_writes=False)
        with watch.install():
            connection.exec_driver_sql(self.INSERT)
            boundary.phase = Phase.TEARDOWN
            getattr(connection, end)()
        assert (bool(effects), watch.has_seen_rollback) == (is_effect, not is_effect)

    def test_the_savepoint_counter_of_a_connection_does_not_excuse_a_race(self, connection):
        call = partial(print, connection)
        before = shared_state(call, call)
        connection.begin_nested()
        assert shared_state(call, call) == before

    def test_sql_cleanup_in_a_fixture_teardown_is_not_a_side_effect(self, boundary, effects, connection):
        boundary.phase = Phase.TEARDOWN
        with SqlAlchemyWatch(boundary, allows_writes=False).install():
            connection.exec_driver_sql("DELETE FROM orders")
            connection.commit()
        assert effects == []

    @pytest.mark.parametrize("sql", [INSERT, "DROP TABLE orders", "SELECT * FROM orders FOR UPDATE"])
    def test_calls_repeated_by_the_race_search_may_read_but_not_write_sql_by_default(
        self, boundary, connection, sql
    ):
        boundary.phase = Phase.EXTRA_CALLS
        with SqlAlchemyWatch(boundary, allows_writes=False).install():
            assert connection.exec_driver_sql("SELECT * FROM orders").all() == []
            with pytest.raises(SideEffectRefused):
                connection.exec_driver_sql(sql)

    def test_calls_repeated_by_the_race_search_cannot_commit_even_if_writes_are_allowed(
        self, boundary, connection
    ):
        boundary.phase = Phase.EXTRA_CALLS
        with SqlAlchemyWatch(boundary, allows_writes=True).install():
            connection.exec_driver_sql(self.INSERT)
            with pytest.raises(SideEffectRefused):
                connection.commit()
        assert connection.connection.execute("SELECT * FROM orders").fetchall() == []
