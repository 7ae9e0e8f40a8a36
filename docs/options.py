"""The reference of command lines, pytest's options and environment variables, from their declarations."""

from __future__ import annotations

import importlib
import inspect
from collections.abc import Container, Iterator

import click

from docs.markup import MADE, table
from pyredis_cluster.cli.client.arguments import client
from pyredis_cluster.cli.cluster_subcommands import cluster
from pyredis_cluster.cli.commands import program
from pyredis_cluster.cli.help_groups import GroupedCommand
from pyredis_cluster.cli.project_client import project_client
from pyredis_cluster.cli.texts import HELP
from pyredis_cluster.deployment.environment import FIELDS
from pyredis_cluster.testing import plugin

VARIABLES = {
    "NO_COLOR": ("`status`, `cluster`", "If it is set, the output has no colours."),
    "NOTIFY_SOCKET": ("a server with `supervised`", "The socket on which systemd is told of the state."),
    "PYREDIS_CLI_HISTFILE": (
        "`pyredis-cli`",
        "The file of the history; `~/.pyredis_cli_history` by default.",
    ),
    **dict.fromkeys(
        ("PGHOST", "PGHOSTADDR", "PGPORT", "PGSERVICE"),
        ("the bug search and fault runs", "Tells whether psycopg connects to another machine."),
    ),
    "PYREDIS_CLUSTER_ALLOW_OUTSIDE": (
        "the bug search and fault runs",
        "The [other machines](bug-search.md#other-machines) that repeated tests may reach, or `all`.",
    ),
    "PYREDIS_CLUSTER_CALLERS": ("pytest", "Set by `run`, which asks on this port for the line of a request."),
    "PYREDIS_CLUSTER_DIRECT": (
        "servers in Python tests",
        "With `no`, all clients use TCP, and no command runs"
        " [in your thread](../tasks/your-test-process.md#commands-in-your-thread).",
    ),
    "PYREDIS_CLUSTER_HOME": (
        "`up`, `down`, `logs`, `ps`, `node`, `restore`, `status`",
        "Holds the files of [detached deployments](../tasks/running-a-cluster.md#in-the-background).",
    ),
    "PYREDIS_CLUSTER_SERVER_VERSION": (
        "`pyredis-cluster` without a subcommand, `pyredis-sentinel`",
        "The [version to emulate](../tasks/any-test-suite.md#choose-the-version), such as `8.6` or"
        " `valkey-9.1`, unless an option or a file names one.",
    ),
    "PYREDIS_CLUSTER_SHARED_PORTS": (
        "pytest",
        "Set for the workers of xdist: the fixed ports that they share.",
    ),
    "PYTEST_CURRENT_TEST": ("the bug finders", "Set by pytest: the running test, and its phase."),
    "REDISCLI_AUTH": ("`pyredis-cli`, `status`, `cluster`", "The password, unless an option gives one."),
    "UPSTART_JOB": ("a server with `supervised`", "Says that Upstart has started the server."),
    "XDG_STATE_HOME": (
        "`up`, `run`",
        "Holds the files of nodes [without `--dir`](../tasks/running-a-cluster.md#without-a-directory).",
    ),
}
"""Who reads each environment variable, and its meaning. A test compares the names with the source."""

_ABOUT = """\
All command lines, the options of pytest and of its ini file, and the environment variables. The directives of
redis.conf are in [Configuration](configuration.md), and the arguments of `Server`, `Cluster` and
`SentinelGroup`, which their markers accept too, in the [testing API](api.md)."""
_ABOUT_SERVER = """\
Without a subcommand, the program is one server and accepts the arguments of redis-server: a file, and any
[directive](configuration.md) as `--NAME VALUE`. `pyredis-sentinel` is `pyredis-cluster --sentinel`."""


def options_page() -> str:
    """The text of docs/reference/options.md."""
    parts = [MADE, "# Options and variables", _ABOUT]
    parts += ["## `pyredis-cluster`", _ABOUT_SERVER, f"```\n{HELP}\n```"]
    for name, command in program.commands.items():
        if command is not cluster:  # It is there only after it has been run in this process.
            parts += _command("##", f"pyredis-cluster {name}", command)
    parts += [*_cluster_commands(), *_command("##", "pyredis-cli", client)]
    parts += _command("##", "pyredis-cluster cli", project_client, without=list(_rows(client)))
    parts += [*_pytest(), *_variables()]
    return "\n\n".join(parts) + "\n"


def _command(level: str, name: str, command: click.Command, without: Container[object] = ()) -> Iterator[str]:
    yield f"{level} `{name}`"
    yield f"```\n{name} {' '.join(command.collect_usage_pieces(click.Context(command)))}\n```"
    yield inspect.cleandoc(command.help or "")
    if isinstance(command, GroupedCommand):
        for title, records in command.sections(click.Context(command, help_option_names=[])).items():
            yield f"**{title}**"
            yield table(("option", "meaning"), [_row(names, text) for names, text in records])
    elif rows := [row for row in _rows(command) if row not in without]:
        yield table(("option", "meaning"), rows)


def _cluster_commands() -> Iterator[str]:
    first, *others = filter(None, map(_rows, cluster.commands.values()))
    shared = [row for row in first if all(row in rows for rows in others)]
    yield "## `pyredis-cluster cluster`"
    yield f"{cluster.help} All subcommands except `help` accept these options:"
    yield table(("option", "meaning"), shared)
    for name, command in cluster.commands.items():
        yield from _command("###", f"pyredis-cluster cluster {name}", command, shared)


def _rows(command: click.Command) -> list[tuple[str, str]]:
    """The options of a command as `--help` shows them."""
    context = click.Context(command)
    records = (each.get_help_record(context) for each in command.params if isinstance(each, click.Option))
    return [_row(names, text) for names, text in filter(None, records)]


def _row(names: str, text: str) -> tuple[str, str]:
    return f"`{names}`", " ".join(text.split()).replace("<", "&lt;")


class _Parser:
    """Takes the place of pytest's parser, and keeps a row for each declaration."""

    def __init__(self) -> None:
        self.options: list[tuple[str, str]] = []
        self.ini_options: list[tuple[str, str]] = []

    def getgroup(self, *_: str) -> _Parser:
        return self

    def addoption(self, name: str, *, help: str, metavar: str = "", **_: object) -> None:
        self.options.append(_row(f"{name} {metavar}".rstrip(), help))

    def addini(self, name: str, help: str, type: str = "") -> None:
        self.ini_options.append((f"`{name}`", help))


def _pytest() -> Iterator[str]:
    parser = _Parser()
    for name in (plugin.__name__, *plugin.pytest_plugins):
        module = importlib.import_module(name)
        if hasattr(module, "pytest_addoption"):
            module.pytest_addoption(parser)
    yield "## Options of pytest"
    yield (
        "These belong to [fixed ports](../tasks/connecting.md#a-fixed-port),"
        " [the search for bugs](../tasks/finding-bugs.md), [the cluster check](../tasks/cluster-check.md) and"
        " [the runs with faults](../tasks/faults-at-every-request.md)."
    )
    yield table(("option", "meaning"), parser.options)
    yield "## Options in pytest's ini file"
    yield "[Fixtures and their options](../tasks/fixtures.md#options) has examples."
    yield table(("option", "meaning"), sorted(parser.ini_options))


def _variables() -> Iterator[str]:
    yield "## Environment variables"
    yield table(("variable", "read by", "meaning"), ((f"`{name}`", *row) for name, row in VARIABLES.items()))
    names = ", ".join(f"`REDIS_{field.upper()}`" for field in FIELDS)
    yield f"`pyredis-cluster run` [sets these](../tasks/any-test-suite.md#variables): {names}."
