"""The pytest plugin that replaces fakeredis with our adapter for one session."""

from __future__ import annotations

import sys

import pytest

from pyredis_cluster.server.errors import StartError
from pyredis_cluster.testing.fakeredis_adapter.importer import Importer
from pyredis_cluster.testing.fakeredis_adapter.servers import FakeServer, Servers
from pyredis_cluster.testing.fixtures import open_files
from pyredis_cluster.testing.fixtures.ini import read_fixture_options


class AdapterHooks:
    """The pytest plugin for `--redis-replace-fakeredis`. It makes `import fakeredis` give the adapter.

    Raises UsageError if fakeredis has already been imported, or if the ini options are invalid.
    """

    def __init__(self, config: pytest.Config) -> None:
        if "fakeredis" in sys.modules:
            raise pytest.UsageError(
                "--redis-replace-fakeredis: a plugin has imported fakeredis before it could be replaced."
                " Load that plugin later, with `pytest_plugins` in conftest.py"
            )
        try:
            self.servers = FakeServer._servers = Servers(read_fixture_options(config, "redis_server", {}))
        except (ValueError, StartError) as error:
            raise pytest.UsageError(str(error)) from None
        open_files.raise_limit(config)
        importer = Importer()
        sys.meta_path.insert(0, importer)
        config.add_cleanup(importer.remove)
        config.add_cleanup(self.servers.close)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        """Before each test, release unused servers. The others keep their data, as in fakeredis."""
        self.servers.release_unused()
