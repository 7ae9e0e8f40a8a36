"""The pool that resets servers after a test and reuses them in later tests."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest

from pyredis_cluster import Server
from pyredis_cluster.testing.fixtures.pool import Pool
from tests.support.wire import RawClient, encode


class Servers:
    """Fake servers that record which of their methods the pool calls."""

    def __init__(self, name: str = "", *, resets: bool = True) -> None:
        self.name = name
        self.resets = resets
        self.done: list[str] = []

    async def start(self) -> None:
        self.done.append("start")

    async def reset(self) -> None:
        self.done.append("reset")
        if not self.resets:
            raise TimeoutError

    async def stop(self) -> None:
        self.done.append("stop")


@pytest.fixture
def pool() -> Iterator[Pool]:
    pool = Pool()
    yield pool
    pool.close()


def test_same_options_get_the_same_again(pool: Pool) -> None:
    with pool.lend(Servers, {"name": "one"}) as first:
        pass
    with pool.lend(Servers, {"name": "other"}) as other:
        assert other is not first
    with pool.lend(Servers, {"name": "one"}) as again:
        assert again is first
    assert first.done == ["start", "reset"]


def test_two_at_once_are_two(pool: Pool) -> None:
    with pool.lend(Servers, {}) as first, pool.lend(Servers, {}) as second:
        assert first is not second
    pool.close()
    assert first.done == second.done == ["start", "stop"]


def test_one_that_cannot_be_reset_is_replaced(pool: Pool) -> None:
    with pool.lend(Servers, {"resets": False}) as first:
        pass
    warned = pytest.warns(RuntimeWarning, match="could not be reset")
    with warned, pool.lend(Servers, {"resets": False}) as second:
        assert second is not first
    assert first.done == ["start", "reset", "stop"]


def test_a_dead_server_with_real_files_is_replaced_without_a_warning(pool: Pool, tmp_path) -> None:
    for _ in range(2):
        with pool.lend(Server, {"config": {"dir": tmp_path}}) as server:
            assert server.nodes[0].is_up
            pool.thread.call(server.nodes[0].kill)


def test_those_wanted_longest_ago_make_room(pool: Pool) -> None:
    lent = []
    for name in "abcd":
        with pool.lend(Servers, {"name": name}) as servers:
            lent.append(servers)
    with pool.lend(Servers, {"name": "a"}) as again:
        assert again is lent[0]
    with pool.lend(Servers, {"name": "e"}):
        pass
    assert [servers.done[-1] for servers in lent] == ["reset", "stop", "start", "start"]


def test_large_groups_leave_room_for_the_next(pool: Pool) -> None:
    def group(size: int) -> Servers:
        servers = Servers()
        servers.nodes = [None] * size
        return servers

    lent = []
    for size in (6, 8, 10, 20):
        with pool.lend(group, {"size": size}) as servers:
            lent.append(servers)
        if size == 10:
            assert [each.done[-1] for each in lent] == ["stop", "start", "start"]
    assert [each.done[-1] for each in lent] == ["stop", "stop", "stop", "start"]
    with pool.lend(group, {"size": 1}):
        assert lent[-1].done[-1] == "stop"


@pytest.mark.slow
def test_servers_with_kept_data_are_not_pushed_out() -> None:
    with contextlib.closing(Pool(keeps_data=True)) as pool:
        lent = []
        for seed in range(7):
            with pool.lend(Server, {"seed": seed}) as server:
                lent.append(server.nodes[0])
                if not seed:
                    pool.thread.call(lent[0].run, "SET", "key", "kept")
        assert not lent[1].is_up
        with pool.lend(Server, {"seed": 0}) as server:
            assert pool.thread.call(server.nodes[0].run, "GET", "key") == b"kept"
    assert not lent[0].is_up


def test_requests_that_wait_for_a_paused_server_do_not_reach_the_next_test(pool: Pool) -> None:
    with pool.lend(Server, {}) as server:
        node = server.nodes[0]
        pool.thread.call(node.pause)
        client = RawClient(node.port)
        client.send_bytes(encode(["SET", "key", "late"]) * 1500)
    with client, pool.lend(Server, {}):
        assert {client.read() for _ in range(1500)} == {b"+OK\r\n"}
        assert client.call("DBSIZE") == b":0\r\n"
