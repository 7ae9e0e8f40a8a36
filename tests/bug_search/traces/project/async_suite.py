"""Tests of async_shop.py, on the event loop of the module that the variable LOOP names."""

import asyncio
import importlib
import os

import pytest
import shop
from async_shop import Shop

each_effect = pytest.mark.parametrize(
    "name",
    ["use_open_connection", "connect", "use_unix_socket", "send_datagram", "run_program", "write_in_thread"],
)


@pytest.fixture
def run():
    with asyncio.Runner(loop_factory=importlib.import_module(os.environ["LOOP"]).new_event_loop) as runner:
        yield runner.run


@pytest.fixture
def store(run, request):
    shop.store.set("stock", 1)
    store = Shop()
    # On uvloop, an open connection alone would keep the search from making any extra call.
    run(store.open(with_link="open_connection" in request.node.name))
    yield store
    run(store.close())


async def buy(store, on_sale, on_sold_out):
    await store.buy(getattr(store, on_sale), getattr(store, on_sold_out))


@each_effect
def test_the_sale_branch_has_an_effect(run, store, name):
    run(buy(store, name, "do_nothing"))


@each_effect
def test_only_the_sold_out_branch_has_an_effect(run, store, name):
    run(buy(store, "do_nothing", name))


def test_neither_branch_has_an_effect(run, store):
    run(buy(store, "do_nothing", "do_nothing"))
