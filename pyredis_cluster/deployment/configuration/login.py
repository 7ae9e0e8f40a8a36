"""Chooses the user and password with which clients, replicas and sentinels sign in to the nodes."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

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


_ONLY_HASH: Final = (
    "The ACL user `default` has only a hashed password. Set `masterauth` to the plain-text password, so that"
    " the nodes can log in."
)


class LoginError(ValueError):
    """The configuration has no user with a known password and the necessary permissions."""


class Login(NamedTuple):
    """A user name and password for signing in to a node; `user` is empty for the default user."""

    user: str = ""
    password: str = ""

    def for_node(self) -> Login:
        """Give a `nopass` user a password, because replicas and sentinels do not log in without one."""
        return Login(self.user, "nopass") if self.user and not self.password else self


def choose_login(config: Config, commands: Sequence[str], needed_by: str = "") -> Login:
    """Return the login of the user who may run the most of `commands`.

    Only users whose plain-text password is in the configuration are considered. In a tie, the default user
    wins, and then the first user in the configuration.

    If all `commands` are required, pass the kind of node that needs them as `needed_by`, such as "replicas".
    LoginError is then raised if no user may run them all. Without `needed_by`, it is raised in that case
    only if the default user is enabled, and just a hash of its password is known.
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
    if best_count == len(commands):
        return best_login
    default_user_password(config)  # This raises the error about a hash, which is the likelier cause.
    if needed_by:
        raise LoginError(
            f"The {needed_by} need a user who may run {', '.join(commands)}. Define such an ACL user with a"
            " plain-text password."
        )
    return best_login


def choose_node_login(config: Config, commands: Sequence[str], needed_by: str, user: str) -> Login:
    """Choose the login of replicas or sentinels like `choose_login`. If `user` is set, only that user counts.

    Raises LoginError.
    """
    candidates = include_acl_file(config)
    if user and candidates.users:
        candidates = _copy_with_only_user(candidates, user.encode("utf-8", "surrogateescape"))
    login = choose_login(candidates, commands, needed_by).for_node()
    return Login(user or login.user, login.password)


def _copy_with_only_user(config: Config, name: bytes) -> Config:
    """Return a copy of the configuration in which nobody but the user `name` can sign in."""
    copy = config.copy()
    copy.users = [user for user in config.users if user[0] == name]
    if name != _DEFAULT:
        copy.users.append((_DEFAULT, b"off"))
    return copy


def choose_login_after_rewrite(
    config: Config, inherited: Config, commands: Sequence[str], needed_by: str = ""
) -> Login:
    """Choose a login like `choose_login`, for a node that may have run CONFIG REWRITE.

    CONFIG REWRITE stores only hashes of passwords in the node's own file. So if `config` has no user with a
    known password who may run all `commands`, the login is chosen from `inherited`, the configuration without
    that file.
    """
    try:
        default_user_password(config)  # If that has become a hash, do not switch to another user.
        return choose_login(config, commands, "clients")
    except LoginError:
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
    for name, user in _users_by_name(config).items():
        password = find_password(user, config)
        if password is not None:
            yield Login("" if name == _DEFAULT else name.decode("utf-8", "surrogateescape"), password), user


def find_user(config: Config, name: bytes) -> User | None:
    """Return the user with this name that a server with this configuration has at its start, if any."""
    return _users_by_name(include_acl_file(config)).get(name)


def is_default_user_off(config: Config) -> bool:
    """Whether a `user` line or the `aclfile` disables the default user."""
    config = include_acl_file(config)
    return bool(config.users) and not _users_by_name(config)[_DEFAULT].is_enabled


def _users_by_name(config: Config) -> dict[bytes, User]:
    """Return all ACL users that a server with this configuration has at its start, by name.

    Invalid ACL rules are skipped here. The server reports them when it starts.
    """
    # Imported here, because few configurations have `user` lines.
    from pyredis_cluster.commands.acl.user_lines import configured_users

    return configured_users(config, skip_invalid=True)


def list_passwords(config: Config, name: bytes) -> list[bytes]:
    """Return the plain-text passwords in the rules of a user, starting with the last."""
    rules = [rule for user in include_acl_file(config).users if user[0] == name for rule in user[1:]]
    return [rule[1:] for rule in reversed(rules) if rule.startswith(b">")]


def find_password(user: User, *configs: Config) -> str | None:
    """Search the configurations for a password that `user` accepts. Return "" if the user needs none.

    Return None if the user is disabled, or if only a hash of the password is known.
    """
    candidates = [b""]
    for config in configs:
        candidates += [
            *list_passwords(config, user.name),
            config.data("masterauth"),
            config.data("requirepass"),
        ]
    for password in candidates:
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
    `masterauth` or `requirepass`. Raises LoginError if neither matches the hash.
    """
    config = include_acl_file(config)
    if all(name != _DEFAULT for name, *_ in config.users):
        return config.text("requirepass")
    default = _users_by_name(config)[_DEFAULT]
    password = find_password(default, config)
    if password is None and default.is_enabled:
        raise LoginError(_ONLY_HASH)
    return password or ""


def needs_no_password(config: Config) -> bool:
    """Whether clients can run commands without logging in."""
    config = include_acl_file(config)
    return _users_by_name(config)[_DEFAULT].is_anonymous if config.users else not config.text("requirepass")
