"""Sentinels and their servers show each client the addresses of `cluster-announce-to-clients`."""

from __future__ import annotations

import pytest

from pyredis_cluster.execution.clients.announced_addresses import AnnouncedAddresses
from pyredis_cluster.sentinel.announcing import announced_payload
from tests.support.virtual import PORT, VirtualPeer, World, run
from tests.unit.server.sentinel.test_driver import Stage

RULES = "* box:+10000"


@pytest.mark.parametrize(
    ("payload", "shown"),
    [
        (b"m ::1 7000 ::1 7001", b"m box 7010 box 7011"),
        (b"m 10.0.0.9 7000 ::1 7001", b"m 10.0.0.9 7000 box 7011"),
        (b"master 007 ::1 7000 #quorum 2/2", b"master 007 box 7010 #quorum 2/2"),
        (b"slave [::1]:7001 ::1 7001 @ 007 ::1 7000", b"slave box:7011 box 7011 @ 007 box 7010"),
        (b"sentinel id ::1 0 @ m ::1 7000", b"sentinel id ::1 0 @ m box 7010"),
        (b"master m ::1 7000 ip ::1 port 7003 for id", b"master m box 7010 ip box port 7013 for id"),
        (b"#tilt mode entered", b"#tilt mode entered"),
    ],
)
def test_payload(payload: bytes, shown: bytes) -> None:
    assert announced_payload(payload, AnnouncedAddresses(frozenset(["::1"]), "box", 10)) == shown


def test_a_sentinel_translates_replies_and_events_but_not_its_files() -> None:
    lines = [
        f"cluster-announce-to-clients {RULES}",
        "sentinel monitor m 127.0.0.1 7000 2",
        "sentinel known-replica m 127.0.0.1 7001",
        f"sentinel known-sentinel m 127.0.0.1 7002 {'a' * 40}",
    ]
    ports = {
        "SENTINEL GET-MASTER-ADDR-BY-NAME m": b"17000",
        "SENTINEL MASTER m": b"17000",
        "SENTINEL MASTERS": b"17000",
        "SENTINEL REPLICAS m": b"box:17001",
        "SENTINEL SLAVES m": b"box:17001",
        "SENTINEL SENTINELS m": b"17002",
        "INFO sentinel": b"box:17000",
    }

    async def scenario(world: World) -> None:
        stage = Stage(world, "\n".join(lines))
        client = await stage.begin()
        for request, port in ports.items():
            reply = await client.call(*request.split())
            assert port in reply
            assert b"127.0.0.1" not in reply
        await client.call("PSUBSCRIBE", "+sd*")
        assert b" m box 17000" in await client.frame()
        assert lines[1] in stage.file
        assert "box" not in stage.log

    run(scenario)


@pytest.mark.parametrize("version", ["6.2", "7.2", "8.8"])
def test_a_server_translates_replicas_except_for_sentinels(version: str) -> None:
    async def scenario(world: World) -> None:
        server = await world.serve(
            cluster_announce_to_clients=RULES,
            redis_version=version,
            repl_diskless_sync=True,
            protected_mode=False,
        )
        local_client = await world.peer(server)
        client = VirtualPeer()
        await world.client_network().connect(lambda: client, "10.0.0.1", PORT)
        replica = await world.replica(server)
        await replica.call("REPLCONF", "ip-address", "127.0.0.1")
        await replica.full_sync()
        assert b"ip=box,port=16380," in await client.call("INFO", "replication")
        assert b"16380" in await client.call("ROLE")
        assert b"ip=127.0.0.1,port=6380," in await local_client.call("INFO")
        await client.call("CLIENT", "SETNAME", "sentinel-aaaaaaaa-cmd")
        assert b"ip=127.0.0.1,port=6380," in await client.call("INFO")

    run(scenario)
