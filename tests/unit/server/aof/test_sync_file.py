"""Valkey 9.1 uses the file of a full sync as the base of its AOF, where other versions rewrite the AOF."""

import asyncio
import errno

import pytest

from tests.support.virtual import run
from tests.support.virtual_primary import following, info, rdb

VALKEY = {"valkey_version": "9.1", "appendonly": True}


async def check_files(world, link, client, *, rewrites, has_dump):
    """Check how the AOF was made, and that it has the snapshot and the stream after a power failure."""
    link.stream(("INCR", "n"))
    await asyncio.sleep(3)
    [host] = world.hosts
    assert (await info(client, "persistence"))["aof_rewrites"] == str(rewrites)
    assert host.disk.exists(host.server.config.path("dbfilename")) == has_dump
    assert len(host.disk.names(host.server.config.in_directory("appendonlydir"))) == 3
    host.lose_power()
    client = await world.peer(await host.start())
    assert await client.call("GET", "n") == b"$1\r\n8\r\n"


@pytest.mark.parametrize(
    ("directives", "rewrites", "has_dump"),
    [
        ({}, 0, False),
        ({"valkey_version": "9.0"}, 1, True),
        ({"aof_use_rdb_preamble": False}, 1, True),
        ({"repl_diskless_load": "swapdb"}, 1, False),
    ],
)
def test_the_aof_after_a_full_sync(directives, rewrites, has_dump):
    async def scenario(world):
        _, _, link, client = await following(world, "SET n 7", **VALKEY | directives)
        await check_files(world, link, client, rewrites=rewrites, has_dump=has_dump)

    run(scenario)


@pytest.mark.parametrize("suffix", [".incr.aof", ".manifest"])
def test_a_disk_error_leads_to_a_rewrite(monkeypatch, suffix):
    async def scenario(world):
        server, primary, link, client = await following(world, "SET n 1", **VALKEY)
        create = server.disk.create

        def fail_once(path):
            if not path.endswith(suffix):
                return create(path)
            monkeypatch.undo()
            raise OSError(errno.EIO, "Input/output error")

        monkeypatch.setattr(server.disk, "create", fail_once)
        link.cut()
        link = await primary.full_sync(rdb("SET n 7"))
        await check_files(world, link, client, rewrites=1, has_dump=True)

    run(scenario)
