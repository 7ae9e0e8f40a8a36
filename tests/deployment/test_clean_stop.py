"""By default, a clean stop saves and a kill does not. `test_life_cycle.py` restarts each shape."""

import asyncio

import pytest

from pyredis_cluster import Server, SimulatedWorld
from pyredis_cluster.deployment.waiting import until
from tests.support.inloop import peer

pytest_plugins = ["pytester"]


def serve(folder, **directives):
    return Server(config={"dir": str(folder), **directives})


def read_keys(folder):
    with serve(folder) as server:
        return sorted(server.run("KEYS", "*"))


def test_a_kill_loses_the_data_however_long_the_server_has_run(redis_server):
    redis_server.run("MSET", *range(40_000))
    redis_server.clock.advance(seconds=7200)
    redis_server.kill()
    redis_server.start()
    assert redis_server.run("DBSIZE") == 0


@pytest.mark.parametrize(("line", "points"), [('save ""', ""), ("save 60 1", "60 1")])
def test_the_users_save_points_replace_the_default(tmp_path, line, points):
    (tmp_path / "redis.conf").write_text(line)
    with Server(config_file=tmp_path / "redis.conf") as server:
        assert server.client().config_get("save") == {"save": points}


def test_flushed_keys_do_not_come_back_after_a_kill(redis_server):
    redis_server.run("SET", "key", 1)
    redis_server.restart()
    redis_server.run("FLUSHALL")
    redis_server.kill()
    redis_server.start()
    assert redis_server.run("DBSIZE") == 0


def test_a_reset_empties_all_databases_without_saving():
    with Server() as server:
        for db in (0, 3, 15):
            server.client(db=db).set("key", 1)
        server.reset()
        assert server.client().info("keyspace") == {}
        assert not any("saved" in line for line in server.log)


@pytest.mark.parametrize(
    ("loop", "expected"), [("i < 3e6", [b"-1", b"1"]), ("true", [b"0", b"0"])], ids=["long", "endless"]
)
async def test_a_restart_saves_no_half_of_a_script(loop, expected):
    script = f"redis.call('decr', 'from') local i = 0 while {loop} do i = i + 1 end redis.call('incr', 'to')"
    threshold_ms = 50 if loop == "true" else 5000
    async with Server(config={"busy-reply-threshold": threshold_ms}) as server, peer(server.port) as client:
        server.run("MSET", "from", 0, "to", 0)
        server.run("SAVE")
        call = asyncio.ensure_future(client.call("EVAL", script, 0))
        await until(lambda: server.server.is_frozen, 5, "the script runs")
        await server.restart()
        await asyncio.gather(call, return_exceptions=True)
        assert server.run("MGET", "from", "to") == expected


def test_a_simulated_host_saves_when_it_stops():
    async def main():
        await host.start()
        await (await world.connect(host)).call("SET", "key", "kept")
        host.stop()
        await host.start()
        return await (await world.connect(host)).call("GET", "key")

    with SimulatedWorld(seed=1) as world:
        host = world.host()
        assert world.run(main()) == b"kept"


def test_the_end_of_a_block_saves_changes_to_the_users_folder(tmp_path):
    with serve(tmp_path) as server:
        server.run("SET", "first", 1)
    with serve(tmp_path, save="") as server:
        server.run("SET", "lost", 1)
    saved = (tmp_path / "dump.rdb").stat()
    assert read_keys(tmp_path) == [b"first"]
    assert (tmp_path / "dump.rdb").stat().st_mtime_ns == saved.st_mtime_ns


async def test_the_end_of_an_async_block_saves_too(tmp_path):
    async with serve(tmp_path) as server:
        server.run("SET", "key", "kept")
    async with serve(tmp_path) as server:
        assert server.run("GET", "key") == b"kept"


def test_the_end_of_a_block_fails_if_the_data_cannot_be_saved(tmp_path):
    def write():
        with serve(tmp_path) as server:
            server.run("SET", "key", 1)
            (tmp_path / "dump.rdb").mkdir()

    with pytest.raises(RuntimeError, match="cannot save its data"):
        write()


@pytest.mark.level(2)
def test_tests_with_the_fixture_leave_the_users_dump_alone(tmp_path, pytester):
    with serve(tmp_path) as server:
        server.run("SET", "precious", 1)
    pytester.makepyfile(f"""
        import pytest

        @pytest.mark.parametrize("round", range(2))
        @pytest.mark.redis_server(config={{"dir": {str(tmp_path)!r}}})
        def test_flush(redis_server, round):
            assert redis_server.client().keys() == [b"precious"]
            redis_server.client().flushall()
            redis_server.client().set("other", 1)
    """)
    pytester.runpytest_subprocess("-p", "no:asyncio").assert_outcomes(passed=2)
    assert read_keys(tmp_path) == [b"precious"]
