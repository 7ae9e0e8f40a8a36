"""Reads a user's redis.conf into a mapping of directives, for nodes that keep their own file in memory."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import Final

from pyredis_cluster.config.bind import client_host
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.errors import ConfigFileError, ConfigFileUnreadableError
from pyredis_cluster.deployment.configuration.directives import (
    PROCESS_ONLY_DIRECTIVES,
    VERSION_DIRECTIVES,
    DirectiveValue,
    current_lines,
    directive_lines,
    format_directives,
    list_values,
)
from pyredis_cluster.deployment.configuration.files import INPUT_FILES, locate_files
from pyredis_cluster.deployment.configuration.loading import (
    describe_line,
    explain_config_error,
    load_for_deployment,
)
from pyredis_cluster.deployment.configuration.shared_file import list_ignored, list_sentinel_directives
from pyredis_cluster.protocol.words import quote_word, split_words
from pyredis_cluster.version import is_valkey

_CHOOSE_SERVER: Final = VERSION_DIRECTIVES | {"modules", "loadmodule"}
"""These directives decide which other directives exist."""
_ONE_LINE_EACH: Final = ("user", "rename-command", "loadmodule", "client-output-buffer-limit")
"""Directives with a line for each user, command, module or class of clients, which the first word names."""
_NEED_TLS: Final = ("tls-cluster", "tls-replication")
_REPLACED_BY_TLS: Final = {*INPUT_FILES, *_NEED_TLS} - {"aclfile"}
_TOO_LONG_DELAY_S: Final = 60


class FileDirectives:
    """The directives of the file at `path` and of its includes, with `overrides` on top.

    `defaults` may choose the version. With `tls`, generated certificates replace those of the file.
    Raises ValueError if the file cannot be read, or has a wrong line.
    """

    def __init__(
        self,
        path: str,
        overrides: Mapping[str, DirectiveValue],
        defaults: Mapping[str, str],
        *,
        is_cluster: bool,
        tls: bool,
    ) -> None:
        self._config = config = _load(path, overrides, defaults)
        origins = {name: line for name, line in config.origins.items() if line.source.startswith("file ")}
        ignored = {*list_ignored(config, is_cluster=is_cluster), *PROCESS_ONLY_DIRECTIVES}
        if tls:
            ignored |= _REPLACED_BY_TLS
        self._lines = {name: origins[name] for name in origins.keys() - ignored - overrides.keys()}
        """The line of each directive that takes effect."""
        for name in filter(config.flag, _NEED_TLS):
            self._refuse(name, "this needs tls=True", False)
        self.notes = list(config.warnings)
        """Lines for the log of each node."""
        if names := sorted(ignored.intersection(origins)):
            self.notes.append(f"Ignored these directives in {path}: {', '.join(names)}.")
        directives = {name: _read_value(config, name) for name in origins if name not in ignored}
        directives |= _read_special_lines(config)
        version = "valkey-version" if is_valkey(config.version) else "redis-version"
        if config.is_set(version) and config.text(version) != defaults.get(version):
            directives[version] = config.text(version)
        self.of_servers = _apply_overrides(directives, overrides)
        inherited = {"bind", version, *list_sentinel_directives(config)} - {"modules"}
        self.of_sentinels = {name: self.of_servers[name] for name in directives if name in inherited}

    def require_working_replication(self) -> None:
        """Raise ValueError for a line that would keep the replicas from syncing at the start."""
        config = self._config
        is_diskless = self.of_servers.get("repl-diskless-sync", config.flag("repl-diskless-sync")) not in (
            False,
            "no",
        )
        if is_diskless and config.integer("repl-diskless-sync-delay") >= _TOO_LONG_DELAY_S:
            self._refuse("repl-diskless-sync-delay", "the start does not wait that long for the replicas", 0)

    def require_own_address(self, name: str) -> None:
        """Raise ValueError if a directive such as `cluster-announce-ip` leads away from the nodes."""
        host = client_host(str(self.of_servers.get("bind", "127.0.0.1")).split())
        if self._config.text(name) not in ("", "localhost", host):
            self._refuse(name, f"the nodes would use this address, but they listen on {host}", "")

    def _refuse(self, name: str, reason: str, instead: DirectiveValue) -> None:
        """Raise ValueError for the line of a directive, unless that is ignored or overridden."""
        if line := self._lines.get(name):
            raise ValueError(
                f"{describe_line(line)}: {reason}. To override it, pass config={{{name!r}: {instead!r}}}"
            )


def _load(path: str, overrides: Mapping[str, object], defaults: Mapping[str, object]) -> Config:
    """Load the file as a standalone primary of the chosen version would. Raises ValueError."""
    if not os.path.exists(path):  # The loader would take a name with `*` for a pattern without matches.
        raise ValueError(f"{path}: No such file or directory")
    last_lines = _format_choice_of_server(overrides) + b"\nreplicaof no one\ncluster-enabled no"
    try:
        # `[[]` matches a bracket, which would otherwise begin a pattern.
        config = load_for_deployment(
            os.path.abspath(path).replace("[", "[[]"), _format_choice_of_server(defaults), last_lines
        )
    except ConfigFileError as error:
        raise ValueError(explain_config_error(error) if error.line else f"{path}: {error.reason}") from None
    except ConfigFileUnreadableError as error:
        raise ValueError(f"{error.path}: {error.reason}") from None
    locate_files(config, [path])
    config.put("cluster-config-file", os.path.basename(config.text("cluster-config-file")))
    return config


def _format_choice_of_server(directives: Mapping[str, object]) -> bytes:
    return format_directives({name: value for name, value in directives.items() if name in _CHOOSE_SERVER})


def _read_value(config: Config, name: str) -> DirectiveValue:
    """Return the text of a directive, or a list of texts if it needs several lines."""
    lines = current_lines(config, name)
    if len(lines) > 1:
        return [line.decode().partition(" ")[2] for line in lines]
    return config.shown(name).decode("utf-8", "surrogateescape")


def _read_special_lines(config: Config) -> dict[str, list[str]]:
    """Return the lines that CONFIG GET does not know."""
    lines: dict[str, Iterable[tuple[bytes, ...]]] = {
        "user": config.users,
        "rename-command": config.renamed_commands,
        "loadmodule": config.modules,
    }
    return {name: list(map(_join_words, lines[name])) for name in lines if lines[name]}


def _join_words(words: Iterable[bytes]) -> str:
    return b" ".join(map(quote_word, words)).decode()


def _apply_overrides(
    directives: Mapping[str, DirectiveValue], overrides: Mapping[str, DirectiveValue]
) -> dict[str, DirectiveValue]:
    """Merge the two. A line for one user or command leaves the others alone; an empty list removes all."""
    merged = {**directives, **overrides}
    for name in _ONE_LINE_EACH:
        if name in directives and overrides.get(name):
            new = list_values(overrides[name])
            replaced = [_subject_of(name, text) for text in new]
            kept = [text for text in list_values(directives[name]) if _subject_of(name, text) not in replaced]
            merged[name] = kept + new
    return merged


def _subject_of(name: str, text: str) -> list[bytes]:
    """Return the first argument of a directive's line, if it has one. Raises ValueError."""
    (line,) = directive_lines(name, text.lower() if name == "rename-command" else text)
    return split_words(line)[1:2]
