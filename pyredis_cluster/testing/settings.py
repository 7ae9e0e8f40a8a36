"""Checks a test's arguments and directives, and refuses those that cannot do what their author expects."""

from __future__ import annotations

import os
from collections.abc import Mapping

from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.configuration.changes import NodeChanges
from pyredis_cluster.deployment.configuration.directives import (
    PROCESS_ONLY_DIRECTIVES,
    DirectiveValue,
    with_version,
)
from pyredis_cluster.deployment.configuration.files import with_absolute_paths


def refuse_file_as_seed(seed: object) -> None:
    """Raise TypeError if `seed` looks like a data file: a path, a list, or the name of an existing file.

    Users may expect `seed` to fill the servers with data, but it is the seed for random decisions.
    """
    names_file = isinstance(seed, str | bytes) and os.path.isfile(seed)
    if names_file or isinstance(seed, os.PathLike | list | tuple):
        raise TypeError(
            "`seed` is a number that seeds the random generator. To start a Server, Cluster or"
            f" SentinelGroup with data, use load={seed!r}"
        )


def refuse_process_directives(config: Config) -> None:
    """Raise ValueError for directives such as `daemonize`, which need a server in a process of its own."""
    for name, reason in PROCESS_ONLY_DIRECTIVES.items():
        if config.value(name) != config.default(name):
            raise ValueError(
                f"setting `{name}` to {config.shown(name).decode()!r} has no effect in a test: {reason}"
            )


def parse_changes(
    redis_version: str | None,
    valkey_version: str | None,
    config: Mapping[str, DirectiveValue] | None,
    port: int | None = None,
    lose_files: bool = False,
    loading_s: float = 0,
) -> NodeChanges:
    """Convert the arguments of `start`, `restart` or `add_node`. Raises TypeError and ValueError."""
    require_mapping("config", config)
    directives = with_absolute_paths(with_version(config, redis_version, valkey_version))
    return NodeChanges(directives, port, lose_files, loading_s)


def require_mapping(option: str, value: object) -> None:
    """Raise TypeError unless `value`, of an option such as `config`, is a mapping or empty."""
    if value and not hasattr(value, "items"):
        raise TypeError(describe_wrong_mapping(option, value))


def describe_wrong_mapping(option: str, value: object) -> str:
    """Return the error message for an option such as `config` whose `value` is not a mapping."""
    message = f"`{option}` must be a dict of directives, not {value!r}"
    if option == "config" and isinstance(value, str | os.PathLike):
        message += f". To read a redis.conf, use config_file={os.fspath(value)!r}"
    return message
