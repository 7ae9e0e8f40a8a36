"""Programs exempt objects from garbage collection, until many of the exempted clients have left."""

from __future__ import annotations

import asyncio
import contextlib
import gc
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from pyredis_cluster.cli import garbage_collection


class FakeConnection:
    """Stands for the connection of a client."""


class FakeCollector:
    """Replaces the module `gc`, so that the tests do not change how garbage is collected in their process."""

    def __init__(self) -> None:
        self.callbacks: list[object] = []
        self.calls: list[str] = []
        self.get_threshold = gc.get_threshold

    def __getattr__(self, name: str) -> object:
        return lambda *arguments: self.calls.append(name)


@pytest.fixture
def collector(monkeypatch: pytest.MonkeyPatch) -> FakeCollector:
    collector = FakeCollector()
    monkeypatch.setattr(garbage_collection, "gc", collector)
    return collector


@pytest.fixture
def loop() -> Iterator[asyncio.AbstractEventLoop]:
    loop = asyncio.new_event_loop()
    yield loop
    loop.close()


def _collect(
    collector: FakeCollector, monkeypatch: pytest.MonkeyPatch, *, generation: int, ms: int
) -> list[str]:
    """Tell the tested code of a collection that took `ms`. Returns which functions of `gc` it then called."""
    times = iter((0, ms * 1_000_000))
    monkeypatch.setattr(garbage_collection, "time", SimpleNamespace(perf_counter_ns=lambda: next(times)))
    collector.calls.clear()
    for phase in ("start", "stop"):
        for callback in list(collector.callbacks):
            callback(phase, {"generation": generation})
    return collector.calls


def test_gc_freeze_is_called_only_after_a_slow_full_collection(
    collector: FakeCollector, loop: asyncio.AbstractEventLoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    garbage_collection.ShortCollections(loop, []).begin()
    assert _collect(collector, monkeypatch, generation=2, ms=1) == []
    assert _collect(collector, monkeypatch, generation=1, ms=9) == []
    assert _collect(collector, monkeypatch, generation=2, ms=9) == ["freeze"]


def test_gc_is_unfrozen_and_run_when_many_disconnected_clients_stay_in_memory(
    collector: FakeCollector, loop: asyncio.AbstractEventLoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(garbage_collection, "_HAS_CYCLIC_TRANSPORTS", False)
    in_memory = [FakeConnection() for _ in range(10_000)]
    sessions = dict.fromkeys([*in_memory, *(FakeConnection() for _ in range(10_000))])
    server = SimpleNamespace(clients=SimpleNamespace(connections=sessions))
    garbage_collection.ShortCollections(loop, [server]).begin()
    _collect(collector, monkeypatch, generation=2, ms=9)
    while len(sessions) > 1:
        sessions.popitem()
    _collect(collector, monkeypatch, generation=2, ms=9)
    loop.run_until_complete(asyncio.sleep(0))
    assert collector.calls == ["freeze"]
    sessions.clear()
    _collect(collector, monkeypatch, generation=2, ms=9)
    loop.run_until_complete(asyncio.sleep(0))
    assert collector.calls == ["freeze", "unfreeze", "collect"]


def test_transports_that_outlive_their_connections_count_as_disconnected_clients(
    collector: FakeCollector, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(garbage_collection, "_HAS_CYCLIC_TRANSPORTS", True)
    clients = SimpleNamespace(connections={})
    calls = []
    with contextlib.closing(asyncio.SelectorEventLoop()) as loop:
        garbage_collection.ShortCollections(loop, [SimpleNamespace(clients=clients)]).begin()
        for _ in range(4):
            clients.connections = dict.fromkeys(FakeConnection() for _ in range(5000))
            _collect(collector, monkeypatch, generation=2, ms=9)
            loop.run_until_complete(asyncio.sleep(0))
            calls.append(collector.calls.copy())
    assert calls == [["freeze"], ["freeze"], ["freeze", "unfreeze", "collect"], ["freeze"]]


def test_gc_callback_removes_itself_at_the_first_collection_after_the_event_loop_closes(
    collector: FakeCollector, loop: asyncio.AbstractEventLoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    garbage_collection.ShortCollections(loop, []).begin()
    loop.close()
    assert _collect(collector, monkeypatch, generation=2, ms=9) == []
    assert collector.callbacks == []
