"""The search repeats asyncio tests whose global objects have outlived their event loop."""

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

ASYNCIO = ("-p", "pytest_asyncio.plugin", "-o", "asyncio_default_fixture_loop_scope=function")
APP = """
import os, redis.asyncio as aio, valkey.asyncio

url = os.environ["REDIS_URL"]
client = {client}

async def earn(key):
    await client.set(key, int(await client.get(key) or 0) + 1)
"""
SUITE = """
import app, pytest

@pytest.mark.asyncio(loop_scope="{scope}")
async def test_earn():
    await app.earn("coins")
"""


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.level(3))


@pytest.mark.parametrize(
    ("fixture", "client", "scope"),
    [
        ("server", "aio.from_url(url)", "module"),
        slow("server", "aio.from_url(url)", "function"),
        slow("server", "aio.Redis.from_url(url, single_connection_client=True)", "module"),
        slow("server", "aio.Redis(connection_pool=aio.BlockingConnectionPool.from_url(url))", "module"),
        slow("server", "valkey.asyncio.from_url(url)", "module"),
        slow("cluster", "aio.RedisCluster.from_url(url)", "module"),
    ],
)
def test_a_global_client_reconnects_in_the_loop_of_a_repeated_test(
    pytester, monkeypatch, fixture, client, scope
):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(app=APP.format(client=client), test_app=SUITE.format(scope=scope))
    # In this process, the client that the application never closes would cause a ResourceWarning.
    result = pytester.runpytest_subprocess(
        *ASYNCIO,
        *("-p", "pyredis_cluster.testing.plugin", "-o", f"redis_{fixture}_env=REDIS_URL"),
        *("--redis-find-bugs", "--redis-fault-kinds=concurrent_call,lost_request"),
    )
    result.stdout.fnmatch_lines(["error race_condition: * in earn", "1 error and 0 warnings*"])
    result.stdout.no_fnmatch_line("Not searched*")


def test_the_advice_names_another_object_of_a_closed_loop_as_the_cause(search):
    suite = """
    EVENT = asyncio.Event()

    async def wait():
        EVENT.clear()
        asyncio.get_running_loop().call_soon(EVENT.set)
        await EVENT.wait()

    def test_it(plain):
        plain.get("a")
        asyncio.run(wait())
    """
    result = search(suite)["result"]
    result.stdout.fnmatch_lines(["*uses an object of an earlier event loop.", "Create that client, lock *"])


def test_collecting_a_cancelled_task_of_a_closed_loop_does_not_crash_python(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONMALLOC", "debug")
    program = pytester.makepyfile("""
        import asyncio, contextlib, gc
        from pyredis_cluster.testing.finding.closed_loops import protect_abandoned_tasks

        async def inner():
            try:
                async with asyncio.timeout(60):
                    await asyncio.Future()
            finally:
                print("closed")

        async def outer(coroutine):
            await coroutine

        gc.disable()
        loop = asyncio.new_event_loop()
        task = loop.create_task(outer(inner()))
        loop.run_until_complete(asyncio.sleep(0))
        loop.close()
        protect_abandoned_tasks()
        with contextlib.suppress(RuntimeError):
            task.cancel()
        del task
        gc.collect()
    """)
    result = pytester.runpython(program)
    assert (result.ret, result.outlines) == (0, ["closed"])
