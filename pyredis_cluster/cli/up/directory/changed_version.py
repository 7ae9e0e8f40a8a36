"""Records the version of a node that was changed, in case the next start cannot read its files."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.up.directory.last_start import LastStart
from pyredis_cluster.cli.up.options import NodePlan
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.deployment.configuration.changes import NodeChanges
from pyredis_cluster.deployment.configuration.directives import VERSION_DIRECTIVES

CHANGED_VERSION_FILE: Final = "changed-version"


def record_version(node_directory: str, changes: NodeChanges) -> None:
    """Record the version with which a node has started, if `changes` have one."""
    for name in VERSION_DIRECTIVES.intersection(changes.directives):
        with contextlib.suppress(OSError):  # Only advice is lost.
            Path(node_directory, CHANGED_VERSION_FILE).write_text(
                f"--{name} {changes.directives[name]}\n", "ascii"
            )


def read_version_option(node_directory: str) -> str:
    """Return the option for a node's recorded version, such as `--redis-version 8.6`, or an empty string."""
    try:
        return Path(node_directory, CHANGED_VERSION_FILE).read_text("latin-1").strip()
    except OSError:
        return ""


def list_last_versions(directory: Path, last: LastStart) -> list[str]:
    """Return the title of the version that each node last ran with. Empty if `last` has no version."""
    if not last.version:
        return []
    versions = []
    for port in last.shape.ports:
        option, _, number = read_version_option(str(directory / str(port))).partition(" ")
        product = "Valkey" if "valkey" in option else "Redis"
        versions.append(f"{product} {number}" if option else last.version)
    return versions


def advise_version(option: str) -> str:
    """Return the advice for a failed start of a node whose `read_version_option` is not empty."""
    return f"The node last ran with {option}. To read the files that it wrote then, pass that option."


@contextlib.contextmanager
def advising_versions(plans: Sequence[NodePlan]) -> Iterator[None]:
    """Add the advice to an UpError about the configuration file of a node with a recorded version."""
    try:
        yield
    except UpError as error:
        for plan in plans:
            if plan.conf_file in str(error) and (option := read_version_option(plan.directory)):
                raise UpError(f"{error}\n{advise_version(option)}") from None
        raise


def forget_version(node_directory: str) -> None:
    """Delete the record of a node that has read its files. Raises OSError."""
    Path(node_directory, CHANGED_VERSION_FILE).unlink(missing_ok=True)
