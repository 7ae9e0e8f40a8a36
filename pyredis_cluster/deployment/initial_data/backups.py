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
"""Matches a file of a multi-part AOF, such as `appendonly.aof.1.base.rdb` or `appendonly.aof.2.incr.aof`."""
_AOF: Final = re.compile(r".+\.aof(\.gz)?")
_DUMP: Final = re.compile(r".+\.(rdb|rdb\.gz)|[^.]+\.gz")
_MOVED_KEYS_FILE: Final = re.compile(r"(imported-keys-\d+|moved-keys|dropped-keys-\d+)\.aof")
"""The files in which a node of `up` keeps keys of moved slots. They are not the node's AOF."""
_AOF_FOLDER: Final = "appendonlydir"
_MAX_FOLDER_DEPTH: Final = 2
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


def find_backups(paths: Sequence[str], add_note: Callable[[str], None]) -> list[Backup]:
    """Group the files and folders in `paths` into one `Backup` for each server.

    `add_note` is called with a message for the user about files that are skipped. Raises InitialDataError.
    """
    backups: list[Backup] = []
    for path in paths:
        if os.path.isdir(path):
            backups += _find_backups_in_folder(path, add_note)
        elif _MANIFEST.fullmatch(path):
            backups.append(_read_manifest(path))
        elif backups and backups[-1].paths and _continues_previous_file(path, backups[-1].paths[-1]):
            backups[-1] = Backup((*backups[-1].paths, path), is_aof=True)
        else:
            backups.append(Backup((path,), is_aof=bool(_AOF_PART.fullmatch(path))))
    return backups


def _continues_previous_file(path: str, previous: str) -> bool:
    """Return whether the file at `path` has the commands that a server wrote after the file `previous`.

    For example, `appendonly.aof.1.incr.aof` continues `appendonly.aof.1.base.rdb`.
    """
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


def _find_backups_in_folder(path: str, add_note: Callable[[str], None]) -> list[Backup]:
    """Return the backups in a folder that the user has named, and report skipped files to `add_note`."""
    try:
        backups, skip_reasons = _search_folder(Path(path), _MAX_FOLDER_DEPTH)
    except OSError as error:
        raise load_error(error.filename or path, error.strerror or str(error)) from None
    if not backups:
        raise load_error(path, "the folder has no .rdb file and no AOF. Name other files one by one.")
    for reason in dict.fromkeys(skip_reasons.values()):
        names = ", ".join(str(skipped) for skipped in skip_reasons if skip_reasons[skipped] == reason)
        add_note(f"Not read, {reason}: {names}.")
    return backups


def _search_folder(folder: Path, depth: int) -> tuple[list[Backup], dict[Path, str]]:
    """Find the backups in a folder. If it has none, search its subfolders, up to `depth` levels down.

    Like a server, this prefers an AOF to a dump, except if the dump is marked as newer. Of several
    subfolders, only those with the current data of a shard are used, which usually leaves out replicas.

    Returns the backups, and a mapping from each skipped path to the reason, worded for the user.
    """
    files, subfolders = _list_folder(folder)
    aofs = _find_aofs(files)
    if (aof_folder := _find_aof_folder(subfolders)) is not None:
        aof_files, _ = _list_folder(aof_folder)
        aofs = _find_aofs(aof_files) or aofs
        subfolders.remove(aof_folder)
    dumps = [file for file in files if _DUMP.fullmatch(file.name) and not _AOF_PART.fullmatch(file.name)]
    skip_reasons = {}
    if aofs and any(is_newer_than_aof(dump, folder / AOF_MARK) for dump in dumps):
        skip_reasons[aof_folder or Path(aofs[0].paths[0])] = "as the dump is newer"
        aofs = []
    backups = aofs or _make_dump_backups(dumps, files)
    if is_directory_of_up(folder):  # The nodes of `up --dir` read only their own subfolders.
        backups = []

    used_paths = {path for backup in backups for path in backup.paths + backup.imports}
    for file in files:
        if str(file) in used_paths or file in skip_reasons or _MANIFEST.fullmatch(file.name):
            continue
        if aofs and file in dumps:
            skip_reasons[file] = "as a server prefers its AOF"
        elif file.suffix in (".rdb", ".aof", ".gz", ".redis"):
            skip_reasons[file] = "unless you name them"
    subfolder_results = {}
    if depth:
        subfolder_results = {subfolder: _search_folder(subfolder, depth - 1) for subfolder in subfolders}
    folders_with_data = [
        subfolder for subfolder, (inner_backups, _) in subfolder_results.items() if inner_backups
    ]
    if backups:
        return backups, skip_reasons | dict.fromkeys(folders_with_data, "unless you name them")

    slots_by_current_folder = find_current_folders(folder, folders_with_data) if folders_with_data else {}
    for subfolder in folders_with_data:
        if subfolder in slots_by_current_folder:
            inner_backups, inner_reasons = subfolder_results[subfolder]
            slots = slots_by_current_folder[subfolder]
            backups += [replace(backup, slots=backup.slots or slots) for backup in inner_backups]
            skip_reasons |= inner_reasons
        else:
            skip_reasons[subfolder] = "as they are replicas or former primaries"
    return backups, skip_reasons


def _make_dump_backups(dumps: Sequence[Path], files: Sequence[Path]) -> list[Backup]:
    """Return a backup for each dump, including the files of keys that its node imported in a reshard."""
    imports = tuple(str(file) for file in files if IMPORT_LOG_NAME.fullmatch(file.name))
    if imports and not dumps:
        return [Backup((), imports=imports)]
    return [Backup((str(dump),), imports=imports) for dump in dumps]


def _list_folder(folder: Path) -> tuple[list[Path], list[Path]]:
    """Return the files and the subfolders, except hidden and temporary ones."""
    ignored = (".", "temp-", "lost+found")
    entries = sorted(entry for entry in folder.iterdir() if not entry.name.startswith(ignored))
    files = [entry for entry in entries if not entry.is_dir()]
    subfolders = [entry for entry in entries if entry.is_dir()]
    return files, subfolders


def _find_aof_folder(subfolders: Sequence[Path]) -> Path | None:
    """Return the subfolder that holds the server's AOF, or None.

    That is `appendonlydir`, or else the only subfolder with a manifest. Several subfolders with a manifest
    are taken to be the folders of different shards.
    """
    for folder in subfolders:
        if folder.name == _AOF_FOLDER:
            return folder
    with_manifest = [folder for folder in subfolders if any(folder.glob("*.manifest"))]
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
