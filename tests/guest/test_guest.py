"""Servers in the process of a user who freezes time, uses gevent or Django, or has few open files."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.ports import free_port, release_port
from tests.support.program import connect, started
from tests.support.servers import Program

pytestmark = pytest.mark.level(3)

HERE = Path(__file__).parent
RECIPES = (
    HERE.parent / "docs/test_recipes.py",
    *("-k", "test_client_follows_a_failover or test_retries_last_as_long_as_a_failover or test_year"),
)
DJANGO = ("--ds", "tests.guest.django_settings")
FREEZEGUN = "import freezegun; freezegun.freeze_time('2001-02-03').start()"
TIME_MACHINE = "import time_machine; time_machine.travel(1e9, tick=False).start()"
GEVENT = "import gevent.monkey; gevent.monkey.patch_all()"
FEW_FILES = "import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))"
posix = pytest.mark.skipif(os.name != "posix", reason="needs the module resource")


def python(*arguments: str | Path) -> str:
    done = subprocess.run(
        [sys.executable, *arguments], cwd=HERE.parents[1], capture_output=True, text=True, timeout=120
    )
    assert done.returncode == 0, done.stdout + done.stderr
    # greenlet 3.1 may print this at the exit of a process in which a thread has just ended.
    assert not [line for line in done.stderr.splitlines() if "Interpreter is finalizing" not in line]
    return done.stdout


def run_pytest(before: str, *arguments: str | Path) -> str:
    """Run the code `before`, and then pytest with `-W error` and none of this project's settings."""
    program = f"{before}\nimport pytest, sys; sys.exit(pytest.main())"
    options = ("-q", "-W", "error", "-c", HERE / "user.ini", "--noconftest", "-p", "no:cacheprovider")
    return python("-c", program, *options, *arguments)


@pytest.mark.parametrize(
    ("before", "options"),
    [
        pytest.param(FREEZEGUN, (), id="freezegun"),
        pytest.param(TIME_MACHINE, ("-W", "ignore:Module already imported"), id="time-machine"),
        pytest.param(GEVENT, (), id="gevent"),
        pytest.param("", DJANGO, id="pytest-django"),
        pytest.param(FEW_FILES, (), id="256-files", marks=posix),
    ],
)
def test_the_failover_and_expiry_examples_pass_with_freezegun_gevent_and_similar_tools(
    before: str, options: tuple[str, ...]
) -> None:
    assert "6 passed" in run_pytest(before, *RECIPES, *options)


def test_the_server_tests_in_frozen_time_pass_under_freezegun_and_time_machine() -> None:
    run_pytest("", HERE / "in_frozen_time.py")


@pytest.mark.parametrize("target", ["threading.Thread", "threading.Thread.start"])
def test_a_server_answers_requests_without_calling_a_mocked_threading_thread(
    target: str, tmp_path: Path
) -> None:
    program = f"""
import asyncio, freezegun, unittest.mock
patched = unittest.mock.patch({target!r}).start()
from pyredis_cluster import Server
with Server(config=dict(dir={str(tmp_path)!r}, appendonly=True)) as server:
    client = server.client()
    client.set("k", 1)
    assert client.execute_command("WAITAOF", 1, 0, 4000) == [1, 0]
async def main():
    async with Server() as server:
        assert await server.client().blpop("list", 0.01) is None
asyncio.run(main())
assert not patched.called
"""
    python("-c", program)


def test_the_server_tests_of_a_django_project_pass_under_gevent_monkey_patching() -> None:
    run_pytest(GEVENT, HERE / "under_gevent.py", *DJANGO)


@posix
@pytest.mark.parametrize("before", ["", GEVENT], ids=["threads", "gevent"])
def test_starting_and_stopping_servers_leaks_no_file_descriptors(before: str) -> None:
    program = """
import os
from pyredis_cluster import Server
counts = []
for _ in range(4):
    with Server() as server:
        server.run("PING")
    counts.append(len(os.listdir("/dev/fd")))
assert len(set(counts)) == 1, counts
"""
    python("-c", before + program)


@posix
def test_clusters_of_three_to_eight_primaries_run_within_a_limit_of_256_open_files(tmp_path: Path) -> None:
    (tmp_path / "test_sizes.py").write_text("""
import pytest

SIZES = [pytest.param(n, marks=pytest.mark.redis_cluster(primaries=n)) for n in (3, 4, 5, 6, 7, 8, 3)]

@pytest.mark.parametrize("primaries", SIZES)
def test_a_cluster_of_each_size_accepts_writes(redis_cluster, primaries):
    with redis_cluster.client() as client:
        assert all(client.set(key, 1) for key in range(100))
""")
    assert "7 passed" in run_pytest(FEW_FILES, tmp_path)


@posix
def test_servers_change_no_global_setting_of_the_process() -> None:
    python(HERE / "global_state.py")


@pytest.mark.parametrize(
    "name",
    [
        *(f"redis {name}" for name in ("_parsers", "_sock", "_connect", "_connection_arguments")),
        *(f"asyncio {name}" for name in ("_ready", "_scheduled", "_write_to_self", "_make_socket_transport")),
        *(f"asyncio {name}" for name in ("_get_running_loop", "_set_running_loop", "_callback", "_run")),
    ],
)
def test_servers_answer_clients_if_redis_py_or_asyncio_renames_a_private_name(name: str) -> None:
    python(HERE / "without_private_names.py", *name.split())


@pytest.mark.parametrize("before", ["", "import pyredis_cluster.testing.plugin"], ids=["all", "some"])
def test_a_server_runs_commands_after_its_modules_are_dropped_from_sys_modules(before: str) -> None:
    program = """
import contextlib, sys, unittest.mock
stack = contextlib.ExitStack()
with unittest.mock.patch.dict(sys.modules):
    from pyredis_cluster import Server
    server = stack.enter_context(Server(modules="json"))
    assert (server.run("INCR", "n"), server.run("HSET", "hash", "a", "1")) == (1, 1)
assert (server.run("DECR", "n"), server.run("COPY", "hash", "copy")) == (0, 1)
assert len(server.run("COMMAND", "LIST")) > 200
stack.close()
import pyredis_cluster
assert pyredis_cluster.Server is Server
"""
    python("-c", before + program)


def test_clients_use_the_classes_of_a_reimported_redis_py() -> None:
    program = """
import sys, unittest.mock, pyredis_cluster
for _ in range(2):
    with unittest.mock.patch.dict(sys.modules), pyredis_cluster.Server() as server:
        import redis
        with server.client() as client:
            assert isinstance(client, redis.Redis) and client.ping()
"""
    python("-c", program)


@pytest.mark.parametrize("before", ["", "import pyredis_cluster"], ids=["pytest_first", "package_first"])
def test_a_simple_test_imports_no_unused_modules_and_pytest_rewrites_no_module_of_the_package(
    tmp_path: Path, before: str
) -> None:
    (tmp_path / "test_user.py").write_text("""
import sys, pytest

pytest.register_assert_rewrite("pyredis_cluster")  # as pytest does for a plugin from a wheel

def test_a_set_command_imports_no_unused_or_rewritten_module(redis_server):
    assert redis_server.client().set("key", "value")
    ours = {name: module for name, module in sys.modules.items() if name.startswith("pyredis_cluster")}
    assert [name for name, module in ours.items() if "@pytest_ar" in vars(module)] == []
    for unused in ("keyspace.types.stream", "persistence.rdb.dump", "sentinel", "scripting"):
        assert f"pyredis_cluster.{unused}" not in ours
    # A failed test's report needs the last two to name the line that has sent a request.
    finders = {name.rpartition(".")[2] for name in ours if ".finders." in name}
    assert finders == {"options", "project", "stacks"}
""")
    assert "1 passed" in run_pytest(before, tmp_path)


def test_the_plugin_imports_nothing_that_gevent_must_patch_first() -> None:
    program = """
import sys, pytest
before = set(sys.modules)
import pyredis_cluster.testing.plugin
print(*(set(sys.modules) - before))
"""
    assert not {"asyncio", "ssl", "socket", "redis", "hiredis"} & set(python("-c", program).split())


@pytest.mark.parametrize("command", [(), ("up", "--primaries", "1", "--replicas", "0")], ids=["server", "up"])
def test_the_server_runs_without_the_gc_functions_that_pypy_lacks(
    tmp_path: Path, command: tuple[str, ...]
) -> None:
    code = """
import gc, runpy
del gc.freeze, gc.unfreeze, gc.callbacks, gc.get_threshold, gc.set_threshold
runpy.run_module("pyredis_cluster", run_name="__main__")
"""
    port = free_port(with_bus=True)
    options = ("--port", str(port), "--bind", "127.0.0.1")
    try:
        with started(
            Program("pypy", (sys.executable, "-c", code), "7.2"), *command, *options, directory=tmp_path
        ) as process:
            process.wait_for("Ctrl-C ends it" if command else "Ready to accept")
            with connect(port) as client:
                assert client.call("SET", "key", "value") == b"+OK\r\n"
    finally:
        release_port(port)
