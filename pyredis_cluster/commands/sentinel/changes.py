"""Subcommands of SENTINEL that change the sentinel."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.commands.sentinel.container import sentinel
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN
from pyredis_cluster.execution.interfaces.sentinel import sentinel_of
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply

_OF_MASTER: Final = "master-name"
_NOT_A_CONFIG_SUBCOMMAND: Final = (
    "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...]/ SET <param> <value> [<param> <value> ...] "
    "are supported."
)


@sentinel.command(
    "SENTINEL MONITOR",
    arity=6,
    flags=ADMIN,
    since="2.8.4",
    complexity="O(1)",
    syntax="name ip port:integer quorum:integer",
    summary="Starts monitoring a master.",
)
def monitor(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL MONITOR name ip port quorum

    `OK`: this sentinel now monitors that master. Raises an error for an invalid number or address, if the
    name is taken, and if sentinel.conf cannot be saved.
    """
    return sentinel_of(call.server).monitor(argv[2], argv[3], argv[4], argv[5])


@sentinel.command(
    "SENTINEL REMOVE",
    arity=3,
    flags=ADMIN,
    since="2.8.4",
    complexity="O(1)",
    syntax=_OF_MASTER,
    summary="Stops monitoring a master.",
)
def remove(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL REMOVE master-name

    `OK`: this sentinel no longer monitors that master. Raises an error for an unknown master, and if
    sentinel.conf cannot be saved.
    """
    return sentinel_of(call.server).remove(argv[2])


@sentinel.command(
    "SENTINEL SET",
    arity=-5,
    flags=ADMIN,
    since="2.8.4",
    complexity="O(1)",
    syntax=f"{_OF_MASTER} option value [option value ...]",
    summary="Changes options of a monitored master.",
)
def set_(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL SET master-name option value [option value ...]

    `OK`: the options have the new values. Raises an error for an unknown master and for the first invalid
    option; the options before that one are changed all the same.
    """
    return sentinel_of(call.server).set(argv[2], argv[3:])


@sentinel.command(
    "SENTINEL RESET",
    arity=3,
    flags=ADMIN,
    since="2.8.4",
    complexity="O(N) where N is the number of monitored masters",
    syntax="pattern:pattern",
    summary="Forgets the replicas and sentinels of masters whose names match.",
)
def reset(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL RESET pattern

    The number of masters whose names match the glob pattern. Their known replicas and sentinels are
    forgotten.
    """
    return sentinel_of(call.server).reset(argv[2])


@sentinel.command(
    "SENTINEL FAILOVER",
    arity=3,
    flags=ADMIN,
    since="2.8.4",
    complexity="",
    syntax=_OF_MASTER,
    summary="Starts a failover without asking other sentinels.",
)
def failover(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL FAILOVER master-name

    `OK` as soon as the failover has started. Raises an error for an unknown master, INPROG if a failover is
    already under way, and NOGOODSLAVE if no replica is suitable.
    """
    return sentinel_of(call.server).fail_over(argv[2])


@sentinel.command(
    "SENTINEL CONFIG",
    arity=-4,
    flags=ADMIN,
    since="6.2.0",
    complexity="O(N) when N is the number of configuration parameters provided",
    syntax="action=<SET parameter value [parameter value ...] | GET parameter [parameter ...]>",
    history=(("7.2.0", "Added the ability to set and get multiple parameters in one call."),),
    summary="Returns or changes options that concern all masters.",
)
def config(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL CONFIG SET parameter value [parameter value ...] | GET parameter [parameter ...]

    `OK` for SET; for GET, a map of parameters and their values. Raises an error for an unknown parameter or
    an invalid value; nothing has changed then.
    """
    action = argv[2].lower()
    if action == b"set" and len(argv) >= 5:
        return sentinel_of(call.server).config_set(argv[3:])
    if action == b"get":
        return sentinel_of(call.server).config_get(argv[3:])
    raise CommandError(_NOT_A_CONFIG_SUBCOMMAND)


@sentinel.command(
    "SENTINEL DEBUG",
    arity=-2,
    flags=ADMIN,
    since="7.0.0",
    complexity="O(N) where N is the number of configurable parameters",
    syntax="[parameter value [parameter value ...]]",
    summary="Returns or changes the intervals and timeouts of the sentinel.",
)
def debug(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL DEBUG [parameter value ...]

    `OK`: the parameters were changed. Without arguments, a map of all parameters and their values in
    milliseconds.
    Raises an error for the first invalid parameter.
    """
    return sentinel_of(call.server).debug(argv[2:])


@sentinel.command(
    "SENTINEL FLUSHCONFIG",
    arity=2,
    flags=ADMIN,
    since="2.8.4",
    complexity="O(1)",
    summary="Saves sentinel.conf.",
)
def flushconfig(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL FLUSHCONFIG

    `OK`: sentinel.conf was written. Raises an error if that fails.
    """
    return sentinel_of(call.server).flush_config()


@sentinel.command(
    "SENTINEL SIMULATE-FAILURE",
    arity=-3,
    flags=ADMIN,
    since="3.2.0",
    complexity="",
    syntax="mode=[CRASH-AFTER-ELECTION | CRASH-AFTER-PROMOTION | HELP] ...",
    summary="Makes the sentinel crash during its next failover.",
)
def simulate_failure(call: Call, argv: list[bytes]) -> Reply:
    """SENTINEL SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]

    `OK`: this sentinel will crash at the given step of a failover. For HELP, the possible steps. Raises an
    error for anything else.
    """
    return sentinel_of(call.server).simulate_failure(argv[2:])
