"""The record in a safety copy, which says what its files do not tell. Copies of version 0.11 have none."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.saved_data.conf_files import DEFAULT_NAMES, Directives

RECORD_FILE: Final = ".record"


@dataclass(frozen=True, slots=True)
class CopyRecord:
    """Describes the nodes whose files a copy has."""

    is_of_up: bool
    """Whether each node has a subfolder. Otherwise the files are those of one server's `dir`."""
    file_names: Sequence[Directives]
    """The names that the nodes used for their files, including files that did not exist."""
    versions: Sequence[str] = ()
    """Titles such as `Redis 7.2`. Empty if they were not known."""
    files: Sequence[str] = ()
    """The relative paths of the copied files."""

    def encode(self) -> bytes:
        """Return the content of the record's file."""
        record = replace(
            self, file_names=drop_repeated_names(self.file_names), versions=sorted(set(self.versions))
        )
        return json.dumps(asdict(record)).encode() + b"\n"


def drop_repeated_names(all_names: Iterable[Directives]) -> list[Directives]:
    """Return each set of file names only once."""
    return list({tuple(sorted(names.items())): names for names in all_names}.values())


def read_copy_record(copy: Path) -> CopyRecord | None:
    """Return the record of a copy, or None if it is missing or damaged. Raises OSError."""
    try:
        stored = json.loads((copy / RECORD_FILE).read_bytes())
        file_names = [{each: str(names[each]) for each in DEFAULT_NAMES} for names in stored["file_names"]]
        versions, files = [list(map(str, stored[key])) for key in ("versions", "files")]
        return CopyRecord(bool(stored["is_of_up"]), file_names, versions, files)
    except (FileNotFoundError, ValueError, KeyError, TypeError):
        return None
