"""The allow list, with which users tell the cluster check to ignore certain findings."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pyredis_cluster.finders.cluster_check.rules import RULES, Rule
from pyredis_cluster.protocol.glob import compile_glob

_ANY = "*"


class _Entry(NamedTuple):
    """One parsed entry. `pattern` is a glob pattern for a key, or the name of a subcommand."""

    rule: str
    command: str = _ANY
    pattern: str = _ANY

    def covers(self, rule: Rule, command: str, keys: Sequence[bytes]) -> bool:
        """Return whether this entry matches a finding's rule, its command, and one of its keys."""
        parent_command, _, subcommand = command.partition("|")
        if self.rule not in (_ANY, rule.name):
            return False
        if self.command not in (_ANY, command, parent_command):
            return False
        if self.pattern.lower() in (_ANY, subcommand):
            return True
        matches_pattern = compile_glob(self.pattern.encode())
        return any(matches_pattern(key) for key in keys)


class AllowList:
    """The findings to ignore, as entries of the form `RULE [COMMAND [KEY]]`.

    An example is `cross_slot RENAME cart:*`. `*` stands for any rule or command, and KEY is a glob pattern
    for one of the keys. A subcommand is written like `SCRIPT LOAD` or `SCRIPT|LOAD`. Raises ValueError for
    another form, and for an unknown rule.
    """

    def __init__(self, entries: Iterable[str] = ()) -> None:
        self.entries = [entries] if isinstance(entries, str) else list(entries)
        self._parsed = [_parse(entry) for entry in self.entries]

    def allows(self, rule: Rule, command: str, keys: Sequence[bytes]) -> bool:
        """Return whether an entry covers a finding. `command` is in lower case."""
        return any(entry.covers(rule, command, keys) for entry in self._parsed)


def _parse(entry: str) -> _Entry:
    """Split an entry into its words, and normalize them. Raises ValueError."""
    words = entry.split() if isinstance(entry, str) else []
    if not 1 <= len(words) <= 3:
        raise ValueError(f"{entry!r} is not of the form RULE [COMMAND [KEY]]")
    given = _Entry(*words)
    rule = given.rule.replace("-", "_")
    if rule != _ANY and rule not in RULES:
        raise ValueError(f"{entry!r}: there is no rule {rule!r}; choose from {', '.join(RULES)}")
    return _Entry(rule, given.command.lower(), given.pattern)
