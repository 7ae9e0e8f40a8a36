"""Validates the `user` and `role` lines of redis.conf, and builds their users, without a running server."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.commands.registry import COMMANDS, commands_with
from pyredis_cluster.config.kinds import BadValue
from pyredis_cluster.execution.acl.catalog import Catalog
from pyredis_cluster.execution.acl.errors import (
    RuleError,
    UnknownNameError,
    UnknownRoleError,
    UnmatchedParenthesisError,
    shown,
)
from pyredis_cluster.execution.acl.roles import change_role
from pyredis_cluster.execution.acl.selectors import apply_to_selectors, merge_selectors
from pyredis_cluster.execution.acl.user import DEFAULT_USER, User
from pyredis_cluster.execution.acl.users import choose_default_password, describe_all

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


def check_line(words: Sequence[bytes]) -> None:
    """Check the words of a `user` or `role` line. Raises BadValue for an invalid rule.

    Unknown commands, and rules for databases and roles, are accepted here: the server's start checks them.
    """
    keyword, name, *rest = words
    catalog = Catalog(COMMANDS)
    catalog.has_database_rules = catalog.has_roles = True
    user = User(name, catalog)
    try:
        rules = merge_selectors(rest)
    except UnmatchedParenthesisError as error:
        raise _refused(words, error.position, error) from None
    for place, rule in enumerate(rules):
        try:
            if keyword == b"role":
                apply_to_selectors(user.selectors, rule, catalog)
            else:
                user.apply([rule])
        except (UnknownNameError, UnknownRoleError):
            continue
        except RuleError as error:
            raise _refused(words, place, error) from None


def _refused(words: Sequence[bytes], place: int, error: RuleError) -> BadValue:
    # For a user, the error shows an earlier word than the refused rule, because Redis makes that mistake.
    word = words[place + 2 if words[0] == b"role" else place]
    return BadValue(f"Error in {words[0].decode()} declaration '{shown(word)}': {error}")


def configured_users(config: Config, *, skip_invalid: bool = False) -> dict[bytes, User]:
    """The users that a server with this `config` has at its start, by name.

    Raises RuleError for an invalid `user` line. With `skip_invalid`, the invalid rule and those after it
    have no effect instead.
    """
    return _users(config, _catalog(config, skip_invalid=skip_invalid), skip_invalid=skip_invalid)


def configured_lines(config: Config) -> set[bytes]:
    """The reply of ACL LIST at the start of a server with this `config`, without invalid rules."""
    catalog = _catalog(config, skip_invalid=True)
    return set(describe_all(catalog, _users(config, catalog, skip_invalid=True)))


def _users(config: Config, catalog: Catalog, *, skip_invalid: bool) -> dict[bytes, User]:
    default = User.with_all_permissions(DEFAULT_USER, catalog)
    default.set_only_password(choose_default_password(config))
    users = {DEFAULT_USER: default}
    for name, *words in config.users:
        users[name] = User(name, catalog)
        with contextlib.suppress(*[RuleError] if skip_invalid else []):
            users[name].apply(merge_selectors(words))
    return users


def _catalog(config: Config, *, skip_invalid: bool) -> Catalog:
    catalog = Catalog(commands_with(config.version, config.optional_modules), of=config.version)
    catalog.allows_all_channels = config.text("acl-pubsub-default") == "allchannels"
    for name, *words in config.roles:
        with contextlib.suppress(*[RuleError] if skip_invalid else []):
            change_role(catalog, name, words)
    return catalog
