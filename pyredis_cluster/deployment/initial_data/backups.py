"""Finds the dumps and AOFs in the paths that the user has named, and groups them by server."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.initial_data.files import begins_with_command, load_error, read_content
from pyredis_cluster.deployment.initial_data.roles import find_current_folders, is_directory_of_up
from pyredis_cluster.persistence.aof.manifest import ManifestError, parse_manifest
from pyredis_cluster.server.storage.aof_mark import AOF_MARK, is_newer_than_aof
from pyredis_cluster.server.storage.import_log import IMPORT_LOG_NAME

_MANIFEST: Final = re.compile(r".+\.manifest(\.gz)?")
_AOF_PART: Final = re.compile(r"(?P<aof>.+)\.\d+\.(base\.(rdb|aof)|(?P<incr>incr)\.aof)(\.gz)?")
_AOF: Final = re.compile(r".+\.aof(\.gz)?")
_DUMP: Final = re.compile(r".+\.(rdb|rdb\.gz)|[^.]+\.gz")
_MOVED_KEYS_FILE: Final = re.compile(r"(imported-keys-\d+|moved-keys|dropped-keys-\d+)\.aof")
"""The files in which a node of `up` keeps keys of moved slots. They are not the node's AOF."""
_AOF_FOLDER: Final = "appendonlydir"
_DEEPEST_LEVEL: Final = 2
"""How far below a named folder the nodes' folders may be, as in `backup/node-1/data`."""


@dataclass(frozen=True, slots=True)
class Backup:
    """The files that hold one server's data: a single file, or the files of an AOF in load order.

    If `is_aof` is false, the format is detected from the content. `slots` are the slots that the node owned,
    if known. `imports` are the files in which the node logged keys that it received in a slot migration,
    oldest first; a new node may have only these.
    """

    paths: tuple[str, ...]
    is_aof: bool = False
    slots: frozenset[int] | None = None
    imports: tuple[str, ...] = ()


def has_aof_name(path: str) -> bool:
    """Return whether the file name ends in `.aof` or `.aof.gz`."""
    return _AOF.fullmatch(path) is not None


def find_backups(paths: Sequence[str], note: Callable[[str], None]) -> list[Backup]:
    """Group the files and folders in `paths` into one `Backup` for each server.

    `note` is called with a message about files that are skipped. Raises InitialDataError.
    """
    backups: list[Backup] = []
    for path in paths:
        if os.path.isdir(path):
            backups += _find_in_named_folder(path, note)
        elif _MANIFEST.fullmatch(path):
            backups.append(_read_manifest(path))
        elif backups and backups[-1].paths and _continues_previous_file(path, backups[-1].paths[-1]):
            backups[-1] = Backup((*backups[-1].paths, path), is_aof=True)
        else:
            backups.append(Backup((path,), is_aof=bool(_AOF_PART.fullmatch(path))))
    return backups


def _continues_previous_file(path: str, previous: str) -> bool:
    """Return whether the file at `path` has the commands that a server wrote after the file `previous`."""
    part = _AOF_PART.fullmatch(path)
    if previous_part := _AOF_PART.fullmatch(previous):
        return part is not None and bool(part["incr"]) and part["aof"] == previous_part["aof"]
    if part is not None:
        return bool(part["incr"]) and (has_aof_name(previous) or bool(_DUMP.fullmatch(previous)))
    return bool(_DUMP.fullmatch(previous)) and has_aof_name(path) and begins_with_command(path)


def _read_manifest(path: str) -> Backup:
    """Return the backup with the AOF files that a manifest lists. Raises InitialDataError."""
    try:
        manifest = parse_manifest(read_content(path))
    except ManifestError as error:
        raise load_error(f"{path}, line {error.number}" if error.number else path, error.reason) from None
    if manifest.is_empty:
        raise load_error(path, "the manifest names no file")
    paths = [os.path.join(os.path.dirname(path), file.name) for file in manifest.to_load()]
    return Backup(tuple(map(_find_plain_or_gzip, paths)), is_aof=True)


def _find_plain_or_gzip(path: str) -> str:
    """Return `path`, or `path.gz` if only that file exists."""
    return f"{path}.gz" if not os.path.exists(path) and os.path.exists(f"{path}.gz") else path


def _find_in_named_folder(path: str, note: Callable[[str], None]) -> list[Backup]:
    """Return the backups in a folder that the user has named, and pass the skipped files to `note`."""
    try:
        backups, left_out = _search_folder(Path(path), _DEEPEST_LEVEL)
    except OSError as error:
        raise load_error(error.filename or path, error.strerror or str(error)) from None
    if not backups:
        raise load_error(path, "the folder has no .rdb file and no AOF. Name other files one by one.")
    for reason in dict.fromkeys(left_out.values()):
        names = ", ".join(str(each) for each in left_out if left_out[each] == reason)
        note(f"Not read, {reason}: {names}.")
    return backups


def _search_folder(folder: Path, depth: int) -> tuple[list[Backup], dict[Path, str]]:
    """Find the backups in a folder, or in its subfolders if it has none.

    Returns the backups, and the reason for each path that is left out.
    """
    files, subfolders = _list_folder(folder)
    aofs = _find_aofs(files)
    if (aof_folder := _find_aof_folder(subfolders)) is not None:
        aofs = _find_aofs(_list_folder(aof_folder)[0]) or aofs
        subfolders.remove(aof_folder)
    dumps = [file for file in files if _DUMP.fullmatch(file.name) and not _AOF_PART.fullmatch(file.name)]
    left_out = {}
    if aofs and any(is_newer_than_aof(dump, folder / AOF_MARK) for dump in dumps):
        left_out[aof_folder or Path(aofs[0].paths[0])] = "as the dump is newer"
        aofs = []
    backups = aofs or _make_dump_backups(dumps, files)
    if is_directory_of_up(folder):  # Its nodes read only their own folders.
        backups = []

    read = {path for backup in backups for path in backup.paths + backup.imports}
    for file in files:
        if str(file) in read or file in left_out or _MANIFEST.fullmatch(file.name):
            continue
        if aofs and file in dumps:
            left_out[file] = "as a server prefers its AOF"
        elif file.suffix in (".rdb", ".aof", ".gz", ".redis"):
            left_out[file] = "unless you name them"
    found = {each: _search_folder(each, depth - 1) for each in subfolders} if depth else {}
    with_data = [each for each, (its_backups, _) in found.items() if its_backups]
    if backups:
        return backups, left_out | dict.fromkeys(with_data, "unless you name them")

    current = find_current_folders(folder, with_data) if with_data else {}
    for each in with_data:
        if each in current:
            its_backups, its_left_out = found[each]
            backups += [replace(backup, slots=backup.slots or current[each]) for backup in its_backups]
            left_out |= its_left_out
        else:
            left_out[each] = "as they are replicas or former primaries"
    return backups, left_out


def _make_dump_backups(dumps: Sequence[Path], files: Sequence[Path]) -> list[Backup]:
    """Return a backup for each dump, including the files of keys that its node imported in a reshard."""
    imports = tuple(str(file) for file in files if IMPORT_LOG_NAME.fullmatch(file.name))
    if imports and not dumps:
        return [Backup((), imports=imports)]
    return [Backup((str(dump),), imports=imports) for dump in dumps]


def _list_folder(folder: Path) -> tuple[list[Path], list[Path]]:
    """Return the files and the subfolders, except hidden and temporary ones."""
    ignored = (".", "temp-", "lost+found")
    entries = sorted(each for each in folder.iterdir() if not each.name.startswith(ignored))
    return [each for each in entries if not each.is_dir()], [each for each in entries if each.is_dir()]


def _find_aof_folder(subfolders: Sequence[Path]) -> Path | None:
    """Return the subfolder that holds the server's AOF, or None.

    That is `appendonlydir`, or else the only subfolder with a manifest. Several subfolders with a manifest
    are taken to be the folders of different shards.
    """
    for each in subfolders:
        if each.name == _AOF_FOLDER:
            return each
    with_manifest = [each for each in subfolders if any(each.glob("*.manifest"))]
    return with_manifest[0] if len(with_manifest) == 1 else None


def _find_aofs(files: Sequence[Path]) -> list[Backup]:
    """Return a backup for each AOF in `files`. Raises InitialDataError if an AOF lacks its manifest."""
    if manifests := [file for file in files if _MANIFEST.fullmatch(file.name)]:
        return [_read_manifest(str(file)) for file in manifests]
    if parts := [file for file in files if _AOF_PART.fullmatch(file.name)]:
        cause = "the manifest of the AOF is missing. Name its base file, and then its incr files."
        raise load_error(str(parts[0].parent), cause)
    aofs = [file for file in files if has_aof_name(file.name) and not _MOVED_KEYS_FILE.fullmatch(file.name)]
    return [Backup((str(file),), is_aof=True) for file in aofs]
