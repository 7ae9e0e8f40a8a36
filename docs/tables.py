"""Generates the reference pages for commands, directives, options and the testing API from the program.

    python -m docs.tables           writes the pages that `PAGES` lists

`facts/commands.txt` has each command and subcommand of Redis 7.4, the Redis version that introduced it, and
its group, such as `string`, as COMMAND DOCS reports them. `facts/directives.txt` has each directive that
CONFIG GET of Redis 7.2 knows. Commands in `facts/commands.txt` that this server does not have are shown as
missing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple, TypeVar

from docs.api import reference
from docs.markup import MADE, table
from docs.options import options_page
from docs.profiles import PAGE, profiles_page
from docs.rules import rules_page
from pyredis_cluster.commands.registry import commands_for
from pyredis_cluster.commands.sentinel.table import SENTINEL_COMMANDS
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.directive import Directive
from pyredis_cluster.config.directives import SECTIONS, names_of
from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.module_finder import optional_modules
from pyredis_cluster.version import DEFAULT, RELEASES, Version, is_valkey

T = TypeVar("T")

DOCS = Path(__file__).parent
_ABOUT_COMMANDS = """\
Every command and subcommand of Redis 7.2, and whether it is here, followed by
[those of newer versions](#newer-than-72). They have all their options, with the replies and the errors of the
[emulated version](../tasks/versions.md). Two commands that open-source servers lack exist only if a
directive enables them: [`FAULT`](faults.md) and
[`CLIENT MAINT_NOTIFICATIONS`](../tasks/maintenance-notifications.md)."""
_ABOUT_MODULES = "The directive `modules` turns these on. As Redis 8, all are on by default."
_ABOUT_DIRECTIVES = """\
Every directive of redis.conf 7.2 may be in the file and on the command line, and `CONFIG GET` shows it.
Other versions accept [only their own directives](../tasks/versions.md#configuration). A directive

* **acts** as in Redis, or
* is **kept**: accepted, shown and rewritten, without any effect, or
* is **refused**, because the server could not do what it says.

*Set* tells whether `CONFIG SET` changes a directive; *protected* ones only where `enable-protected-configs`
allows it. Directives without a default are not set at first.

**A line means what it means to Redis**, which reads bytes. Typographic quotes, long dashes and non-breaking
spaces from a web page make a line invalid, or become part of its value: `requirepass “secret”` sets a
password with both quotes. The error or a warning names the character and the line. Lines end with LF or CRLF.

Unlike Redis, the server also reads files with a byte-order mark, in UTF-8 or UTF-16, as Notepad and
PowerShell save them. `CONFIG REWRITE` writes UTF-8 without a mark. The same rules hold for sentinel.conf,
nodes.conf and the `aclfile`. An `aclfile` may have comments only from Redis 8.8 on."""
_YES, _NO = "✓", "–"
_TITLES = {"hyperloglog": "HyperLogLog", "pubsub": "Pub/Sub"}

SENTINEL_LINES: Mapping[str, tuple[str, str, str]] = {
    "monitor": (
        "master host port quorum",
        "REMOVE, MONITOR",
        "Monitor this primary; `quorum` sentinels must agree that it is down.",
    ),
    "down-after-milliseconds": (
        "master 30000",
        "SET",
        "Milliseconds without a valid reply after which a server is considered down.",
    ),
    "failover-timeout": ("master 180000", "SET", "Time limit for the steps of a failover, in milliseconds."),
    "parallel-syncs": (
        "master 1",
        "SET",
        "Number of replicas that sync with a new primary at the same time.",
    ),
    "auth-pass": ("master password", "SET", "Password for logging in to the primary and its replicas."),
    "auth-user": ("master name", "SET", "User name for logging in to the primary and its replicas."),
    "notification-script": ("master path", "SET", "Program to run for each warning event."),
    "client-reconfig-script": ("master path", "SET", "Program to run when a failover changes the primary."),
    "master-reboot-down-after-period": (
        "master 0",
        "SET",
        "Milliseconds that a restarted primary may load before it is considered down; 0 means no limit.",
    ),
    "rename-command": (
        "master name new-name",
        "SET",
        "Name to use for a command that is renamed on the monitored servers.",
    ),
    "deny-scripts-reconfig": ("yes", "", "Prevent SENTINEL SET from changing the paths of scripts."),
    "resolve-hostnames": ("no", "CONFIG SET", "Accept host names as well as IP addresses."),
    "announce-hostnames": ("no", "CONFIG SET", "Report host names instead of IP addresses."),
    "announce-ip": ("address", "CONFIG SET", "Address that this sentinel advertises to other sentinels."),
    "announce-port": ("port", "CONFIG SET", "Port that this sentinel advertises to other sentinels."),
    "sentinel-user": ("name", "CONFIG SET", "User name for logging in to other sentinels."),
    "sentinel-pass": ("password", "CONFIG SET", "Password for logging in to other sentinels."),
}
"""The `sentinel` lines that users write: arguments or default, how SENTINEL changes them, and meaning."""

SENTINEL_STATE = (
    *("myid", "config-epoch", "leader-epoch", "current-epoch"),
    *("known-replica", "known-slave", "known-sentinel"),
)
"""Names of the `sentinel` lines that only the sentinel itself writes."""


class Fact(NamedTuple):
    """A command or subcommand of Redis, the version that introduced it, and its group."""

    name: str
    since: str
    group: str


def facts() -> list[Fact]:
    """All commands and subcommands of Redis 7.2, in the order of their names."""
    return [Fact(*line.split()) for line in (DOCS / "facts/commands.txt").read_text().splitlines()]


def supported(of: Version = DEFAULT) -> dict[str, Command]:
    """All commands and subcommands of a server of version `of` and of a sentinel, by name."""
    return {each.name: each for table in (SENTINEL_COMMANDS, commands_for(of)) for each in _flat(table)}


def _flat(commands: Mapping[bytes, Command]) -> Iterator[Command]:
    for command in commands.values():
        yield command
        yield from _flat(command.subcommands)


def _newer(table_of: Callable[[Version], Mapping[str, T]]) -> Iterator[tuple[str, T, str, str]]:
    """The entries that the default version lacks: name, entry, first version of Redis, first of Valkey."""
    tables = {of: table_of(of) for of in RELEASES if of > DEFAULT}
    entries = {name: entry for table in tables.values() for name, entry in table.items()}
    for name in sorted(entries.keys() - table_of(DEFAULT).keys()):
        first = {is_valkey(of): f"{of[-2]}.{of[-1]}" for of in reversed(tables) if name in tables[of]}
        yield name, entries[name], first.get(False, _NO), first.get(True, _NO)


def _shown(name: str) -> str:
    """A command's name as users write it, such as `CONFIG SET`, in Markdown."""
    return f"`{name.upper().replace('|', ' ')}`"


def command_page() -> str:
    """The text of docs/reference/commands.md: a table of commands for each group."""
    here = set(supported())
    groups: dict[str, list[Fact]] = {}
    for fact in sorted(facts(), key=lambda fact: fact.group):
        groups.setdefault(fact.group, []).append(fact)
    pages = [
        MADE,
        "# Commands",
        _ABOUT_COMMANDS,
        table(
            ("group", "here", "of"),
            (
                (f"[{_title(group)}](#{group})", _count(each, here), str(len(each)))
                for group, each in groups.items()
            ),
        ),
    ]
    for group, each in groups.items():
        rows = ((_shown(fact.name), fact.since, _YES if fact.name in here else _NO) for fact in each)
        pages += [f"## {_title(group)}", table(("command", "since", "here"), rows)]
    newer = (
        (_shown(name), redis, valkey, each.docs.summary) for name, each, redis, valkey in _newer(supported)
    )
    pages += ["## Newer than 7.2", table(("command", "Redis", "Valkey", "meaning"), newer)]
    pages += ["## Optional modules", _ABOUT_MODULES, table(("module", "commands"), _module_commands())]
    return "\n\n".join(pages) + "\n"


def _module_commands() -> Iterator[tuple[str, str]]:
    newest = max(of for of in RELEASES if not is_valkey(of))
    for module in optional_modules():
        names = ", ".join(_shown(name.decode()) for name in sorted(module.names_in(newest)))
        yield f"`{module.option}`", names


def _title(group: str) -> str:
    return _TITLES.get(group, group.replace("-", " ").capitalize())


def _count(each: Iterable[Fact], here: set[str]) -> str:
    return str(sum(fact.name in here for fact in each))


def configuration() -> str:
    """The text of docs/reference/configuration.md: tables of directives and of lines for sentinels."""
    theirs = set((DOCS / "facts/directives.txt").read_text().split())
    others = [each for section in SECTIONS.values() for each in section if each.name not in theirs]
    module_directives = list(_module_directives())
    module_directive_names = {directive.name for _, directive in module_directives}
    newer = (
        (f"`{name}`", redis, valkey, _change(each), _effect(each), each.summary)
        for name, each, redis, valkey in _newer(names_of)
        if name not in module_directive_names
    )
    of_modules = (
        (f"`{each.name}`", module, each.since or "", _change(each), _effect(each), each.summary)
        for module, each in module_directives
    )
    ours = [each for each in others if not each.since]
    pages = [
        MADE,
        "# Configuration",
        _ABOUT_DIRECTIVES,
    ]
    for title, section in SECTIONS.items():
        if rows := [each for each in section if each.name in theirs]:
            pages += [f"## {title}", _directives(rows)]
    pages += [
        "## Newer than 7.2",
        "These exist from the given [version](../tasks/versions.md) on, with its defaults."
        " Other versions refuse them. Modules add [further directives](#of-optional-modules).",
        table(("directive", "Redis", "Valkey", "set", "here", "meaning"), newer),
        "## Of optional modules",
        "These exist while their module is on, from the given version of Redis on.",
        table(("directive", "module", "Redis", "set", "here", "meaning"), of_modules),
        "## Of this server alone",
        _directives(ours),
        "## Lines of the file only",
        table(
            ("line", "here"),
            (
                ("`include path`", "acts"),
                ("`rename-command name new-name`", "acts"),
                ("`user name rule …`", "acts"),
                (
                    "`loadmodule path argument …`",
                    "acts for the files of the optional modules; others are refused",
                ),
            ),
        ),
        "## sentinel.conf",
        "Each line begins with `sentinel`; the network and logging directives above also apply.",
        table(
            ("line", "arguments or default", "changed by", "here", "meaning"),
            (
                (f"`{name}`", f"`{arguments}`", f"`SENTINEL {change}`" if change else "", "acts", meaning)
                for name, (arguments, change, meaning) in SENTINEL_LINES.items()
            ),
        ),
        "A sentinel writes these itself: " + ", ".join(f"`{name}`" for name in SENTINEL_STATE) + ".",
    ]
    return "\n\n".join(pages) + "\n"


def _module_directives() -> Iterator[tuple[str, Directive]]:
    """The module's name and the declaration of each directive of the optional modules."""
    for module in optional_modules():
        for declaration in module.directives:
            if isinstance(declaration, Directive):
                yield module.option, declaration


def _directives(section: Iterable[Directive]) -> str:
    config = Config()
    rows = (
        (
            f"`{each.name}`",
            _code(each.kind.show(config.default(each.name)).decode()),
            _change(each),
            _effect(each),
            each.summary,
        )
        for each in section
    )
    return table(("directive", "default", "set", "here", "meaning"), rows)


def _code(text: str) -> str:
    return f"`{text}`" if text else ""


def _change(directive: Directive) -> str:
    return _NO if directive.immutable else "protected" if directive.protected else _YES


def _effect(directive: Directive) -> str:
    return "acts" if directive.acts else "kept"


PAGES = {
    "reference/commands.md": command_page,
    "reference/configuration.md": configuration,
    "reference/api.md": reference,
    "reference/options.md": options_page,
    "reference/rules.md": rules_page,
    PAGE: profiles_page,
}


if __name__ == "__main__":
    for page, make in PAGES.items():
        (DOCS / page).write_text(make(), "utf-8")
