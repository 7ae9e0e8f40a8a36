"""The pytest plugin that puts the adapter in the place of fakeredis for one session."""

from __future__ import annotations

import sys

import pytest

from pyredis_cluster.testing.fakeredis_adapter.importer import Importer
from pyredis_cluster.testing.fakeredis_adapter.servers import FakeServer, Servers
from pyredis_cluster.testing.fixtures.ini import read_fixture_options


class AdapterHooks:
    """The plugin of `--redis-replace-fakeredis`. Raises UsageError."""

    def __init__(self, config: pytest.Config) -> None:
        if "fakeredis" in sys.modules:
            raise pytest.UsageError(
                "--redis-replace-fakeredis: a plugin has imported fakeredis before it could be replaced."
                " Load that plugin later, with `pytest_plugins` in conftest.py"
            )
        try:
            self._servers = FakeServer._servers = Servers(read_fixture_options(config, "redis_server", {}))
        except ValueError as error:
            raise pytest.UsageError(str(error)) from None
        importer = Importer()
        sys.meta_path.insert(0, importer)
        config.add_cleanup(importer.remove)
        config.add_cleanup(self._servers.close)

    @pytest.fixture(autouse=True)
    def _fakeredis_servers(self) -> None:
        """Stop unused servers. Nothing is reset, because fakeredis keeps data from one test to the next."""
        self._servers.begin_test()
