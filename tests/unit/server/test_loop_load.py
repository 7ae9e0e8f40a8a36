"""The fields of INFO about the event loop."""

from __future__ import annotations

import pytest

from tests.support.inloop import Peer, peer, serving, until


async def fields(client: Peer) -> dict[str, int]:
    text = (await client.call("INFO", "stats", "debug")).decode()
    pairs = (line.partition(":") for line in text.splitlines() if "eventloop" in line)
    return {name.replace("eventloop_", ""): int(value) for name, _, value in pairs}


@pytest.mark.both_loops
async def test_work_of_the_event_loop() -> None:
    async with serving(appendonly=True, hz=100) as server, peer(server) as client:
        before = await fields(client)
        runs = server.cron.runs
        for number in range(20):
            await client.call("SET", "k", str(number))
        client.writer.write(b"PING\r\n" * 500)
        for _ in range(500):
            await client.read()
        await until(lambda: server.cron.runs > runs)
        after = await fields(client)
        assert after["cycles"] >= before["cycles"] + 20 + server.cron.runs - runs
        for name in ("duration_sum", "duration_cmd_sum", "duration_aof_sum"):
            assert after[name] > before[name]
        assert after["duration_sum"] >= after["duration_cmd_sum"]
        assert after["duration_cron_sum"] > 0
        assert after["duration_max"] > 0
        assert after["cmd_per_cycle_max"] > 1
        await client.call("CONFIG", "RESETSTAT")
        assert (await fields(client))["cycles"] < 20


async def test_only_who_asks_by_name_sees_the_section_debug() -> None:
    async with serving() as server, peer(server) as client:
        assert b"# Debug" not in await client.call("INFO", "everything")
        assert b"# Debug" in await client.call("INFO", "everything", "debug")
