"""The known cases that the cluster check accepts."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyredis_cluster.finders.cluster_check.rules import RULES, Rule
from pyredis_cluster.protocol.glob import compile_glob

_ANY = "*"


class AllowList:
    """Entries of the form `RULE [COMMAND [KEY]]`, such as `cross_slot RENAME cart:*`.

    `*` stands for any rule or command, and KEY is a glob pattern for one of the keys. A subcommand is written
    like `SCRIPT LOAD` or `SCRIPT|LOAD`. Raises ValueError for another form, and for an unknown rule.
    """

    def __init__(self, entries: Iterable[str] = ()) -> None:
        self.entries = [entries] if isinstance(entries, str) else list(entries)
        self._parsed = [_parse(entry) for entry in self.entries]

    def allows(self, rule: Rule, command: str, keys: Sequence[bytes]) -> bool:
        """Whether an entry covers a finding. `command` is in lower case."""
        container, _, subcommand = command.partition("|")
        return any(
            name in (_ANY, rule.name)
            and wanted in (_ANY, command, container)
            and (pattern.lower() in (_ANY, subcommand) or any(map(compile_glob(pattern.encode()), keys)))
            for name, wanted, pattern in self._parsed
        )


def _parse(entry: str) -> tuple[str, str, str]:
    words = entry.split() if isinstance(entry, str) else []
    if not 1 <= len(words) <= 3:
        raise ValueError(f"{entry!r} is not of the form RULE [COMMAND [KEY]]")
    rule, command, pattern, *_ = *words, _ANY, _ANY
    rule = rule.replace("-", "_")
    if rule != _ANY and rule not in RULES:
        raise ValueError(f"{entry!r}: there is no rule {rule!r}; choose from {', '.join(RULES)}")
    return rule, command.lower(), pattern
