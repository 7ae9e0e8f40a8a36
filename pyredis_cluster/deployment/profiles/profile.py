"""The profile of a hosted service: its rules, each with a source and a date."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

from pyredis_cluster.config.loader import load_text
from pyredis_cluster.module_finder import shipped_with
from pyredis_cluster.protocol.words import quote_word
from pyredis_cluster.version import DEFAULT, RELEASES, Version, directive_for, is_valkey, name_of, version

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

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
"""What becomes of old connections."""
VERSIONS: Final = {"6.0": "6.0.14"} | {name_of(of): release for of, release in RELEASES.items()}
"""The versions that a service can have, and their releases. 6.0 is 6.2 without the additions of that."""
_VERSION_DIRECTIVES: Final = frozenset({"redis-version", "valkey-version"})


class ProfileError(ValueError):
    """A profile cannot be read, or options do not fit it."""


@dataclass(frozen=True, slots=True)
class Rule:
    """A `[[rule]]` of a file. `kind` is the key that says what it is about, and `value` the value of that.

    Commands are named as in COMMAND INFO: `client|kill`. `but` has those that `one_slot` leaves out.
    """

    kind: str
    value: Any
    source: str
    date: datetime.date
    error: str = ""
    fix: str = ""
    but: tuple[str, ...] = ()


class Profile:
    """The rules of a service. A later rule replaces an earlier one on the same subject."""

    def __init__(self, title: str, rules: Iterable[Rule]) -> None:
        self.title = title
        self.rules = tuple(rules)
        self._commands: dict[str, Rule] = {}
        self._settings: dict[str, Rule] = {}
        self._others: dict[str, Rule] = {}
        for rule in self.rules:
            if rule.kind in ("refuse", "accept"):
                kept = {n: old for n, old in self._commands.items() if n.partition("|")[0] not in rule.value}
                self._commands = kept | dict.fromkeys(rule.value, rule)
            elif rule.kind in ("fixed", "defaults"):
                self._settings |= dict.fromkeys(rule.value, rule)
                if _VERSION_DIRECTIVES & rule.value.keys():
                    self._others.pop("version", None)
            else:
                self._others[rule.kind] = rule
        stated = self.rule("version")
        self.version: Version | None = version(stated.value) if stated else None
        """None if the profile leaves the version open."""

    def at_version(self, name: str) -> Profile:
        """This profile with a key of `VERSIONS` as its version. Raises ProfileError."""
        if name not in VERSIONS:
            raise ProfileError(f"there is no version {name!r}; choose from {', '.join(VERSIONS)}")
        chosen = Rule("version", name, "the version that you chose", datetime.date.today())
        return Profile(self.title, [*self.rules, chosen])

    def beside(self, directives: Mapping[str, object]) -> Profile:
        """This profile with the version that a user's directives select, if any. Raises ProfileError."""
        if directives.get("valkey-version", "none") != "none":
            return self.at_version(f"valkey-{directives['valkey-version']}")
        return self.at_version(str(directives["redis-version"])) if "redis-version" in directives else self

    def release_instead_of(self, emulated: Version) -> str:
        """The release that a server reports if it is newer than the service; else empty.

        Libraries choose their commands by it.
        """
        if self.version is None or self.version >= emulated or is_valkey(self.version):
            return ""
        return VERSIONS[name_of(self.version)]

    def rule(self, kind: str) -> Rule | None:
        """The rule of a kind such as `one_slot`; None if there is none, or if it is turned off."""
        rule = self._others.get(kind)
        return rule if rule is not None and rule.value else None

    def refusing(self, command: str) -> Rule | None:
        """The rule that refuses a command or subcommand, if any."""
        rule = self._commands.get(command) or self._commands.get(command.partition("|")[0])
        return rule if rule is not None and rule.kind == "refuse" else None

    def fixing(self, directive: str) -> Rule | None:
        """The rule by which a directive cannot be changed, if any."""
        rule = self._settings.get(directive)
        return rule if rule is not None and rule.kind == "fixed" else None

    @property
    def settings(self) -> dict[str, str]:
        """The directives of the service, fixed or not, with its version."""
        settings = {name: rule.value[name] for name, rule in self._settings.items()}
        if self.version is not None:
            for name in _VERSION_DIRECTIVES | ({"modules"} if is_valkey(self.version) else set()):
                if not self.fixing(name):
                    settings.pop(name, None)
            settings.setdefault(*directive_for(name_of(max(self.version, min(RELEASES)))))
        return settings

    @property
    def additions(self) -> dict[str, str]:
        """The settings that give the ordinary servers of a check all commands of the service."""
        names = {"modules", *(_VERSION_DIRECTIVES if (self.version or DEFAULT) > DEFAULT else ())}
        if self.version is not None and shipped_with(self.version):
            names.remove("modules")
        return {name: value for name, value in self.settings.items() if name in names}

    @property
    def lines(self) -> bytes:
        """`settings` as lines of redis.conf."""
        return b"\n".join(line_of(name, value) for name, value in self.settings.items())

    def require_fixed_settings(self, config: Config) -> None:
        """Raise ProfileError if `config` has another value for a directive that the service has fixed."""
        own = load_text(self.lines)
        for name in filter(self.fixing, self.settings):
            if config.value(name) != own.value(name):
                raise ProfileError(f"{name} cannot be changed: on {self.title} it is {self.settings[name]!r}")

    @property
    def shapes(self) -> tuple[str, ...]:
        """The keys of `SHAPES` that the service offers, the usual one first."""
        rule = self.rule("shapes")
        return tuple(rule.value) if rule is not None else ("replicated",)

    def shape_among(self, *wanted: str) -> str:
        """The first of these shapes that the service offers. Raises ProfileError."""
        if offered := [shape for shape in wanted if shape in self.shapes]:
            return offered[0]
        has = " or ".join(SHAPES[shape] for shape in self.shapes)
        raise ProfileError(f"{self.title} is {has}, not {SHAPES[wanted[0]]}")

    @property
    def failover(self) -> str:
        """A key of `FAILOVERS`."""
        rule = self.rule("failover")
        return rule.value if rule is not None else "close"

    @property
    def old_connections(self) -> Literal["keep", "close"]:
        """What the endpoint does with them when it moves."""
        return "close" if self.failover == "close" else "keep"


def line_of(directive: str, value: str) -> bytes:
    """A line of redis.conf."""
    return b"%b %b" % (directive.encode(), quote_word(value.encode()))
