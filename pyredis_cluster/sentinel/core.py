"""One sentinel as a pure state machine: no I/O, clock or random numbers of its own.

The server calls `load` and `start` once, `tick` every `tick_interval_ms()`, `link_connected`, `replied` and
`link_closed` for connections, and the `script_…` methods for scripts. Commands call the functions of `admin`,
`global_config`, `hello` and `describe` with `state`. After each of these, or after a batch of them, the
server calls `ready` and carries out what `ready` returns, even if the call before it raised an exception.

All times are Unix milliseconds.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from pyredis_cluster.config.config import SentinelLine
from pyredis_cluster.sentinel import config_lines, cron, directives, links, monitor, scripts
from pyredis_cluster.sentinel.events import emit
from pyredis_cluster.sentinel.instance import FAILOVER_IN_PROGRESS, S_DOWN
from pyredis_cluster.sentinel.ready import ConfigLine, Ready
from pyredis_cluster.sentinel.settings import SentinelSettings
from pyredis_cluster.sentinel.state import SentinelState
from pyredis_cluster.system import Random, after_skip


class SentinelCore:
    """The state machine of one sentinel.

    `now_ms` returns the current time, which must not change while a method runs. `settings` is shared with
    the server. `resolve(host, by_name)` returns the numeric form of an address, or of a host name if
    `by_name` is true; None if there is none. `is_executable(path)` tells whether a script could be run.
    `local_time(unix_s)` formats a time like ctime, for the log.
    """

    def __init__(
        self,
        settings: SentinelSettings,
        random: Random,
        *,
        now_ms: Callable[[], int],
        resolve: Callable[[str, bool], str | None],
        is_executable: Callable[[bytes], bool] = lambda path: True,
        local_time: Callable[[int], str] = str,
    ) -> None:
        self.state = SentinelState(settings, random, resolve, is_executable, local_time, now_ms)

    # Methods for the configuration file
    def load(self, lines: Sequence[SentinelLine]) -> None:
        """Apply the `sentinel` lines of the configuration file.

        Raises DirectiveError for the first invalid line. The error has that line as `line`.
        """
        directives.load(self.state, lines)

    def config_lines(self) -> list[ConfigLine]:
        """The state as lines of sentinel.conf.

        They replace all old lines of the options in `directives.OPTIONS`.
        """
        return list(config_lines.config_lines(self.state))

    # Methods that the server calls regularly, and when something happens to a connection or script
    def start(self) -> None:
        """Choose a sentinel id if the configuration has none, and publish +monitor for each master."""
        state = self.state
        if not state.my_id:
            state.my_id = b"%0*x" % (directives.ID_BYTES, state.random.randrange(16**directives.ID_BYTES))
            state.save()
        state.log("notice", f"Sentinel ID is {state.my_id.decode('utf-8', 'replace')}")
        for master in state.masters.values():
            emit(state, "warning", b"+monitor", master, b" quorum %d" % master.quorum)

    def tick(self) -> None:
        """Do the periodic work: reconnect, send PING, INFO and hellos, detect failures, fail over, run
        scripts.
        """
        cron.tick(self.state)

    def clock_moved(self, skipped_ms: int | None = None) -> None:
        """Avoid TILT, and extend the timeouts by a time in which no server ran; None restarts them."""
        state = self.state
        now_ms = state.now_ms
        later = partial(after_skip, skipped_ms=now_ms if skipped_ms is None else skipped_ms, now_ms=now_ms)
        state.previous_tick_ms = later(state.previous_tick_ms)
        # A set, because a sentinel has one link for all the masters that it monitors.
        for link in {
            instance.link
            for master in state.masters.values()
            for instance in (master, *master.replicas.values(), *master.sentinels.values())
            if not instance.flags & S_DOWN
        }:
            link.pubsub_activity_ms = later(link.pubsub_activity_ms)
            link.awaited_ping_ms = later(link.awaited_ping_ms)
            link.last_valid_pong_ms = later(link.last_valid_pong_ms)

    def stalled(self, duration_ms: int) -> None:
        """After `clock_moved`, do not count a stall against a running failover or the INFO of replicas."""
        for master in self.state.masters.values():
            changed_ms = master.failover_state_change_ms
            master.failover_state_change_ms = after_skip(changed_ms, duration_ms, self.state.now_ms)
            for replica in master.replicas.values():
                replica.stalled_since_info_ms += duration_ms

    def rank_as_candidate(self) -> int:
        """How many sentinels have a lower id, if the next `tick` may ask them for votes; else 0."""
        return max(
            (
                sum((other.run_id or b"") < self.state.my_id for other in master.sentinels.values())
                for master in self.state.masters.values()
                if master.flags & S_DOWN and not master.flags & FAILOVER_IN_PROGRESS
            ),
            default=0,
        )

    def tick_interval_ms(self) -> int:
        """Time until the next `tick` is due: random at each call, so that sentinels do not act in step."""
        return cron.tick_interval_ms(self.state)

    def link_connected(self, link_id: int, local_ip: str) -> None:
        """Record that a connection requested by `Connect` is open; `local_ip` is the address of this end."""
        known = self.state.connections.get(link_id)
        if known is not None:
            known[1].local_ip = local_ip.encode()

    def link_closed(self, link_id: int, error: str) -> None:
        """Forget a link that was closed or could not be connected. An unknown `link_id` is ignored."""
        known = self.state.connections.get(link_id)
        if known is not None:
            links.lost(self.state, *known, error)

    def replied(self, link_id: int, reply: object) -> None:
        """Act on the next reply or published message of a link.

        `reply` is bytes (for a bulk or status reply), an int, None, an ErrorReply or a list of these. A reply
        of an unexpected type raises no exception.
        """
        known = self.state.connections.get(link_id)
        if known is not None:
            monitor.receive(self.state, *known, reply)

    def script_started(self, script_id: int, pid: int) -> None:
        """Record that a script runs as process `pid`."""
        scripts.started(self.state, script_id, pid)

    def script_not_started(self, script_id: int) -> None:
        """Record that the system could not create a process for a script; it is tried again."""
        scripts.not_started(self.state, script_id)

    def script_ended(self, script_id: int, exit_code: int, signal: int) -> None:
        """Record that a script has ended: by a signal if `signal` is not 0, else with `exit_code`."""
        scripts.ended(self.state, script_id, exit_code, signal)

    def ready(self) -> Ready:
        """Return what the server must do (save, send, log …) after the calls since the last `ready`."""
        ready = self.state.out
        self.state.out = Ready()
        return ready
