"""The pytest plugin that puts the adapter in the place of fakeredis for one session."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from weakref import WeakKeyDictionary

import pytest

from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.fakeredis_adapter.importer import Importer
from pyredis_cluster.testing.fakeredis_adapter.servers import FakeServer, Servers
from pyredis_cluster.testing.fixtures.ini import options_of
from pyredis_cluster.testing.loop_thread import SHARED


class AdapterHooks:
    """The plugin of `--redis-replace-fakeredis`. Raises UsageError."""

    def __init__(self, config: pytest.Config) -> None:
        if "fakeredis" in sys.modules:
            raise pytest.UsageError(
                "--redis-replace-fakeredis: a plugin has imported fakeredis before it could be replaced."
                " Load that plugin later, with `pytest_plugins` in conftest.py"
            )
        try:
            self._servers = FakeServer._servers = Servers(options_of(config, "redis_server", {}))
        except ValueError as error:
            raise pytest.UsageError(str(error)) from None
        self._first_data: dict[str, WeakKeyDictionary[FakeServer, Checkpoint]] = {}
        importer = Importer()
        sys.meta_path.insert(0, importer)
        config.add_cleanup(importer.remove)
        config.add_cleanup(self._servers.close)

    @pytest.fixture(autouse=True)
    def _fakeredis_servers(self, request: pytest.FixtureRequest) -> Iterator[None]:
        """Let a test that a bug finder repeats begin with the data of its first run.

        Nothing else is reset, because fakeredis keeps data from one test to the next.
        """
        self._servers.stop_unused()
        if (first_data := self._first_data.get(request.node.nodeid)) is not None:
            for data in list(first_data.values()):
                SHARED.call(data.restore)
        elif request.config.pluginmanager.has_plugin("redis_fault_attempts"):
            self._record(request.node.nodeid)
        yield
        self._servers.on_start = None

    def _record(self, test: str) -> None:
        first_data = self._first_data[test] = WeakKeyDictionary()

        def record(fake: FakeServer) -> None:
            first_data[fake] = SHARED.call(Checkpoint, fake._server.deployment)

        self._servers.on_start = record
        for fake in self._servers.in_use():
            record(fake)
