"""SENTINEL subcommands that change masters or the sentinel. They raise CommandError with Redis's texts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import fields
from typing import Final

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.glob import compile_glob
from pyredis_cluster.protocol.numbers import integer, integer_or_none
from pyredis_cluster.protocol.reply import OK, Reply
from pyredis_cluster.sentinel import failover, links, tables
from pyredis_cluster.sentinel.down import ask_others
from pyredis_cluster.sentinel.events import emit
from pyredis_cluster.sentinel.instance import (
    COORDINATED_FAILOVER,
    FAILOVER_IN_PROGRESS,
    FORCE_FAILOVER,
    S_DOWN,
    Master,
)
from pyredis_cluster.sentinel.periods import Periods
from pyredis_cluster.sentinel.state import (
    CRASH_AFTER_ELECTION,
    CRASH_AFTER_PROMOTION,
    BadInstanceError,
    SentinelState,
)
from pyredis_cluster.version import has

_INVALID_QUORUM: Final = "ERR Invalid quorum"
_INVALID_PORT: Final = "ERR Invalid port"
_NO_SUCH_MASTER: Final = "ERR No such master with that name"
_NO_SCRIPTS: Final = (
    "ERR Reconfiguration of scripts path is denied for security reasons. Check the deny-scripts-reconfig "
    "configuration directive in your Sentinel configuration"
)


def find_master(state: SentinelState, name: bytes) -> Master:
    """The master with that name. Raises CommandError if there is none."""
    master = state.masters.get(name)
    if master is None:
        raise CommandError(_NO_SUCH_MASTER)
    return master


def monitor(state: SentinelState, name: bytes, host: bytes, port: bytes, quorum: bytes) -> None:
    """Start to monitor a master (SENTINEL MONITOR). Raises CommandError."""
    votes = integer(quorum, _INVALID_QUORUM)
    port_number = integer(port, _INVALID_PORT)
    if votes <= 0:
        raise CommandError("ERR Quorum must be 1 or greater.")
    if state.resolve(host) is None:
        raise CommandError("ERR Invalid IP address or hostname specified")
    try:
        master = tables.add_master(state, name, host, port_number, votes)
    except BadInstanceError as error:
        raise CommandError(f"ERR {error}") from None
    state.save()
    emit(state, "warning", b"+monitor", master, b" quorum %d" % master.quorum)


def remove(state: SentinelState, name: bytes) -> None:
    """Stop monitoring a master (SENTINEL REMOVE). Raises CommandError."""
    master = find_master(state, name)
    emit(state, "warning", b"-monitor", master)
    tables.remove_master(state, master)
    state.save()


def reset(state: SentinelState, pattern: bytes) -> int:
    """Forget the replicas and sentinels of all masters whose names match (SENTINEL RESET).

    Returns the number of these masters.
    """
    matches = compile_glob(pattern)
    masters = [master for master in state.masters.values() if matches(master.name)]
    for master in masters:
        tables.reset_master(state, master)
        emit(state, "warning", b"+reset-master", master)
        state.save()
    return len(masters)


def fail_over(state: SentinelState, name: bytes, *, is_coordinated: bool = False) -> None:
    """Start a failover (SENTINEL FAILOVER). Raises CommandError.

    Normally no election is held. With `is_coordinated` (Valkey's option COORDINATED), this sentinel must
    first be elected leader, and the master then hands over its role with the FAILOVER command.
    """
    master = find_master(state, name)
    if is_coordinated and master.is_handing_over is None:
        raise CommandError("NOGOODPRIMARY Primary does not support FAILOVER command")
    if master.flags & FAILOVER_IN_PROGRESS:
        raise CommandError("INPROG Failover already in progress")
    if failover.select_replica(state, master) is None:
        raise CommandError("NOGOODSLAVE No suitable replica to promote")
    text = master.name.decode("utf-8", "replace")
    state.log("notice", f"Executing user requested FAILOVER of '{text}'")
    if has(state.settings.version, "valkey-9.0.0"):
        # Votes are only requested for a master that is down. If it is not, the next tick publishes -sdown.
        master.flags |= S_DOWN
        master.s_down_since_ms = state.now_ms
    failover.start(state, master)
    master.flags |= COORDINATED_FAILOVER if is_coordinated else FORCE_FAILOVER
    if is_coordinated:
        ask_others(state, master, at_once=True)


def set_options(state: SentinelState, name: bytes, words: Sequence[bytes]) -> None:
    """Change options of a master, in order (SENTINEL SET).

    Raises CommandError for the first invalid one. Earlier changes stay and are saved.
    """
    master = find_master(state, name)
    rest = list(words)
    while rest:
        option = rest.pop(0)
        count, change = _OPTIONS.get(state.settings.option_name(option), (0, None))
        if change is None or len(rest) < count:
            message = b"ERR Unknown option or number of arguments for SENTINEL SET '%b'"
            raise CommandError(message % option)
        values, rest = rest[:count], rest[count:]
        try:
            change(state, master, values)
        except _BadValueError as error:
            message = b"ERR Invalid argument '%b' for SENTINEL SET '%b'"
            raise CommandError(message % (error.value, option)) from None
        state.save()
        told = [b"******"] if option.lower() == b"auth-pass" else values
        emit(state, "warning", b"+set", master, b" " + b" ".join([option, *told]))


class _BadValueError(Exception):
    def __init__(self, value: bytes) -> None:
        self.value = value


_Change = Callable[[SentinelState, Master, Sequence[bytes]], None]


def _number(value: bytes, low: int = 1) -> int:
    number = integer_or_none(value)
    if number is None or number < low:
        raise _BadValueError(value)
    return number


def _down_after(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.down_after_ms = _number(values[0])
    tables.spread_down_after(master)


def _failover_timeout(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.failover_timeout_ms = _number(values[0])


def _parallel_syncs(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.parallel_syncs = _number(values[0])


def _quorum(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.quorum = _number(values[0])


def _reboot_down_after(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.reboot_down_after_ms = _number(values[0], 0)


def _notification_script(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.notification_script = _script(state, values[0], "Notification script")


def _client_reconfig_script(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.client_reconfig_script = _script(state, values[0], "Client reconfiguration script")


def _script(state: SentinelState, path: bytes, what: str) -> bytes | None:
    if state.deny_scripts_reconfig:
        raise CommandError(_NO_SCRIPTS)
    if path and not state.is_executable(path):
        raise CommandError(f"ERR {what} seems non existing or non executable")
    return path or None


def _auth_pass(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.auth_pass = values[0] or None
    links.drop_group(state, master)


def _auth_user(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    master.auth_user = values[0] or None
    links.drop_group(state, master)


def _rename_command(state: SentinelState, master: Master, values: Sequence[bytes]) -> None:
    old, new = values
    if not old or not new:
        raise _BadValueError(b"")
    master.renamed_commands.pop(old.lower(), None)
    if old.lower() != new.lower():
        master.renamed_commands[old.lower()] = (old, new)


_OPTIONS: Final[dict[bytes, tuple[int, _Change]]] = {
    b"down-after-milliseconds": (1, _down_after),
    b"failover-timeout": (1, _failover_timeout),
    b"parallel-syncs": (1, _parallel_syncs),
    b"notification-script": (1, _notification_script),
    b"client-reconfig-script": (1, _client_reconfig_script),
    b"auth-pass": (1, _auth_pass),
    b"auth-user": (1, _auth_user),
    b"quorum": (1, _quorum),
    b"rename-command": (2, _rename_command),
    b"master-reboot-down-after-period": (1, _reboot_down_after),
}
"""The number of values of each option of SENTINEL SET, and the function that changes it."""


def debug(state: SentinelState, words: Sequence[bytes]) -> Reply:
    """Change the intervals given in `words`, or return all if there are none (SENTINEL DEBUG).

    Raises CommandError.
    """
    names = {
        field.name.removesuffix("_ms").replace("_", "-").encode(): field.name for field in fields(Periods)
    }
    if not words:
        return {option.upper(): b"%d" % getattr(state.periods, name) for option, name in names.items()}
    for index in range(0, len(words), 2):
        option, *values = words[index : index + 2]
        name = names.get(option.lower())
        if name is None or not values:
            message = b"ERR Unknown option or number of arguments for SENTINEL DEBUG '%b'"
            raise CommandError(message % option)
        try:
            setattr(state.periods, name, _number(values[0]))
        except _BadValueError:
            message = b"ERR Invalid argument '%b' for SENTINEL DEBUG '%b'"
            raise CommandError(message % (values[0], option)) from None
    return OK


def simulate_failure(state: SentinelState, words: Sequence[bytes]) -> Reply:
    """Make the sentinel crash at the failover steps named in `words` (SENTINEL SIMULATE-FAILURE).

    Returns OK, or the possible steps for HELP. Raises CommandError.
    """
    state.simulated_failures = 0
    for word in words:
        match word.lower():
            case b"crash-after-election":
                state.simulated_failures |= CRASH_AFTER_ELECTION
                when = "being successfully elected as failover leader"
            case b"crash-after-promotion":
                state.simulated_failures |= CRASH_AFTER_PROMOTION
                when = "promoting the selected replica to master"
            case b"help":
                return [b"crash-after-election", b"crash-after-promotion"]
            case _:
                raise CommandError("ERR Unknown failure simulation specified")
        state.log("warning", f"Failure simulation: this Sentinel will crash after {when}")
    return OK
