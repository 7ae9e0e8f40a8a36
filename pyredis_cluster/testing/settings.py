"""Converts the `config` argument of a test server, a mapping of directives to values, to a configuration."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from pyredis_cluster.commands.config_checks import check_user_line, is_command
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.directives import find, similar_name
from pyredis_cluster.config.image_tags import emulated_for
from pyredis_cluster.config.loader import ConfigFileError, take_text
from pyredis_cluster.protocol.words import UnbalancedQuotes, quote_word, split_words

DirectiveValue = str | int | bool | Sequence[str]
"""The value of a directive.

True and False stand for `yes` and `no`, and a list for several lines of the same directive.
"""

_NON_DIRECTIVE_LINES: Final = frozenset(("loadmodule", "rename-command", "user"))
"""Names of configuration lines that are not directives: CONFIG GET does not know them."""

_PROCESS_ONLY_DIRECTIVES: Final = {
    "daemonize": "the server runs in the test's own process",
    "pidfile": "the server runs in the test's own process",
    "supervised": "the server runs in the test's own process",
    "syslog-enabled": "read `log`, or set a logfile",
    "shutdown-on-sigint": "signals go to the test's own process; `stop` has the argument `save`",
    "shutdown-on-sigterm": "signals go to the test's own process; `stop` has the argument `save`",
}
"""Directives that need a server process of its own, each with the explanation for the error message."""


_PASSWORD_DIRECTIVES: Final = frozenset(("requirepass", "user"))


def with_real_names(directives: Mapping[str, DirectiveValue]) -> dict[str, DirectiveValue]:
    """Return `directives` with the names used in redis.conf: `maxmemory_policy` becomes `maxmemory-policy`.

    Raises ValueError for an unknown directive.
    """
    return {_real_name(name): value for name, value in directives.items()}


def with_version(
    directives: Mapping[str, DirectiveValue] | None,
    redis_version: str | None,
    valkey_version: str | None,
    modules: str | None = None,
) -> dict[str, DirectiveValue]:
    """Return `directives` plus the directives that select the given version and modules.

    For example, `redis_version="8.6"` adds `redis-version 8.6`. All names are spelled as in redis.conf.
    Raises ValueError for an unknown directive or version, and if the arguments contradict each other.
    """
    result = with_real_names(directives or {})
    # A version in `directives` may be an image tag. Replace it with the version that is emulated for it.
    for name in ("redis-version", "valkey-version"):
        if name in result and str(result[name]).lower() != "none":
            directive, number = _version_directive(name, result.pop(name))
            if result.setdefault(directive, number) != number:
                raise ValueError("`config` sets two different server versions: keep one of them")
    for name, wanted in (("redis-version", redis_version), ("valkey-version", valkey_version)):
        if wanted is None:
            continue
        directive, number = _version_directive(name, wanted)
        if result.setdefault(directive, number) != number:
            raise ValueError(
                f"the `{name.replace('-', '_')}` argument is {wanted!r}, but `config` has"
                f" {result[directive]!r}: set the version in only one place"
            )
    if modules is not None and result.setdefault("modules", modules) != modules:
        raise ValueError(
            f"the `modules` argument is {modules!r}, but `config` has {result['modules']!r}: set"
            " the modules in only one place"
        )
    if "redis-version" in result and result.get("valkey-version", "none") != "none":
        raise ValueError("redis_version and valkey_version cannot be used together: keep one of them")
    return result


def _version_directive(name: str, wanted: object) -> tuple[str, str]:
    """Return the (directive, version number) that emulates `wanted`, a version or a Docker image tag.

    `name` is `redis-version` or `valkey-version`. Raises ValueError if no emulated version fits.
    """
    try:
        return emulated_for(name, str(wanted)).directive
    except ValueError as error:
        raise ValueError(f"{name.replace('-', '_')} {wanted!r}: {error}") from None


def _real_name(name: str) -> str:
    """Return a directive's name as redis.conf spells it. Raises ValueError for an unknown one."""
    hyphenated = name.replace("_", "-").lower()
    directive = find(hyphenated.encode())
    if directive is not None:
        return directive.name
    if hyphenated in _NON_DIRECTIVE_LINES:
        return hyphenated
    similar = similar_name(hyphenated)
    hint = f"; did you mean {similar!r}?" if similar else ""
    raise ValueError(f"there is no directive {name!r}{hint}")


def set_directives(config: Config, directives: Mapping[str, object]) -> None:
    """Apply `directives` to `config`, as if they were lines of redis.conf.

    A value with spaces needs no quotes. If a directive accepts several words, separate them with spaces.
    Raises ValueError for an unknown directive or an invalid value.
    """
    line_sources: list[tuple[str, object]] = []  # the (name, value) behind each line, for error messages
    lines: list[bytes] = []
    # The names of some directives depend on the version, so apply the version to a copy first.
    versioned = config.copy()
    for name, value in directives.items():
        if _real_name(name) in ("redis-version", "valkey-version"):
            # A wrong version is reported below.
            with contextlib.suppress(ConfigFileError):
                take_text(versioned, b"\n".join(directive_lines(name, value)))
    for name, value in directives.items():
        for line in directive_lines(name, value, versioned):
            line_sources.append((name, value))
            lines.append(line)
    try:
        take_text(config, b"\n".join(lines), check_user=check_user_line, is_command=is_command)
    except ConfigFileError as error:
        if error.line is None:
            raise ValueError(error.reason) from None
        name, value = line_sources[error.line.number - 1]
        hint = f". {error.hint}" if error.hint else ""
        raise ValueError(f"{name} {directive_text(value)!r}: {error.reason}{hint}") from None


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
    for name, reason in _PROCESS_ONLY_DIRECTIVES.items():
        if config.value(name) != config.default(name):
            raise ValueError(
                f"setting `{name}` to {config.shown(name).decode()!r} has no effect in a test: {reason}"
            )


def directive_lines(name: str, value: object, config: Config | None = None) -> Iterator[bytes]:
    """Yield the redis.conf lines that set a directive: one line, or one per item if `value` is a list.

    If `config` is given, use the name that the directive has in the Redis or Valkey version of `config`.
    Raises ValueError for an unknown directive.
    """
    real_name = _real_name(name)
    if config is not None and config.has(real_name):
        real_name = config.name_in_file(real_name) or real_name
    values = value if isinstance(value, list | tuple) else (value,)
    for item in values:
        text = directive_text(item).encode("utf-8", "surrogateescape")
        if real_name in _NON_DIRECTIVE_LINES:
            try:
                words = split_words(text)
            except UnbalancedQuotes:
                raise ValueError(f"{name} {item!r}: unbalanced quotes") from None
        else:
            words = [text]
        yield b" ".join([real_name.encode(), *map(quote_word, words)])


def directive_text(value: object) -> str:
    """Format a value for redis.conf: True and False become `yes` and `no`, anything else `str(value)`."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)


def password_in(config: Config, user: str = "default") -> str | None:
    """Return the password of `user`; None if none is needed, or if only its hash is known.

    A `user default` line overrides `requirepass`, as in Redis.
    """
    for name, *rules in reversed(config.users):
        if name == user.encode("utf-8", "surrogateescape"):
            passwords = [rule[1:] for rule in rules if rule.startswith(b">")]
            return passwords[-1].decode("utf-8", "surrogateescape") if passwords else None
    if user != "default":
        return None
    return config.text("requirepass") or None


def set_password_of_replicas(directives: dict[str, DirectiveValue]) -> None:
    """Let replicas authenticate to their primaries: add the clients' password as `masterauth`.

    An existing `masterauth` in `directives` is kept. Raises ValueError if the password directives are
    invalid.
    """
    password = password_of(directives)
    if password is not None:
        directives.setdefault("masterauth", password)


def password_of(directives: Mapping[str, DirectiveValue]) -> str | None:
    """Return the password that clients of a server with these directives need; None if they need none.

    Raises ValueError if `requirepass` or a `user` line is invalid.
    """
    config = Config()
    set_directives(
        config, {name: value for name, value in directives.items() if name in _PASSWORD_DIRECTIVES}
    )
    return password_in(config)
