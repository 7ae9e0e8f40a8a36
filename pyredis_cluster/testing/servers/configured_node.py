"""Servers with a configuration file that they can rewrite: sentinels, and the servers they watch."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pyredis_cluster.config.command_line import CommandLine
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.loader import load
from pyredis_cluster.sentinel.state import SentinelState
from pyredis_cluster.testing.servers.node import Node, SharedResources
from pyredis_cluster.testing.settings import DirectiveValue, directive_lines, set_directives
from pyredis_cluster.testing.simulation.disk import SimulatedDisk

_CONFIG_FILE = "/redis.conf"

_REAL_PACE_FROM_MS = 1000
"""From this `down-after-milliseconds` upwards, a sentinel pings as seldom as a real one does."""


class ConfiguredNode(Node):
    """A server that starts from a configuration file in memory, and so keeps its role after a restart.

    Sentinels make a server rewrite this file when they change its role. Raises ValueError for invalid
    directives.
    """

    _is_sentinel = False

    def __init__(
        self, surroundings: SharedResources, port: int, directives: Mapping[str, DirectiveValue]
    ) -> None:
        super().__init__(surroundings, port, directives)
        set_directives(Config(), self.directives)  # Only to raise ValueError for invalid directives now.
        self._sentinel_lines: list[str] = []
        self._write_config_file()

    def _write_config_file(self) -> None:
        """Write the directives and the `sentinel` lines to the configuration file."""
        assert isinstance(self._disk, SimulatedDisk)
        lines = [line for name, value in self.directives.items() for line in directive_lines(name, value)]
        file = self._disk.create(_CONFIG_FILE)
        file.write(b"\n".join([*lines, *map(str.encode, self._sentinel_lines), b""]))
        file.close()

    def _configured(self) -> Config:
        """Build the configuration from the node's configuration file, which the server may have rewritten."""
        assert isinstance(self._disk, SimulatedDisk)
        return load(CommandLine(config_file=_CONFIG_FILE, sentinel=self._is_sentinel), self._disk.read)

    def _delete_files(self, *, only_snapshot: bool) -> None:
        """Delete files as `Node` does. If all are deleted, write the original configuration file again."""
        super()._delete_files(only_snapshot=only_snapshot)
        if not only_snapshot:
            self._write_config_file()


class SentinelNode(ConfiguredNode):
    """A sentinel in the test's own process."""

    _is_sentinel = True

    def __init__(
        self,
        surroundings: SharedResources,
        port: int,
        directives: Mapping[str, DirectiveValue],
        lines: Iterable[str],
        *,
        pace_ms: int,
    ) -> None:
        """Create a sentinel. `lines` are the configuration lines that begin with `sentinel`.

        The sentinel publishes its hello message every `pace_ms` milliseconds. If `down-after-milliseconds` is
        below a second, it also pings servers and queries other sentinels that often. Otherwise it does these
        as seldom as a real sentinel, so that an outage lasts as long as in production.
        """
        super().__init__(surroundings, port, directives)
        self._pace_ms = pace_ms
        self.set_lines(lines)

    def set_lines(self, lines: Iterable[str]) -> None:
        """Replace the `sentinel` lines of the configuration file. They take effect at the next start."""
        self._sentinel_lines = list(lines)
        self._write_config_file()

    def _on_started(self) -> None:
        """After each start, shorten the intervals of the sentinel's periodic messages (see `__init__`)."""
        state, pace_ms = self.view, self._pace_ms
        state.periods.publish_period_ms = pace_ms
        if self._has_short_timeout:
            state.periods.ping_period_ms = state.periods.ask_period_ms = pace_ms
            state.settings.busy_info_period_ms = pace_ms
            state.periods.info_period_ms = 2 * pace_ms

    @property
    def _has_short_timeout(self) -> bool:
        """Whether `down-after-milliseconds` is below a second for any primary that this sentinel monitors."""
        return any(primary.down_after_ms < _REAL_PACE_FROM_MS for primary in self.view.masters.values())

    @property
    def view(self) -> SentinelState:
        """The state of the running sentinel. Raises RuntimeError if it is down."""
        sentinel = self.server.sentinel
        assert sentinel is not None
        return sentinel.core.state
