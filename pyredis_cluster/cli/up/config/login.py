"""Chooses the user and password with which clients, replicas and sentinels sign in to the nodes of `up`."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.config.plain_text import as_utf8

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.acl.user import User

_DEFAULT: Final = b"default"

CLIENTS: Final = ("GET", "SET", "INFO", "CLUSTER SLOTS", "CLUSTER NODES", "CLUSTER INFO")
"""Commands that a client needs if it connects in one of the ways that `up` prints."""
REPLICAS: Final = ("PING", "REPLCONF", "PSYNC")
"""Commands that a replica sends to its primary."""
SENTINELS: Final = (
    "PING",
    "INFO",
    "MULTI",
    "EXEC",
    "SLAVEOF",
    "CONFIG REWRITE",
    "CLIENT KILL",
    "SUBSCRIBE __sentinel__:hello",
    "PUBLISH __sentinel__:hello",
)
"""Commands that a sentinel sends to the servers that it watches."""


class Login(NamedTuple):
    """A user name and password for signing in to a node; `user` is empty for the default user."""

    user: str = ""
    password: str = ""


def choose_login(config: Config, commands: Sequence[str], needed_by: str = "") -> Login:
    """Return the login of the user who may run the most of `commands`.

    Only users whose plain-text password is in the configuration are considered. In a tie, the default user
    wins, and then the first user in the configuration.

    If all `commands` are required, pass the kind of node that needs them as `needed_by`, such as "replicas".
    UpError is then raised if no user may run them all. UpError is also raised if the default user is enabled,
    but only a hash of its password is known.
    """
    config = include_acl_file(config)
    if not config.users:
        return Login("", config.text("requirepass"))
    best_login = Login()
    best_count = 0
    for login, user in _users_with_known_password(config):
        allowed_count = sum([_may_run(user, command) for command in commands])
        if allowed_count > best_count:
            best_login, best_count = login, allowed_count
    if needed_by and best_count < len(commands):
        raise UpError(
            f"The {needed_by} need a user who may run {', '.join(commands)}. Define such an ACL user with a"
            " plain-text password."
        )
    return best_login


def choose_login_after_rewrite(
    config: Config, inherited: Config, commands: Sequence[str], needed_by: str = ""
) -> Login:
    """Choose a login like `choose_login`, for a node that may have run CONFIG REWRITE.

    CONFIG REWRITE stores only hashes of passwords in the node's own file. So if `config` has no user with a
    known password who may run all `commands`, the login is chosen from `inherited`, the configuration without
    that file.
    """
    try:
        return choose_login(config, commands, "clients")
    except UpError:
        return choose_login(inherited, commands, needed_by)


def include_acl_file(config: Config) -> Config:
    """Return a copy of `config` in which the users of its `aclfile` are listed as `user` lines.

    Without an `aclfile`, return `config` itself. An unreadable file is treated as empty, because the server
    reports that error when it starts.
    """
    if not config.text("aclfile"):
        return config
    lines: list[list[bytes]] = []
    with contextlib.suppress(OSError, ValueError), open(config.path("aclfile"), "rb") as file:
        lines = [line.split() for line in as_utf8(file.read()).splitlines()]
    copy = config.copy()
    copy.put("aclfile", "")
    copy.users = [tuple(words[1:]) for words in lines if len(words) > 1 and words[0] == b"user"]
    if all(name != _DEFAULT for name, *_ in copy.users):
        # As in Redis, loading the file resets the default user, whatever `requirepass` says.
        copy.users.append((_DEFAULT, b"on", b"nopass", b"~*", b"&*", b"+@all"))
    return copy


def _users_with_known_password(config: Config) -> Iterator[tuple[Login, User]]:
    """Yield (login, user) for each enabled user whose password is known, the default user first."""
    users = _users_by_name(config)
    if users[_DEFAULT].is_enabled:
        yield Login("", default_user_password(config)), users.pop(_DEFAULT)
    for name, user in users.items():
        password = _find_password(config, user)
        if password is not None:
            yield Login(name.decode("utf-8", "surrogateescape"), password), user


def _users_by_name(config: Config) -> dict[bytes, User]:
    """Return all ACL users that a server with this configuration has at its start, by name.

    Invalid ACL rules are skipped here. The server reports them when it starts.
    """
    # Imported here, because few configurations have `user` lines.
    from pyredis_cluster.commands.acl.user_lines import configured_users

    return configured_users(config, skip_invalid=True)


def _find_password(config: Config, user: User) -> str | None:
    """Search the configuration for a password that `user` accepts. Return "" if the user needs none.

    Return None if the user is disabled, or if only a hash of the password is known.
    """
    rules = [rule for name, *rules in config.users if name == user.name for rule in rules]
    plain_passwords = [rule[1:] for rule in rules if rule.startswith(b">")]
    for password in (b"", *plain_passwords, config.data("masterauth"), config.data("requirepass")):
        if user.accepts(password):
            return password.decode("utf-8", "surrogateescape")
    return None


def _may_run(user: User, command: str) -> bool:
    """Whether the ACL rules of `user` allow `command`, such as "CLUSTER SLOTS"."""
    from pyredis_cluster.commands.registry import COMMANDS

    argv = command.encode().split(b" ")
    declared = COMMANDS[argv[0].lower()]
    if declared.subcommands:
        declared = declared.subcommands[argv[1].lower()]
    return user.denial(declared, argv) is None


def default_user_password(config: Config) -> str:
    """Return the password of the default user, or "" if that user needs none or is disabled.

    A `user default` line overrides `requirepass`. If that line has only a hash, the password is taken from
    `masterauth` or `requirepass`. Raises UpError if neither matches the hash.
    """
    config = include_acl_file(config)
    if all(name != _DEFAULT for name, *_ in config.users):
        return config.text("requirepass")
    default = _users_by_name(config)[_DEFAULT]
    password = _find_password(config, default)
    if password is None and default.is_enabled:
        raise UpError(
            "The ACL user `default` has only a hashed password. Pass the plain-text password with"
            " --masterauth, so that the nodes can log in."
        )
    return password or ""


def needs_no_password(config: Config) -> bool:
    """Whether clients can run commands without logging in."""
    config = include_acl_file(config)
    return _users_by_name(config)[_DEFAULT].is_anonymous if config.users else not config.text("requirepass")
