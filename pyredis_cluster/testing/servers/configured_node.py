"""Servers with a configuration file that they can rewrite: sentinels, and the servers they watch."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pyredis_cluster.config.command_line import CommandLine
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.loader import load
from pyredis_cluster.sentinel.periods import Periods
from pyredis_cluster.sentinel.state import SentinelState
from pyredis_cluster.testing.servers.node import Node, SharedResources
from pyredis_cluster.testing.settings import DirectiveValue, directive_lines, set_directives
from pyredis_cluster.testing.simulation.disk import SimulatedDisk

_FILE = "/redis.conf"

_REAL_PACE_FROM_MS = 1000


class ConfiguredNode(Node):
    """A server that starts from a configuration file in memory, and so keeps its role after a restart.

    Raises ValueError for directives that are refused.
    """

    _is_sentinel = False

    def __init__(
        self, surroundings: SharedResources, port: int, directives: Mapping[str, DirectiveValue]
    ) -> None:
        super().__init__(surroundings, port, directives)
        set_directives(Config(), self.directives)
        self._lines: list[str] = []
        self._write_file()

    def _write_file(self) -> None:
        """Write the directives and the `sentinel` lines to the configuration file."""
        assert isinstance(self._disk, SimulatedDisk)
        lines = [line for name, value in self.directives.items() for line in directive_lines(name, value)]
        file = self._disk.create(_FILE)
        file.write(b"\n".join([*lines, *map(str.encode, self._lines), b""]))
        file.close()

    def _configured(self) -> Config:
        assert isinstance(self._disk, SimulatedDisk)
        return load(CommandLine(config_file=_FILE, sentinel=self._is_sentinel), self._disk.read)

    def _delete_files(self, *, only_snapshot: bool) -> None:
        super()._delete_files(only_snapshot=only_snapshot)
        if not only_snapshot:
            self._write_file()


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

        The sentinel sends hellos every `pace_ms` milliseconds. If `down-after-milliseconds` is below a
        second, it also pings servers and queries other sentinels that often. From a second up it has the pace
        of a real sentinel, so that an outage lasts as long as in production.
        """
        super().__init__(surroundings, port, directives)
        self._pace_ms = pace_ms
        self.set_lines(lines)

    def set_lines(self, lines: Iterable[str]) -> None:
        """Replace the `sentinel` lines of the configuration file. They take effect at the next start."""
        self._lines = list(lines)
        self._write_file()

    def _started(self) -> None:
        """Set how often the sentinel pings."""
        state, pace_ms = self.view, self._pace_ms
        state.periods.publish_period_ms = pace_ms
        if self._has_short_timeout:
            state.periods.ping_period_ms = state.periods.ask_period_ms = pace_ms
            state.settings.busy_info_period_ms = pace_ms
            self.hurry_info(True)

    def _hurry(self, on: bool) -> None:
        self.hurry_info(on)

    def hurry_info(self, on: bool) -> None:
        """Set how often the sentinel sends INFO to the servers.

        With `on` it polls quickly, to notice soon that a server is back. Otherwise it polls every 10 s, as
        Redis does, unless `down-after-milliseconds` is below a second.
        """
        is_quick = on or self._has_short_timeout
        self.view.periods.info_period_ms = 2 * self._pace_ms if is_quick else Periods().info_period_ms

    @property
    def _has_short_timeout(self) -> bool:
        return any(each.down_after_ms < _REAL_PACE_FROM_MS for each in self.view.masters.values())

    @property
    def view(self) -> SentinelState:
        """The state of the running sentinel. Raises RuntimeError if it is down."""
        sentinel = self.server.sentinel
        assert sentinel is not None
        return sentinel.core.state
