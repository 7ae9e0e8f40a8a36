"""Prints the safety copies of a directory, with their times, versions and sizes."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from pyredis_cluster.cli.restore.copies import find_copies, format_copy_time, no_copies_message
from pyredis_cluster.cli.restore.own_files import find_own_files
from pyredis_cluster.cli.up.report import align_columns, complain
from pyredis_cluster.commands.info.memory import human
from pyredis_cluster.deployment.saved_data.copy_folder import list_copied_files
from pyredis_cluster.deployment.saved_data.copy_record import read_copy_record
from pyredis_cluster.persistence.rdb.header_fields import read_header_fields
from pyredis_cluster.printable import printable
from pyredis_cluster.server.storage.dump_time import HEAD_BYTES
from pyredis_cluster.server.storage.restore_guard import describe_unfinished_restore, format_restore_command

_HEADINGS = ["COPY", "TIME", "VERSION", "SIZE"]


def print_copies(directory: Path) -> None:
    """Print a table of the copies, and how to go back to one. Raises OSError and UpError."""
    copies = find_copies(directory)
    if copies:
        for line in align_columns([_HEADINGS, *map(_format_row, copies)]):
            print(printable(line.strip()), flush=True)
        advice = f"To go back to a copy, run `{format_restore_command(directory, 'COPY')}`."
    else:
        advice = no_copies_message(directory)
    complain(printable(describe_unfinished_restore(directory) or advice))


def _format_row(copy: Path) -> list[str]:
    size = sum(file.stat().st_size for file in list_copied_files(copy))
    return [copy.name, format_copy_time(copy), ", ".join(_find_versions(copy)) or "unknown", human(size)]


def _find_versions(copy: Path) -> Sequence[str]:
    """Return the recorded versions of a copy's nodes, or else the versions that wrote its snapshots."""
    record = read_copy_record(copy)
    if record is not None and record.versions:
        return record.versions
    versions = {_read_version(copy / name) for name in find_own_files([copy]).list_in(copy)}
    return sorted(filter(None, versions))


def _read_version(path: Path) -> str:
    """Return the version in the header of an RDB file, such as `Redis 7.2`. Empty for other files."""
    with path.open("rb") as file:
        fields = read_header_fields(file.read(HEAD_BYTES))
    for product, field in (("Valkey", b"valkey-ver"), ("Redis", b"redis-ver")):
        if field in fields:
            major_and_minor = fields[field].decode("ascii", "replace").split(".")[:2]
            return f"{product} {'.'.join(major_and_minor)}"
    return ""
