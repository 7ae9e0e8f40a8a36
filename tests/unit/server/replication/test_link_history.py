"""The fields of INFO about a replica's attempts to reach its primary, from Redis 8.2 on."""

from pyredis_cluster.replication.replica import LinkHistory
from tests.support.inloop import peer, serving, until


def test_times_without_a_link_add_up():
    history = LinkHistory()
    history.came_up(100)
    history.went_down(110)
    history.came_up(113)
    history.went_down(120)
    assert history.total_down_s(124) == 7


async def test_attempts_are_counted():
    options = {"redis_version": "8.6", "repl_diskless_sync_delay": 0, "hz": 100}
    async with serving(**options) as primary, serving(**options) as replica, peer(replica) as client:
        roles = replica.state.replication_roles
        await client.call("REPLICAOF", "127.0.0.1", primary.port)
        await until(lambda: roles.is_link_up)
        await client.call("CLIENT", "KILL", "TYPE", "master")
        await until(lambda: primary.state.statistics.sync_partial_ok and roles.is_link_up)
        shown = await client.call("INFO", "replication")
        assert b"current_sync_attempts:1\r\nmaster_total_sync_attempts:2\r\nmaster_link_up_since" in shown
