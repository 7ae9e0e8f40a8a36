"""The sender of a request is found, although its thread goes on while the stacks are read."""

import asyncio
import itertools
import sys
import threading

import pytest
import redis.asyncio

from pyredis_cluster.finders.senders import find_sender_stacks
from pyredis_cluster.interpreter import real_time

LIMIT_S = 30


class Sender:
    """A task in another thread that stays in a GET. It is running and suspended by turns."""

    def __init__(self, url):
        self._url = url
        self._has_paused = threading.Semaphore(0)
        self._may_continue = threading.Semaphore(0)
        self._is_done = False
        self.pauses_halfway = False
        self._thread = threading.Thread(target=asyncio.run, args=(self._main(),))
        self._thread.start()
        assert self._has_paused.acquire(timeout=LIMIT_S)

    def switch(self):
        """Suspend the task if it is running, or else resume it. With `pauses_halfway`, do half of that."""
        self._may_continue.release()
        assert self._has_paused.acquire(timeout=LIMIT_S)

    def close(self):
        self._is_done = True
        self._may_continue.release()
        self._thread.join(LIMIT_S)

    async def _main(self):
        sys.setprofile(self._trace)
        async with redis.asyncio.from_url(self._url) as client:
            self.address = (await client.client_info())["addr"]
            client.set_response_callback("GET", self._linger)
            await self._read_stock(client)

    async def _read_stock(self, client):
        await client.get("stock")

    async def _linger(self, reply, **options):
        while not self._is_done:
            self._pause()
            asyncio.get_running_loop().call_soon(self._pause)
            await asyncio.sleep(0)

    def _trace(self, frame, event, argument):
        if self.pauses_halfway and frame.f_code.co_name == "_read_stock":
            self._pause()

    def _pause(self):
        self._has_paused.release()
        assert self._is_done or self._may_continue.acquire(timeout=LIMIT_S)


@pytest.fixture
def sender(redis_server):
    sender = Sender(redis_server.url)
    yield sender
    sender.close()


def is_whole(stack):
    return {"_main", "_read_stock"} <= {frame.f_code.co_name for frame in stack}


def find_with_switch(sender, step):
    """Find the sender's stacks, and switch it at this call or return. None if there are fewer steps."""
    steps = itertools.count()

    def switch_if_due(*event):
        if next(steps) == step:
            sender.switch()

    sys.setprofile(switch_if_due)
    try:
        stacks = find_sender_stacks(sender.address)
    finally:
        sys.setprofile(None)
    return stacks if next(steps) > step else None


@pytest.mark.level(2)
@pytest.mark.parametrize("change", ["suspended", "resumed"])
def test_the_whole_stack_of_a_task_is_found_whenever_it_is_suspended_or_resumed(sender, change):
    if change == "resumed":
        sender.switch()
    for step in itertools.count():
        stacks = find_with_switch(sender, step)
        if stacks is None:
            break
        assert list(map(is_whole, stacks)) == [True], step
        sender.switch()
    assert step > 0


@pytest.mark.parametrize("change", ["suspended", "resumed"])
def test_the_lookup_waits_for_a_task_that_is_only_partly_suspended_or_resumed(sender, change, monkeypatch):
    if change == "resumed":
        sender.switch()
    sender.pauses_halfway = True
    sender.switch()
    monkeypatch.setattr(real_time, "blocking_sleep", lambda seconds: sender.switch())
    assert list(map(is_whole, find_sender_stacks(sender.address))) == [True]


def test_a_blocking_cluster_pipeline_is_the_sender_for_all_nodes_while_it_reads_from_one(redis_cluster):
    is_found = []

    def look_up_all_nodes(reply, **options):
        for address in addresses:
            stacks = find_sender_stacks(address)
            is_found.append([read_all.__code__ in [frame.f_code for frame in stack] for stack in stacks])

    def read_all():
        client.pipeline().get("a").get("b").get("c").execute()

    with redis.RedisCluster.from_url(redis_cluster.url) as client:
        nodes = [client.get_node_from_key(key).redis_connection for key in "abc"]
        addresses = {node.client_info()["addr"] for node in nodes}
        nodes[0].set_response_callback("GET", look_up_all_nodes)
        read_all()
    assert is_found == [[True]] * 3
