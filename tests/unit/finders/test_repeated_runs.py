"""A repeated run leaves no trace in later runs, or in the results of other tools."""

import json

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

PLUGIN = ("-p", "pyredis_cluster.testing.plugin")
SEARCH = ("--redis-find-bugs-json=bugs.json", "--redis-fault-kinds=lost_request")
LOST_TTL = 'def work(client): return client.incr("a") and client.expire("a", 60)'
WORK = "def test_it(plain): app.work(plain)"
STALLS = """
import itertools, pytest
from pyredis_cluster.testing.finding.time_limit import FixtureTookTooLongError

runs = itertools.count(1)

def stall(place):
    if place == "{place}" and next(runs) == 2:
        raise FixtureTookTooLongError("too long")

@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef):
    if fixturedef.argname == "page":
        stall("hook")
    return (yield)

@pytest.fixture(scope="{scope}", autouse=True)
def page():
    stall("fixture")
"""


@pytest.fixture(autouse=True)
def without_other_plugins(monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


@pytest.mark.parametrize("scope", ["function", "module"])
@pytest.mark.parametrize("place", ["hook", "fixture"])
def test_a_fixture_setup_that_hangs_once_does_not_break_later_reruns(search, pytester, place, scope):
    pytester.makeconftest(STALLS.format(place=place, scope=scope))
    report = search(WORK, app=LOST_TTL)
    assert "lost_ttl" in report["rules"]
    assert report["unrepeatable"] == []


def test_pytest_runtest_makereport_is_called_only_for_the_first_run_of_a_test(search, pytester):
    pytester.makeconftest("""
        def pytest_runtest_makereport(call):
            with open("phases", "a") as file:
                print(call.when, file=file)
    """)
    assert search(WORK, app=LOST_TTL)["tried"]
    assert (pytester.path / "phases").read_text().split() == ["setup", "call", "teardown"]


@pytest.mark.parametrize("tool", ["--redis-find-bugs", "--redis-faults"])
def test_the_cluster_check_ignores_the_requests_of_reruns_with_faults(pytester, tool):
    pytester.makepyfile('def test_it(redis_server): redis_server.client().mget("a", "b")')
    check = (*PLUGIN, "--redis-cluster-check", "--redis-cluster-check-json=check.json")
    pytester.runpytest_inprocess(*check)
    alone = (pytester.path / "check.json").read_text()
    pytester.runpytest_inprocess(*check, tool, "--redis-fault-kinds=lost_request")
    assert (pytester.path / "check.json").read_text() == alone


@pytest.mark.parametrize("core", ["ctrace", "pytrace"])
def test_coverage_excludes_reruns_but_includes_the_session_teardown(pytester, monkeypatch, core):
    pytest.importorskip("pytest_cov")
    monkeypatch.setenv("COVERAGE_CORE", core)
    app = """
        calls = []
        def note():
            if calls:
                return
            calls.append(1)
        def close():
            calls.clear()
    """
    suite = """
        import concurrent.futures, app, pytest

        @pytest.fixture(scope="session")
        def worker():
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                yield pool
            app.close()

        @pytest.fixture
        def noted(worker): worker.submit(app.note).result()

        def test_it(noted, redis_server): redis_server.client().get("a")
    """
    pytester.makepyfile(app=app, test_it=suite)
    coverage = ("-p", "pytest_cov.plugin", "--cov=app", "--cov-context=test", "--cov-report=json")
    assert pytester.runpytest_subprocess(*PLUGIN, *SEARCH, *coverage).ret == 0
    report = json.loads((pytester.path / "coverage.json").read_text())
    assert report["files"]["app.py"]["missing_lines"] == [4]


def test_reruns_of_a_django_test_see_the_same_database_rows_as_its_first_run(pytester):
    pytest.importorskip("pytest_django")
    settings = """
        INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes"]
        DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
    """
    suite = """
        import pytest
        from django.contrib.auth.models import User

        @pytest.fixture(scope="session")
        def django_db_setup(django_db_setup, django_db_blocker):
            with django_db_blocker.unblock():
                User.objects.create(username="ann").groups.create(name="staff")
            yield
            with django_db_blocker.unblock():
                assert not User.objects.exists()

        def test_early(db, redis_server):
            redis_server.client().get(User.objects.get(groups__name="staff").username)

        def test_first_flush(transactional_db, redis_server):
            redis_server.client().get(User.objects.get().username)

        def test_late(transactional_db, redis_server):
            assert not User.objects.exists()
            redis_server.client().get("a")
    """
    pytester.makepyfile(settings=settings, test_it=suite)
    pytester.runpytest_subprocess(*PLUGIN, *SEARCH, "-p", "pytest_django.plugin", "--ds=settings")
    report = json.loads((pytester.path / "bugs.json").read_text())
    assert (report["tried"], report["unrepeatable"], report["errors"]) == (3, [], [])
