"""Replay commands go into published reports, so they must not contain passwords."""

import shlex

import pytest

from pyredis_cluster.finders.record.secrets import mask_arguments

pytest_plugins = "pytester"


@pytest.mark.parametrize(
    ("line", "masked"),
    [
        ("--db=postgresql://app:p@s/s@db/shop", "--db=postgresql://app:***@db/shop"),
        ("--db 'host=db password=s3 user=app'", "--db 'host=db password=*** user=app'"),
        (
            "--db-password s3 --api-key=s3 --auth-token 's 3'",
            "--db-password *** --api-key=*** --auth-token ***",
        ),
        ("""-o 'redis_config=requirepass "s 3"'""", "-o 'redis_config=requirepass ***'"),
        ("'-oredis_config=user app on >s3 ~*'", "'-oredis_config=user app on >*** ~*'"),
        ("--login=redis --redis-server-port 7000", "--login=*** --redis-server-port 7000"),
        ("--no-token --redis-cache-keys token:* -m 'not slow'", None),
    ],
)
def test_secrets_in_arguments_are_masked_and_nothing_else(line, masked):
    assert list(mask_arguments(shlex.split(line), [b"redis"])) == shlex.split(masked or line)


@pytest.mark.level(2)
@pytest.mark.parametrize("tool", ["--redis-find-bugs-json=bugs.json", "--redis-faults"])
def test_no_report_has_a_password_from_the_command_line(pytester, monkeypatch, tool):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeconftest("def pytest_addoption(parser): parser.addoption('--login')")
    pytester.makepyfile(
        shop="def visit(client): client.incr('n')",
        test_shop="""
        import redis, shop

        def test_it(redis_server):
            retry = redis.retry.Retry(redis.backoff.NoBackoff(), 1)
            shop.visit(redis_server.client(retry=retry, retry_on_error=[redis.ConnectionError]))
            assert redis_server.run("GET", "n") == b"1"
        """,
    )
    options = [tool, "--redis-fault-kinds=lost_reply", "--junitxml=junit.xml", "--login=hunter-2"]
    options += ["-oredis_config=requirepass hunter-2", "-p", "pyredis_cluster.testing.plugin"]
    texts = [pytester.runpytest_inprocess(*options).stdout.str()]
    texts += [path.read_text() for name in ("junit.xml", "*.json") for path in pytester.path.glob(name)]
    assert all("--login=***" in text and "hunter-2" not in text for text in texts)
