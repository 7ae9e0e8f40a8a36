"""The options NAME, --name and --dir, with which a command chooses a deployment of `up`."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.background.selection import ClusterSelector

name_option = click.option(
    "--name", metavar="NAME", help="Choose the deployment with this name, instead of the project's."
)
directory_option = click.option(
    "--dir", "directory", metavar="DIR", help="Choose the deployment that was started with this --dir."
)


def selector_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add NAME, --name and --dir to a command, whose function gets `argument`, `name` and `directory`."""
    function = name_option(directory_option(function))
    return click.argument("argument", required=False, metavar="[NAME]")(function)


def read_selector(argument: str | None, name: str | None, directory: str | None) -> ClusterSelector:
    """Return a `ClusterSelector` for the deployment that NAME, --name or --dir chooses.

    Raises click.UsageError if more than one of them is given, or if one is empty.
    """
    from pyredis_cluster.cli.up.background.selection import ClusterSelector

    if argument is not None and (name, directory) != (None, None):
        raise click.UsageError("Give only one of NAME, --name and --dir.")
    if name is not None and directory is not None:
        raise click.UsageError("Give only one of --name and --dir.")
    if "" in (argument, name, directory):  # An unset variable in a script must not choose another cluster.
        raise click.UsageError("NAME, --name and --dir need a value that is not empty.")
    return ClusterSelector(argument or name or "", directory or "")
