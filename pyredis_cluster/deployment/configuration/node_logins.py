"""Applies the rules of `login` to nodes whose configuration is a mapping of directives."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.configuration.directives import (
    VERSION_DIRECTIVES,
    DirectiveValue,
    build_config,
    directive_text,
)
from pyredis_cluster.deployment.configuration.files import with_absolute_paths
from pyredis_cluster.deployment.configuration.login import (
    CLIENTS,
    REPLICAS,
    SENTINELS,
    Login,
    LoginError,
    choose_login,
    choose_node_login,
    find_password,
    find_user,
    include_acl_file,
    is_default_user_off,
    list_passwords,
)

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.acl.users import Users

_DEFINE_USERS: Final = frozenset(("requirepass", "user", "aclfile"))
_AFFECT_USERS: Final = (
    _DEFINE_USERS | VERSION_DIRECTIVES | {"masterauth", "acl-pubsub-default", "modules", "loadmodule", "dir"}
)
_OTHER_SENTINELS: Final = ("PING", "PUBLISH __sentinel__:hello")
"""Commands that a sentinel sends to its peers, besides SENTINEL."""


def add_replica_login(directives: dict[str, DirectiveValue], *, has_replicas: bool = False) -> None:
    """Add `masteruser` and `masterauth` to the directives of servers. Raises ValueError."""
    _add_login(
        directives, ("masteruser", "masterauth"), directives, REPLICAS, "replicas" if has_replicas else ""
    )


def add_sentinel_logins(
    options: dict[str, DirectiveValue],
    servers: Mapping[str, DirectiveValue],
    sentinels: Mapping[str, DirectiveValue],
) -> None:
    """Add the logins at servers and peers with these directives to the `options` of `sentinel` lines.

    Raises ValueError.
    """
    _add_login(options, ("auth-user", "auth-pass"), servers, SENTINELS, "sentinels")
    if "masterauth" in servers and _DEFINE_USERS.isdisjoint(servers):  # A test may set `requirepass` later.
        options.setdefault("auth-pass", servers["masterauth"])
    if "user" in sentinels or "aclfile" in sentinels:  # Otherwise a sentinel sends its own `requirepass`.
        _add_login(options, ("sentinel-user", "sentinel-pass"), sentinels, _OTHER_SENTINELS, "")


def _add_login(
    settings: dict[str, DirectiveValue],
    names: tuple[str, str],
    peer: Mapping[str, DirectiveValue],
    commands: Sequence[str],
    needed_by: str,
) -> None:
    """Store a user and a password of the node with the directives `peer` in `settings`, under these `names`.

    A user or password that is already there stays, even if it is wrong. Raises ValueError.
    """
    user_name, password_name = names
    if password_name in settings or _DEFINE_USERS.isdisjoint(peer):
        return
    config = _build_user_config(peer)
    user = directive_text(settings.get(user_name, ""))
    # A test may withhold a permission on purpose, from the default user or from one that it names.
    needs_all_commands = not user and is_default_user_off(config)
    try:
        login = choose_node_login(config, commands, needed_by if needs_all_commands else "", user)
    except LoginError:
        if needed_by:
            raise
        return
    if login.user:
        settings[user_name] = login.user
    if login.password:
        settings[password_name] = login.password


def _build_user_config(directives: Mapping[str, DirectiveValue]) -> Config:
    """Return a configuration that has only the users, with those of the `aclfile`. Raises ValueError."""
    relevant = {name: value for name, value in directives.items() if name in _AFFECT_USERS}
    return include_acl_file(build_config(with_absolute_paths(relevant)))


class ClientLogins:
    """The logins of a node's clients. It keeps the passwords that CONFIG REWRITE and ACL SAVE hash.

    With `prefers_default_user`, that user is chosen unless it is off, whatever its permissions are.
    """

    def __init__(self, directives: Mapping[str, DirectiveValue], *, prefers_default_user: bool) -> None:
        self._original = _build_user_config(directives)
        self.user = ""
        """The user of clients that name none; empty for the default user."""
        if not prefers_default_user or is_default_user_off(self._original):
            with contextlib.suppress(LoginError):  # Such clients must then bring the password.
                self.user = choose_login(self._original, CLIENTS).user

    def find(self, user: str, config: Config, users: Users | None) -> Login:
        """Return the login of `user`, given the node's current `config`, and its `users` if it runs.

        If no known password is valid, return the configured one, so that the client gets the server's error.
        """
        name = user.encode("utf-8", "surrogateescape") or b"default"
        current = users.get(name) if users is not None else find_user(config, name)
        if current is not None:
            password = find_password(current, config, self._original) if current.needs_password else ""
            if password is not None:
                return Login(user, password)
        if configured := list_passwords(self._original, name):
            return Login(user, configured[0].decode("utf-8", "surrogateescape"))
        return Login(user, config.text("requirepass") if name == b"default" else "")
