"""The profile of a managed service: its rules, each with a source and a date."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

from pyredis_cluster.config.loader import load_text
from pyredis_cluster.module_finder import check_module_names, shipped_with
from pyredis_cluster.protocol.words import quote_word
from pyredis_cluster.version import (
    DEFAULT,
    RELEASES,
    Version,
    directive_for,
    has,
    is_valkey,
    name_of,
    version,
)

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.tokens.formats import TokenKind

SHAPES: Final = {
    "replicated": "a primary with replicas",
    "cluster": "a cluster of several nodes",
    "one_node_cluster": "a cluster of one node",
}
FAILOVERS: Final = {
    "close": "are closed",
    "keep": "stay on the old primary",
    "close_on_write": "stay on the old primary until they write",
}
"""What can happen to existing connections after a failover, with a description for messages."""
VERSIONS: Final = {"6.0": "6.0.14"} | {name_of(of): release for of, release in RELEASES.items()}
"""Maps each version that a service can have to its full release number.

Redis 6.0 is emulated by a 6.2 server that refuses the additions of 6.2.
"""
_VERSION_DIRECTIVES: Final = frozenset({"redis-version", "valkey-version"})


class ProfileError(ValueError):
    """A profile cannot be read, or options do not fit it."""


@dataclass(frozen=True, slots=True)
class Rule:
    """One `[[rule]]` of a profile. `kind` is its main key, such as `refuse`, and `value` is that key's value.

    Commands are named as in COMMAND INFO: `client|kill`. `but` lists the commands that are exempt from a
    `one_slot` rule. With `since`, the rule applies only to services that have this version or a later one.
    """

    kind: str
    value: Any
    source: str
    date: datetime.date
    error: str = ""
    fix: str = ""
    but: tuple[str, ...] = ()
    since: str = ""


class Profile:
    """The restrictions of a managed Redis service, as a list of rules.

    If two rules concern the same command or setting, the later one wins.
    """

    def __init__(self, title: str, rules: Iterable[Rule]) -> None:
        self.title = title
        self.rules = tuple(rules)
        self._rule_by_command: dict[str, Rule] = {}
        self._rule_by_directive: dict[str, Rule] = {}
        self._rule_by_kind: dict[str, Rule] = {}
        named = [version(rule.value) for rule in self.rules if rule.kind == "version"]
        for rule in self.rules:
            if rule.since and not has(named[-1] if named else DEFAULT, rule.since):
                continue
            if rule.kind in ("refuse", "accept"):
                # A rule for a whole command overrides the earlier rules for its subcommands.
                kept = {
                    name: earlier
                    for name, earlier in self._rule_by_command.items()
                    if name.partition("|")[0] not in rule.value
                }
                self._rule_by_command = kept | dict.fromkeys(rule.value, rule)
            elif rule.kind in ("fixed", "defaults"):
                self._rule_by_directive |= dict.fromkeys(rule.value, rule)
                if _VERSION_DIRECTIVES & rule.value.keys():
                    self._rule_by_kind.pop("version", None)
            else:
                self._rule_by_kind[rule.kind] = rule
        version_rule = self.rule("version")
        self.version: Version | None = version(version_rule.value) if version_rule else None
        """The Redis or Valkey version of the service, or None if the profile does not specify one."""
        self._by_valkey_version: dict[Version, Profile] = {}

    def at_version(self, name: str) -> Profile:
        """Return a copy of this profile with the version `name`, a key of `VERSIONS`. Raises ProfileError."""
        if name not in VERSIONS:
            raise ProfileError(f"there is no version {name!r}; choose from {', '.join(VERSIONS)}")
        chosen = Rule("version", name, "the version that you chose", datetime.date.today())
        return Profile(self.title, [*self.rules, chosen])

    def for_server(self, of: Version) -> Profile:
        """Return the rules for a server of version `of`. A profile without a version adopts one of Valkey."""
        if self.version is not None or not is_valkey(of):
            return self
        if of not in self._by_valkey_version:
            self._by_valkey_version[of] = self.at_version(name_of(of))
        return self._by_valkey_version[of]

    def with_version_from(self, directives: Mapping[str, object]) -> Profile:
        """Return this profile with the version that the user's directives select, if any.

        Raises ProfileError.
        """
        if directives.get("valkey-version", "none") != "none":
            return self.at_version(f"valkey-{directives['valkey-version']}")
        return self.at_version(str(directives["redis-version"])) if "redis-version" in directives else self

    def choose_reported_release(self, emulated: Version) -> str:
        """Return the release number that the server should report instead of its own, or "" for none.

        If the service runs an older Redis than the `emulated` version, the server reports the service's
        release, because client libraries choose their commands by it.
        """
        if self.version is None or self.version >= emulated or is_valkey(self.version):
            return ""
        return VERSIONS[name_of(self.version)]

    def rule(self, kind: str) -> Rule | None:
        """Return the rule of a kind such as `one_slot`, or None if there is none, or if it is turned off."""
        rule = self._rule_by_kind.get(kind)
        return rule if rule is not None and rule.value else None

    def find_refusing_rule(self, command: str) -> Rule | None:
        """Return the rule that refuses a command or subcommand, if any."""
        rule = self._rule_by_command.get(command) or self._rule_by_command.get(command.partition("|")[0])
        return rule if rule is not None and rule.kind == "refuse" else None

    def find_fixing_rule(self, directive: str) -> Rule | None:
        """Return the rule that forbids changing `directive`, or None if the service lets users change it."""
        rule = self._rule_by_directive.get(directive)
        return rule if rule is not None and rule.kind == "fixed" else None

    @property
    def settings(self) -> dict[str, str]:
        """The directives with which a server emulates the service, including the one for its version.

        These are both the fixed directives and those that are only defaults.
        """
        settings = {name: rule.value[name] for name, rule in self._rule_by_directive.items()}
        if self.version is not None:
            overridden = set(_VERSION_DIRECTIVES)
            if not _has_modules(self.version, settings.get("modules", "")):
                overridden.add("modules")
            for name in overridden:
                if not self.find_fixing_rule(name):
                    settings.pop(name, None)
            emulated = max(self.version, min(RELEASES))
            directive, value = directive_for(name_of(emulated))
            settings.setdefault(directive, value)
        return settings

    @property
    def additions(self) -> dict[str, str]:
        """The directives for modules and version that a server needs to offer all of the service's commands.

        The provider check applies these to its servers.
        """
        names = {"modules"}
        if self.version is not None and self.version > DEFAULT:
            names |= _VERSION_DIRECTIVES
        if self.version is not None and shipped_with(self.version):
            names.remove("modules")
        return {name: value for name, value in self.settings.items() if name in names}

    @property
    def lines(self) -> bytes:
        """`settings` as lines of redis.conf."""
        return b"\n".join(format_config_line(name, value) for name, value in self.settings.items())

    def require_fixed_settings(self, config: Config) -> None:
        """Raise ProfileError if `config` has another value for a directive that the service has fixed."""
        service_config = load_text(self.lines)
        for name in filter(self.find_fixing_rule, self.settings):
            if config.value(name) != service_config.value(name):
                raise ProfileError(
                    f"{name} cannot be changed: {self.title} always uses {self.settings[name]!r}"
                )

    @property
    def shapes(self) -> tuple[str, ...]:
        """The topologies that the service offers, as keys of `SHAPES`, with the default one first."""
        rule = self.rule("shapes")
        return tuple(rule.value) if rule is not None else ("replicated",)

    def require_shape(self, *wanted: str) -> str:
        """Return the first of the `wanted` topologies (keys of `SHAPES`) that the service offers.

        Raises ProfileError if it offers none of them.
        """
        if offered := [shape for shape in wanted if shape in self.shapes]:
            return offered[0]
        description = " or ".join(SHAPES[shape] for shape in self.shapes)
        raise ProfileError(f"{self.title} is {description}, not {SHAPES[wanted[0]]}")

    @property
    def failover(self) -> str:
        """What happens to old connections after a failover, as a key of `FAILOVERS`."""
        rule = self.rule("failover")
        return rule.value if rule is not None else "close"

    @property
    def token_kind(self) -> TokenKind | None:
        """The only kind of token with which clients can log in, or None if the profile does not say."""
        rule = self.rule("tokens")
        return rule.value if rule is not None else None

    @property
    def old_connections(self) -> Literal["keep", "close"]:
        """Whether the endpoint keeps or closes its connections when it moves to another node."""
        return "close" if self.failover == "close" else "keep"


def _has_modules(of: Version, names: str) -> bool:
    try:
        check_module_names(of, names)
    except ValueError:
        return False
    return True


def format_config_line(directive: str, value: str) -> bytes:
    """Format a directive and its value as a line of redis.conf."""
    return b"%b %b" % (directive.encode(), quote_word(value.encode()))
