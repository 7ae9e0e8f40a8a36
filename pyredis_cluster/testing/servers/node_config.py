"""Reads the arguments that change a test's node, and writes, edits and loads its redis.conf."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pyredis_cluster.config.command_line import CommandLine
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.loader import ConfigFileError, load
from pyredis_cluster.deployment.configuration.changes import NodeChanges, drop_replaced_lines
from pyredis_cluster.deployment.configuration.directives import (
    DirectiveValue,
    build_config,
    format_directives,
    with_version,
)
from pyredis_cluster.deployment.configuration.files import with_absolute_paths
from pyredis_cluster.deployment.configuration.loading import explain_config_error
from pyredis_cluster.testing.servers.node_server import CONFIG_FILE
from pyredis_cluster.testing.settings import require_mapping

_DEFAULT_USER_LINE: Final = re.compile(rb"^user default .*\n", re.MULTILINE)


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


def format_config_file(directives: Mapping[str, DirectiveValue], more_lines: Iterable[str]) -> bytes:
    """Return a new redis.conf. Raises ValueError."""
    text = format_directives(directives, build_config(directives))
    return b"\n".join([text, *map(str.encode, more_lines), b""])


def edit_config_file(text: bytes, directives: Mapping[str, DirectiveValue], names: Collection[str]) -> bytes:
    """Return a rewritten redis.conf in which these `names` have their values from `directives`.

    Raises ValueError.
    """
    changed = {name: directives[name] for name in names if name in directives}
    config = build_config(directives)
    if "requirepass" in changed and all(user[0] != b"default" for user in config.users):
        # CONFIG REWRITE has added this line with the old password, which would override the new one.
        text = _DEFAULT_USER_LINE.sub(b"", text)
    return drop_replaced_lines(text, names) + format_directives(changed, config) + b"\n"


def load_config_file(text: bytes, *, is_sentinel: bool) -> Config:
    """Build the configuration from a node's redis.conf. Raises ValueError."""
    try:
        return load(CommandLine(config_file=CONFIG_FILE, sentinel=is_sentinel), lambda path: text)
    except ConfigFileError as error:
        raise ValueError(explain_config_error(error)) from None
