"""Projects that use the fixtures by a change of pytest.ini alone."""

from __future__ import annotations

from importlib.util import find_spec

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(3)

WORKERS = pytest.mark.parametrize("workers", ["0", "2"])


def run(pytester: pytest.Pytester, ini: str, *options: str) -> pytest.RunResult:
    pytester.makefile(".ini", pytest=f"[pytest]\n{ini}")
    return pytester.runpytest_subprocess("-q", "-p", "no:asyncio", *options, timeout=120)


@WORKERS
@pytest.mark.skipif(find_spec("fastapi") is None, reason="FastAPI has no wheels for this Python")
def test_a_fastapi_client_created_at_import_reaches_the_fixture_cluster(
    pytester: pytest.Pytester, workers: str
) -> None:
    pytester.makepyfile(
        service="""
        import os, redis, fastapi

        store = redis.RedisCluster.from_url(os.environ["REDIS_URL"])
        app = fastapi.FastAPI()

        @app.post("/visits")
        def visit():
            return store.incr("visits")
        """,
        conftest="import service",
        test_service="""
        import os, pathlib, pytest
        from fastapi.testclient import TestClient
        from service import app

        @pytest.mark.parametrize("turn", range(4))
        def test_a_test_without_a_fixture_starts_with_an_empty_cluster(turn):
            pathlib.Path(f"port-{os.environ['REDIS_URL'].rpartition(':')[2]}").touch()
            assert TestClient(app).post("/visits").json() == 1

        @pytest.mark.parametrize("turn", range(2))
        def test_the_visit_count_survives_a_failover(redis_cluster, turn):
            assert len(redis_cluster.replicas) == 3
            assert TestClient(app).post("/visits").json() == 1
            redis_cluster.fail_over(redis_cluster.replicas_for("visits")[0])
            redis_cluster.wait_ready()
            assert TestClient(app).post("/visits").json() == 2
        """,
    )
    run(pytester, "redis_cluster_env = REDIS_URL", "-n", workers).assert_outcomes(passed=6)
    assert len(list(pytester.path.glob("port-*"))) == max(int(workers), 1)


@WORKERS
def test_redis_server_env_points_the_django_cache_at_the_fixture_server(
    pytester: pytest.Pytester, workers: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CACHE_URL", "redis://127.0.0.1:1")
    pytester.makepyfile(
        settings="""
        import os
        BACKEND = "django.core.cache.backends.redis.RedisCache"
        CACHES = {"default": {"BACKEND": BACKEND, "LOCATION": os.environ["CACHE_URL"]}}
        """,
        test_cache="""
        import pytest
        from django.core.cache import cache
        from django.test import SimpleTestCase

        @pytest.mark.parametrize("turn", range(4))
        def test_a_cache_entry_expires_when_the_clock_advances(redis_server, turn):
            assert cache.add("key", "value", timeout=60)
            assert redis_server.client(db=1).dbsize() == 1
            redis_server.clock.advance(61)
            assert cache.add("key", "again")

        class Cache(SimpleTestCase):
            def test_one(self):
                assert cache.add("key", "value")

            test_two = test_one
        """,
    )
    ini = "DJANGO_SETTINGS_MODULE = settings\nredis_server_env = CACHE_URL={url}/1"
    run(pytester, ini, "-n", workers).assert_outcomes(passed=6)


def test_ini_options_configure_the_fixtures_and_a_marker_overrides_them(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import os, pytest, redis

        def test_the_fixtures_use_the_ini_options(redis_server, redis_cluster):
            assert (redis_server.url, str(redis_server.port)) == (os.environ["URL"], os.environ["REDIS_PORT"])
            assert redis_server.client().info()["redis_version"].startswith("8.6")
            assert ":two%20words@" in redis_server.url
            assert (len(redis_cluster.primaries), len(redis_cluster.replicas)) == (2, 0)

        @pytest.mark.redis_server(valkey_version="9.1", config={"maxmemory": "1mb"})
        def test_a_marker_starts_another_server_that_keeps_the_ini_password(redis_server):
            assert redis_server.url != os.environ["URL"]
            assert redis_server.client().info()["valkey_version"].startswith("9.1")
            assert ":two%20words@" in redis_server.url

        def test_the_environment_variable_has_the_sentinels_address(redis_sentinel):
            assert os.environ["REDIS_SENTINELS"] == "%s:%d" % redis_sentinel.sentinel_addresses[0]

        def test_an_invalid_command_fails_this_test_on_purpose():
            redis.from_url(os.environ["URL"]).execute_command("INCRBY", "key", "x")
        """
    )
    ini = """\
redis_version = 8.6
redis_config = requirepass "two words"
redis_server_env =
    URL
    REDIS_PORT
redis_cluster_options =
    primaries = 2
    replicas_per_primary = 0
redis_sentinel_env = REDIS_SENTINELS
redis_sentinel_options =
    sentinels = 1
    quorum = 1
"""
    result = run(pytester, ini)
    result.assert_outcomes(passed=3, failed=1)
    result.stdout.fnmatch_lines(["*Server events*", "*error to a client: INCRBY*"])


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("redis_cluster_env = A={uri}", "there is no field {uri}"),
        ("redis_version = 5", "the versions are"),
        ("redis_server_options = primaries=3", "there is no option 'primaries'"),
    ],
)
def test_an_invalid_ini_option_is_a_usage_error_without_a_traceback(
    pytester: pytest.Pytester, line: str, message: str
) -> None:
    result = run(pytester, f"redis_server_env = REDIS_URL\n{line}")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert message in result.stderr.str()
    assert "Traceback" not in result.stderr.str()
    assert "Warning" not in result.stderr.str()


def test_the_report_header_names_the_version_emulated_for_an_image_tag(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import fakeredis

        def test_the_fixture_and_fakeredis_report_the_version_of_the_image_tag(redis_server):
            assert redis_server.client().info()["redis_version"] == "7.4.7"
            assert fakeredis.FakeRedis().info()["redis_version"] == "7.4.7"
        """
    )
    result = run(pytester, "redis_version = redis:7-alpine", "-v", "--redis-replace-fakeredis")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["pyredis-cluster: Emulating Redis 7.4.7 for redis:7-alpine."])


@pytest.mark.parametrize(
    ("marker", "workers", "note_count"),
    [
        ("redis_server(seed=1)", "0", 1),
        ("redis_server(seed=1)", "2", 1),
        ("redis_server(seed=7)", "0", 0),
        ("redis_sentinel(sentinels=0)", "0", 0),
    ],
)
def test_the_summary_says_once_if_a_marker_bypasses_the_applications_servers(
    pytester: pytest.Pytester, marker: str, workers: str, note_count: int
) -> None:
    pytester.makepyfile(f"""
        import os, pytest, redis

        @pytest.mark.{marker}
        @pytest.mark.parametrize("turn", range(2))
        def test_it({marker.partition("(")[0]}, turn):
            assert {marker.partition("(")[0]}.url
            assert redis.from_url(os.environ["REDIS_URL"]).ping()
    """)
    ini = "redis_server_env = REDIS_URL\nredis_server_options =\n    seed = 7"
    result = run(pytester, ini, "-n", workers)
    result.assert_outcomes(passed=2)
    assert result.stdout.str().count("has started separate servers") == note_count


def test_the_summary_names_a_marker_whose_fixture_is_not_used(pytester):
    pytester.makepyfile("""
        import pytest

        pytestmark = pytest.mark.redis_sentinel(replicas=1)

        @pytest.mark.redis_cluster(primaries=5)
        def test_wrong(redis_server):
            pass

        @pytest.mark.redis_server(seed=1)
        def test_right(request):
            request.getfixturevalue("async_redis_server")
    """)
    result = run(pytester, "")
    result.assert_outcomes(passed=2)
    (note,) = [line for line in result.outlines if "has no effect" in line]
    assert "`redis_cluster`" in note
    assert "::test_wrong," in note
