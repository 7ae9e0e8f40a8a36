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
    """Choose the user who may run the most of `commands`, among the users whose password is known.

    In a tie, the default user is preferred, then the first in the configuration. `needed_by` names the nodes,
    such as "replicas", that cannot work unless the user may run all `commands`. Raises UpError if `needed_by`
    is given and nobody may run them all, or if the default user is enabled but only a hash of its password is
    known.
    """
    config = include_acl_file(config)
    if not config.users:
        return Login("", config.text("requirepass"))
    best, most = Login(), 0
    for login, user in _known_users(config):
        allowed = sum([_may_run(user, command) for command in commands])
        if allowed > most:
            best, most = login, allowed
    if needed_by and most < len(commands):
        raise UpError(f"The {needed_by} need a user with a known password who may run {', '.join(commands)}.")
    return best


def choose_login_after_rewrite(
    config: Config, inherited: Config, commands: Sequence[str], needed_by: str = ""
) -> Login:
    """Choose a user like `choose_login`, for a node whose own file has only password hashes.

    If no user of `config` qualifies, choose one from `inherited`, the configuration without that file.
    """
    try:
        return choose_login(config, commands, "clients")
    except UpError:
        return choose_login(inherited, commands, needed_by)


def include_acl_file(config: Config) -> Config:
    """Return `config`, or if it has an `aclfile`, a copy with that file's users as `user` lines.

    A file that cannot be read counts as empty: the start of the server reports it.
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


def _known_users(config: Config) -> Iterator[tuple[Login, User]]:
    """Yield the enabled users whose passwords are known, the default user first."""
    users = _users_by_name(config)
    if users[_DEFAULT].is_enabled:
        yield Login("", default_user_password(config)), users.pop(_DEFAULT)
    for name, user in users.items():
        password = _find_password(config, user)
        if password is not None:
            yield Login(name.decode("utf-8", "surrogateescape"), password), user


def _users_by_name(config: Config) -> dict[bytes, User]:
    """Return all users that a server has at its start, by name.

    Ignores invalid rules: the server refuses them.
    """
    # Imported here, because few configurations have `user` lines.
    from pyredis_cluster.commands.acl.user_lines import configured_users

    return configured_users(config, skip_invalid=True)


def _find_password(config: Config, user: User) -> str | None:
    """Return a password that `user` accepts, empty if none is needed.

    None if the user is off, or if only a hash of the password is known.
    """
    rules = [rule for name, *rules in config.users if name == user.name for rule in rules]
    known = [rule[1:] for rule in rules if rule.startswith(b">")]
    for password in (b"", *known, config.data("masterauth"), config.data("requirepass")):
        if user.accepts(password):
            return password.decode("utf-8", "surrogateescape")
    return None


def _may_run(user: User, command: str) -> bool:
    from pyredis_cluster.commands.registry import COMMANDS

    argv = command.encode().split(b" ")
    declared = COMMANDS[argv[0].lower()]
    if declared.subcommands:
        declared = declared.subcommands[argv[1].lower()]
    return user.denial(declared, argv) is None


def default_user_password(config: Config) -> str:
    """Return the password of the default user; empty if it needs none or is off.

    A `user default` line overrides `requirepass`. If that line has only a hash, the password is taken from
    `masterauth` or `requirepass`. Raises UpError if neither matches the hash.
    """
    config = include_acl_file(config)
    if all(name != _DEFAULT for name, *_ in config.users):
        return config.text("requirepass")
    default = _users_by_name(config)[_DEFAULT]
    password = _find_password(config, default)
    if password is None and default.is_enabled:
        raise UpError("user default: give the password of this hash to --masterauth, too.")
    return password or ""


def needs_no_password(config: Config) -> bool:
    """Whether clients need no password."""
    config = include_acl_file(config)
    return _users_by_name(config)[_DEFAULT].is_anonymous if config.users else not config.text("requirepass")
