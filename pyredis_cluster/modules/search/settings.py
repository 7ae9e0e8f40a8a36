"""The options of FT.CONFIG. Redis 8 also has some of them as directives, and then both show one value."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.config.directive import Declarations, Directive, choice, number
from pyredis_cluster.config.kinds import INT_MAX, BadValue
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

REDIS_8: Final = "8.0.0"
HIGHEST_DIALECT: Final = 4


def _number(name: str, default: int, summary: str, low: int = 0, high: int = INT_MAX) -> Directive:
    return number(f"search-{name}", default, summary, low, high, since=REDIS_8)


def _stored(name: str, default: int, summary: str) -> Directive:
    return number(f"search-{name}", default, summary, since=REDIS_8, acts=False)


OPTIONS: Final = {
    b"DEFAULT_DIALECT": _number(
        "default-dialect", 1, "Dialect of queries that name none.", 1, HIGHEST_DIALECT
    ),
    b"MINPREFIX": _number("min-prefix", 2, "Fewest characters of a prefix in a query.", 1),
    b"MINSTEMLEN": _number("min-stem-len", 4, "Fewest characters of a word that is stemmed.", 2),
    b"MAXPREFIXEXPANSIONS": _number("max-prefix-expansions", 200, "Most terms that a pattern stands for.", 1),
    b"MAXSEARCHRESULTS": _number("max-search-results", 1_000_000, "Highest LIMIT of FT.SEARCH."),
    b"MAXAGGREGATERESULTS": _number("max-aggregate-results", INT_MAX, "Highest LIMIT of FT.AGGREGATE."),
    b"CURSOR_MAX_IDLE": _number("cursor-max-idle", 300_000, "Milliseconds that an unused cursor lasts.", 1),
    b"MULTI_TEXT_SLOP": _number("multi-text-slop", 100, "Distance between the texts of a JSON array."),
    b"TIMEOUT": _stored("timeout", 500, "Time limit of a query in milliseconds; here none is cut short."),
    b"ON_TIMEOUT": choice(
        "search-on-timeout",
        "return",
        ("return", "fail"),
        "What a late query does.",
        since=REDIS_8,
        acts=False,
    ),
    b"WORKERS": _stored("workers", 0, "Threads for queries."),
    b"GCSCANSIZE": _stored("gc-scan-size", 100, "Documents for each run of the garbage collector."),
    b"FORK_GC_RUN_INTERVAL": _stored("fork-gc-run-interval", 30, "Seconds between such runs."),
    b"FORK_GC_CLEAN_THRESHOLD": _stored("fork-gc-clean-threshold", 100, "Deletions that cause such a run."),
}
"""The declaration of each option, by its name in FT.CONFIG."""
ALIASES: Final = {b"MAXEXPANSIONS": b"MAXPREFIXEXPANSIONS"}
DIRECTIVES: Final[Declarations] = list(OPTIONS.values())

_UNLIMITED: Final = (b"MAXSEARCHRESULTS", b"MAXAGGREGATERESULTS")
"""The options for which -1 means no limit."""


class Settings:
    """The values of the options on one server, and the features that depend on its version."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._changed: dict[bytes, object] = {}
        """The values that FT.CONFIG has set, in versions without the directives."""
        self.version = config.version
        self.is_redis_8 = has(config.version, REDIS_8)
        self.scores_only_words = has(config.version, "8.4.0")
        """Whether BM25STD leaves out tags, and TFIDF vectors."""

    def _value(self, option: bytes) -> object:
        directive = OPTIONS[option]
        return (
            self._config.value(directive.name)
            if self.is_redis_8
            else self._changed.get(option, directive.default)
        )

    def __getitem__(self, option: bytes) -> int:
        """The value of an option that is a number."""
        value = self._value(option)
        assert isinstance(value, int)
        return value

    def shown(self, option: bytes) -> bytes:
        """The value of an option as text."""
        value = self._value(option)
        return b"unlimited" if option in _UNLIMITED and value == INT_MAX else OPTIONS[option].kind.show(value)

    def set(self, option: bytes, text: bytes) -> None:
        """Change an option. Raises CommandError."""
        directive = OPTIONS[option]
        try:
            value = INT_MAX if option in _UNLIMITED and text == b"-1" else directive.kind.parse([text], None)
        except BadValue:
            raise CommandError(_refusal(option, text)) from None
        if self.is_redis_8:
            self._config.put(directive.name, value)
        else:
            self._changed[option] = value

    def clearing_requests(self) -> list[list[bytes]]:
        """The requests that give the options their defaults again, unless they are directives."""
        changed = [
            (name, OPTIONS[name]) for name, value in self._changed.items() if value != OPTIONS[name].default
        ]
        return [[b"FT.CONFIG", b"SET", name, each.kind.show(each.default)] for name, each in changed]


def _refusal(option: bytes, text: bytes) -> str:
    if option == b"ON_TIMEOUT":
        return "Invalid ON_TIMEOUT value"
    if not text.removeprefix(b"-").isdigit():
        return "Could not convert argument to expected type"
    if option == b"DEFAULT_DIALECT" and text.isdigit() and text.strip(b"0"):
        return f"Default dialect version cannot be higher than {HIGHEST_DIALECT}"
    return "Value is outside acceptable bounds"
