"""The store of safety copies, which has all data that we set aside.

A copy gets its final name only when it is complete, and never changes.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.directory import writing
from pyredis_cluster.deployment.directory.layout import RETURNING_KEYS, STORE, DirectoryError, list_files
from pyredis_cluster.deployment.directory.mark import format_restore_command
from pyredis_cluster.deployment.directory.old_formats import FORMAT, OLD_SEAL, is_current, upgrade_copy_record
from pyredis_cluster.files import TEMPORARY_PREFIX, exists, rename

_COPY_RECORD: Final = ".record"


@dataclass(frozen=True, slots=True)
class CopyRecord:
    """What the files of a copy do not tell. `finish_copy` fills in the last two fields."""

    reason: str
    patterns: Sequence[str] = ()
    """The files that a restore replaces, including those that did not exist."""
    versions: Sequence[str] = ()
    """Titles such as `Redis 7.2`. Empty if they were not known."""
    port: str = ""
    """If set, the copy has only the snapshot or the AOF of that node, without subfolders."""
    made_s: float = 0
    """The Unix time at which the data was set aside; by default now."""
    sizes: Mapping[str, int | None] = field(default_factory=dict)
    """The relative paths of the copied files, each with its size, if that is known."""
    digest: str = ""
    """Equal for copies that can stand for each other."""


def read_copy(copy: Path) -> CopyRecord | None:
    """Return the record of a copy, or None if this is no finished copy. Raises OSError."""
    path = copy / _COPY_RECORD
    if copy.name.startswith(TEMPORARY_PREFIX) or not (exists(str(path)) or exists(str(copy / OLD_SEAL))):
        return None
    try:
        stored = json.loads(path.read_bytes()) if path.exists() else {}
        if not is_current(path, stored):
            stored = upgrade_copy_record(copy, stored)
        stored.pop("format", None)
        return CopyRecord(**stored)
    except (ValueError, KeyError, TypeError, AttributeError):
        raise DirectoryError(f"{path} is damaged.") from None


def list_copies(directory: Path) -> tuple[dict[Path, CopyRecord], list[OSError]]:
    """Return the copies, oldest first, and an error for each that cannot be read. Raises OSError."""
    copies, errors = {}, []
    for path in sorted((directory / STORE).iterdir()) if exists(str(directory / STORE)) else ():
        try:
            if (record := read_copy(path)) is not None:
                copies[path] = record
        except OSError as error:
            errors.append(error)
    return dict(sorted(copies.items(), key=lambda item: item[1].made_s)), errors


def describe_copy(copy: Path) -> str:
    """Return the sentences that tell the user about a copy of all nodes."""
    command = format_restore_command(copy.parents[1], copy.name)
    return f"The data from before is in {copy}. To go back, stop all nodes, and run `{command}`."


def list_damaged_files(copy: Path, record: CopyRecord) -> list[str]:
    """Return the files that a copy has lost, or whose size has changed. Raises OSError."""
    damaged = []
    for name, size in record.sizes.items():
        may_differ = size is None or name.endswith(".conf")  # The user may have edited a configuration.
        if not exists(str(copy / name)) or not (may_differ or (copy / name).stat().st_size == size):
            damaged.append(name)
    return damaged


@contextlib.contextmanager
def unfinished_copy(directory: Path) -> Iterator[Path]:
    """Yield an empty folder that only its owner can read, and delete it unless it was finished."""
    store = directory / STORE
    is_first = not store.exists()
    writing.make_folder(store, like=directory)
    try:
        with tempfile.TemporaryDirectory(
            prefix=TEMPORARY_PREFIX, dir=store, ignore_cleanup_errors=True
        ) as name:
            writing.give_owner_of(store, name)
            yield store / os.path.basename(name)
    finally:
        if is_first:  # Otherwise it may be a link, which Windows would remove.
            with contextlib.suppress(OSError):  # It has a copy now.
                store.rmdir()


def finish_copy(path: Path, record: CopyRecord, stand_ins: Mapping[str, str]) -> Path:
    """Keep the folder of `unfinished_copy`, unless an intact copy has the same, and return the kept one.

    `stand_ins` are compared instead of those files in which some differences do not matter. Raises OSError.
    """
    store = path.parent
    sizes = _measure_files(path)
    contents = {name: _digest_file(path / name) for name in sizes if name not in stand_ins}
    record = replace(record, patterns=sorted(set(record.patterns)), versions=sorted(set(record.versions)))
    identity = [record.patterns, record.versions, record.port, contents, sorted(set(stand_ins.values()))]
    digest = hashlib.sha256(json.dumps(identity, sort_keys=True).encode()).hexdigest()
    for earlier, its_record in list_copies(store.parent)[0].items():
        if its_record.digest == digest and _is_unchanged(earlier, its_record, contents):
            return earlier

    record = replace(record, made_s=record.made_s or time.time(), sizes=sizes, digest=digest)
    writing.write_json(path / _COPY_RECORD, {"format": FORMAT, **asdict(record)})
    if not (store / ".gitignore").exists():  # The directory may be a project, and files have passwords.
        writing.write_file(store / ".gitignore", b"*\n")
    made = time.strftime("%Y%m%d-%H%M%S", time.localtime(record.made_s))
    copy = store / f"{made}-{path.name.removeprefix(TEMPORARY_PREFIX)}"
    rename(str(path), str(copy))
    writing.sync_folder(store)
    writing.sync_folder(store.parent)
    return copy


def keep_files(directory: Path, record: CopyRecord, sources: Mapping[str, Path] | None = None) -> Path:
    """Copy `sources`, by default the files of the record's patterns, and return the copy. Raises OSError."""
    if sources is None:
        sources = {name: directory / name for name in list_files(directory, record.patterns)}
    with unfinished_copy(directory) as target:
        for name, source in sources.items():
            writing.copy_with_time(source, target / name)
        return finish_copy(target, record, {})


def keep_dropped_keys(directory: Path, port: str, content: bytes, made_s: float = 0) -> Path:
    """Make a copy with the commands that write some keys of a node again, and return it. Raises OSError."""
    name = RETURNING_KEYS.replace("*", hashlib.sha256(content).hexdigest()[:8])
    with unfinished_copy(directory) as target:
        writing.write_file(target / name, content)
        return finish_copy(
            target, CopyRecord(f"keys that node {port} has dropped", [name], made_s=made_s), {}
        )


def _is_unchanged(copy: Path, record: CopyRecord, contents: Mapping[str, str]) -> bool:
    """Whether a copy still has its sizes, and the digests in `contents`. The user may have edited it."""
    if _measure_files(copy) != record.sizes:
        return False
    return all(_digest_file(copy / name) == digest for name, digest in contents.items())


def _measure_files(copy: Path) -> dict[str, int]:
    files = [file for file in sorted(copy.rglob("*")) if file.is_file() and file.name != _COPY_RECORD]
    return {file.relative_to(copy).as_posix(): file.stat().st_size for file in files}


def _digest_file(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
