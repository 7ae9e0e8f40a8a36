"""Servers for a whole pytest session, which the application under test finds in environment variables."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from pyredis_cluster.testing.environment import Endpoints
from pyredis_cluster.testing.hosted import Hosted
from pyredis_cluster.testing.pool import Pool
from pyredis_cluster.testing.sentinel_group import SentinelGroup


class ApplicationServers:
    """A pytest plugin that resets the servers of the application before and after every test."""

    def __init__(self) -> None:
        self.pool = Pool()
        self._environment = pytest.MonkeyPatch()
        self.servers: list[Hosted[Any]] = []

    def start(self, kind: type[Any], options: Mapping[str, Any], templates: Mapping[str, str]) -> None:
        """Start servers of the class `kind`, and set the variables. Raises ValueError and StartError."""
        servers = self.pool.pin(kind, options)
        self.servers.append(servers)
        for name, value in self.pool.thread.call(_endpoints, servers).variables(templates).items():
            self._environment.setenv(name, value)

    def close(self) -> None:
        """Stop all servers, and give the variables their earlier values."""
        self.pool.close()
        self._environment.undo()

    @pytest.fixture(autouse=True)
    def _reset_application_servers(self) -> Iterator[None]:
        # Fixtures of a wider scope run between two tests. They need servers that work, and may leave data.
        self._reset()
        yield
        self._reset()

    def _reset(self) -> None:
        for servers in self.servers:
            self.pool.reset(servers)
            servers.surroundings.log.clear()


def _endpoints(servers: Hosted[Any]) -> Endpoints:
    first = servers.nodes[0]
    access: dict[str, Any] = {"password": first.password or "", "certificates": first.certificates}
    if isinstance(servers, SentinelGroup):
        return Endpoints(
            servers.addresses, sentinels=servers.sentinel_addresses, master_name=servers.master_name, **access
        )
    return Endpoints([(node.host, node.port) for node in servers.nodes], **access)
