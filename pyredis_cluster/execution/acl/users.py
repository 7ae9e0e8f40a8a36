"""The users and roles of one server. Clients whose user is deleted or loses permissions may be disconnected.

Source: ACLStringSetUser and ACLKillPubsubClientsIfNeeded of Redis 7.2.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.config.odd_characters import odd_characters
from pyredis_cluster.execution.acl.catalog import Catalog
from pyredis_cluster.execution.acl.errors import RuleError, UnmatchedParenthesisError, shown
from pyredis_cluster.execution.acl.permissions import may_use_channel
from pyredis_cluster.execution.acl.selectors import describe_selectors, merge_selectors
from pyredis_cluster.execution.acl.user import DEFAULT_USER, OWN_PASSWORD, User
from pyredis_cluster.execution.clients.gate_bits import GATE_RESTRICTED, GATE_UNAUTHENTICATED
from pyredis_cluster.execution.memory.tally import Share, Tally
from pyredis_cluster.protocol.words import UnbalancedQuotes, quote_word, split_words
from pyredis_cluster.version import has, is_valkey

if TYPE_CHECKING:
    from collections.abc import Mapping

    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.clients.client import Client
    from pyredis_cluster.execution.declarations.command import Command


class Users:
    """All users of a server by name. There is always one called `default`, and it stays the same object."""

    def __init__(
        self,
        config: Config,
        commands: Mapping[bytes, Command],
        sessions: Mapping[int, Client],
        tally: Tally | None = None,
    ) -> None:
        self._config = config
        self._sessions = sessions
        self.catalog = Catalog(
            commands,
            is_sentinel=config.is_sentinel,
            of=config.version,
        )
        self.catalog.database_count = config.database_count
        self.superuser = User.with_all_permissions(b"(superuser)", self.catalog)
        """The user for commands that come from the primary or the AOF, not from a client."""
        self.default = self._make_default()
        self._users: dict[bytes, User] = {DEFAULT_USER: self.default}
        self._tally = tally or Tally()
        self._sizes = {DEFAULT_USER: self.default.memory_bytes}
        """The counted memory of each user. The original default user is part of an empty server's memory."""
        self._role_memory = Share(self._tally)
        self.initial: dict[bytes, User] = {}
        """Copies of the users as they were at `remember`."""
        self.plain_passwords: dict[bytes, list[bytes]] = {}
        """The passwords in the loaded definitions of each user, for the clients of tests. Latest first."""
        self._configured: list[bytes] = []
        config.on_change("acl-pubsub-default", self._follow_channel_default)
        self._follow_channel_default()

    def _make_default(self) -> User:
        """The default user if neither `requirepass` nor a rule configures it."""
        user = User.with_all_permissions(DEFAULT_USER, self.catalog)
        if self._config.words("token-user"):
            user.set_only_password(OWN_PASSWORD)
        return user

    def _follow_channel_default(self) -> None:
        self.catalog.allows_all_channels = self._config.text("acl-pubsub-default") == "allchannels"

    def get(self, name: bytes) -> User | None:
        """The user with that name, or None."""
        return self._users.get(name)

    def names(self) -> list[bytes]:
        """The names of all users, sorted."""
        return sorted(self._users)

    def describe(self) -> list[bytes]:
        """The lines of an ACL file with all roles and users."""
        return describe_all(self.catalog, self._users)

    def config_lines(self) -> list[bytes]:
        """All roles and users as lines of redis.conf. Words have quotes if needed."""
        return [b" ".join(map(_config_word, line.split(b" "))) for line in self.describe()]

    def set(self, name: bytes, words: Sequence[bytes]) -> None:
        """Create or change a user (ACL SETUSER). Raises RuleError without having changed anything.

        Clients lose their connection if they have subscriptions that the user may no longer have.
        """
        try:
            rules = self._rules(words)
        except UnmatchedParenthesisError as error:
            opening = shown(words[error.position])
            raise RuleError(f"Unmatched parenthesis in acl selector starting at '{opening}'.") from None
        known = self._users.get(name)
        changed = User(name, self.catalog) if known is None else known.copy()
        for rule in rules:
            try:
                changed.apply([rule])
            except RuleError as error:
                raise RuleError(f"Error in ACL SETUSER modifier '{shown(rule)}': {error}") from None
        if known is None:
            self._users[name] = changed
        else:
            self._disconnect_subscribers(known, changed)
            was_unrestricted = known.allows_everything
            known.become(changed)
            if known is self.default or known.allows_everything != was_unrestricted:
                self.update_all()
        self._count_memory(name)

    def set_role(self, name: bytes, words: Sequence[bytes]) -> None:
        """Create or change a role (ACL SETROLE). Raises RuleError without having changed anything.

        Its members' clients lose their connection if they have subscriptions that they may no longer have.
        """
        from pyredis_cluster.execution.acl.roles import change_role, check_role_name

        check_role_name(name)
        change_role(self.catalog, name, words)
        self._count_role_memory()
        members = self.members(name)
        for known in members:
            changed = known.copy()
            self._disconnect_subscribers(known, changed)
            known.become(changed)
        if members:
            self.update_all()

    def members(self, role: bytes) -> list[User]:
        """The users that have this role. O(users)."""
        return [user for user in self._users.values() if role in user.roles]

    def delete_role(self, name: bytes) -> bool:
        """Delete a role that no user has. Returns whether it existed."""
        existed = self.catalog.roles.pop(name, None) is not None
        self._count_role_memory()
        return existed

    def _count_role_memory(self) -> None:
        roles = self.catalog.roles.values()
        self._role_memory.set(sum(each.memory_bytes for selectors in roles for each in selectors))

    def _count_memory(self, name: bytes) -> None:
        """Update the tally after the user `name` was created, changed or deleted."""
        before = self._sizes.pop(name, 0)
        if name in self._users:
            self._sizes[name] = self._users[name].memory_bytes
        self._tally.add(self._sizes.get(name, 0) - before)

    def update(self, session: Client) -> None:
        """Apply the permissions of the session's user.

        If the client must log in first, the size of its requests is limited.
        """
        blocked = not session.is_authenticated and not session.user.is_anonymous
        session.set_gate(GATE_UNAUTHENTICATED, blocked)
        session.set_gate(GATE_RESTRICTED, not session.user.allows_everything)
        session.on_authentication(not blocked)

    def update_all(self) -> None:
        """Apply the current permissions to all clients after a user has changed. O(clients)."""
        for session in self._sessions.values():
            self.update(session)

    def _rules(self, words: Sequence[bytes]) -> Sequence[bytes]:
        """The rules in `words`. Joins the words of each selector. Raises UnmatchedParenthesisError."""
        return merge_selectors(words) if self.catalog.has_selectors else words

    def delete(self, name: bytes) -> bool:
        """Delete a user and disconnect its clients. Returns whether it existed. Do not delete `default`."""
        user = self._users.pop(name, None)
        if user is None:
            return False
        self._count_memory(name)
        self._disconnect(user)
        return True

    def remember(self) -> None:
        """Remember the current users and their rules, so that `restore` can return to them."""
        self.initial = {name: user.copy() for name, user in self._users.items()}
        self._configured = self.describe()

    def restore(self) -> None:
        """Undo all changes since `remember`.

        If there are any, the clients of all users but `default` are disconnected.
        """
        self.replace_all(self._configured)

    def replace_all(self, described: list[bytes]) -> None:
        """Have exactly the roles and users that a call of `describe` has returned."""
        if self.describe() != described:
            self.load_file(b"\n".join(described), "")

    def load_lines(self, config: Config) -> None:
        """Add the roles and users that the lines of a redis.conf define. Raises RuleError."""
        for name, *words in config.roles:
            try:
                self.set_role(name, words)
            except RuleError as error:
                raise RuleError(f"Error loading ACL role '{shown(name)}': {error}") from None
        for name, *words in config.users:
            user = self.default if name == DEFAULT_USER else User(name, self.catalog)
            user.become(User(name, self.catalog))
            for rule in self._rules(words):
                try:
                    user.apply([rule])
                except RuleError as error:
                    raise RuleError(
                        f"Error loading ACL rule '{shown(rule)}' for the user named '{shown(name)}': {error}"
                    ) from None
            self._users[name] = user
            self._count_memory(name)
            self._note_passwords(name, words)
        for name in self._add_token_users(self._users):
            self._count_memory(name)
        self.update_all()

    def _add_token_users(self, users: dict[bytes, User]) -> list[bytes]:
        """Give all permissions to the token users that `users` does not define, and return their names."""
        missing = [name for name in map(str.encode, self._config.words("token-user")) if name not in users]
        for name in missing:
            users[name] = User.with_all_permissions(name, self.catalog)
            users[name].apply([b"resetpass"])
        return missing

    def _note_passwords(self, name: bytes, rules: Sequence[bytes]) -> None:
        passwords = [*list_plain_passwords(rules), *self.plain_passwords.get(name, ())]
        self.plain_passwords[name] = list(dict.fromkeys(passwords))

    def load_file(self, content: bytes, path: str) -> None:
        """Replace all roles and users by an ACL file's. Disconnects the clients of all users but `default`.

        Newer versions keep the clients of users that the file also has.

        Raises RuleError, which lists all errors in the file, without having changed anything.
        """
        from pyredis_cluster.execution.acl.acl_file import AclFile

        file = AclFile(self.catalog, self._config.version)
        roles, self.catalog.roles = self.catalog.roles, {}
        try:
            file.read(content, path)
        except RuleError:
            self.catalog.roles = roles
            raise
        users = file.users
        for name, rules in file.rules:
            self._note_passwords(name, rules)
        self._count_role_memory()
        self._add_token_users(users)
        if has(self._config.version, "7.4.0,valkey-8.0.0"):
            for name, known in self._users.items():
                if name in users:
                    self._disconnect_subscribers(known, users[name])
                    known.become(users[name])
                    users[name] = known
        replaced = [user for user in self._users.values() if user not in (self.default, users.get(user.name))]
        default = users.get(DEFAULT_USER) or self._make_default()
        if is_valkey(self._config.version):
            self._disconnect_subscribers(self.default, default)
        self.default.become(default)
        self._users = users | {DEFAULT_USER: self.default}
        for name in {*self._sizes, *self._users}:
            self._count_memory(name)
        for user in replaced:
            self._disconnect(user)
        self.update_all()

    def _disconnect(self, user: User) -> None:
        for session in list(self._sessions.values()):
            if session.user is user:
                session.user = self.default
                session.is_authenticated = False
                self.update(session)
                self._close(session)

    def _disconnect_subscribers(self, known: User, changed: User) -> None:
        """Disconnect clients of the user `known` with subscriptions that its new rules, `changed`, forbid."""
        if any(selector.all_channels for selector in changed.granted):
            return
        allowed = {pattern: None for selector in changed.granted for pattern in selector.channels}
        if not any(
            selector.all_channels or not selector.channels.keys() <= allowed.keys()
            for selector in known.granted
        ):
            return
        for session in list(self._sessions.values()):
            if session.user is known and not _may_keep_subscriptions(session, allowed):
                self._close(session)

    def _close(self, session: Client) -> None:
        if session.is_running:
            # This client has changed or deleted its own user. It still gets the reply.
            session.close(after_flush=True)
        else:
            session.close(after_flush=False)
            session.leave()


def choose_default_password(config: Config) -> bytes:
    """The password of the default user, unless a rule sets another. It is empty if none is needed."""
    if config.words("token-user"):
        return config.data("requirepass") or OWN_PASSWORD
    return config.data("requirepass")


def list_plain_passwords(rules: Sequence[bytes]) -> list[bytes]:
    """The passwords that these rules of a user add in plain text, starting with the last."""
    return [rule[1:] for rule in reversed(rules) if rule.startswith(b">")]


def _may_keep_subscriptions(session: Client, allowed: dict[bytes, None]) -> bool:
    return all(may_use_channel(allowed, pattern, is_pattern=True) for pattern in session.patterns) and all(
        may_use_channel(allowed, channel, is_pattern=False)
        for channel in (*session.channels, *session.shard_channels)
    )


def describe_all(catalog: Catalog, users: Mapping[bytes, User]) -> list[bytes]:
    """The lines of an ACL file with the roles of `catalog`, and then these users. Both are sorted by name."""
    roles = sorted(catalog.roles.items())
    lines = [b"role %b %b" % (name, describe_selectors(selectors)) for name, selectors in roles]
    return lines + [b"user " + user.describe() for _, user in sorted(users.items())]


def _config_word(word: bytes) -> bytes:
    with contextlib.suppress(UnbalancedQuotes):
        if split_words(word) == [word] and not odd_characters(word):
            return word
    return quote_word(word)
