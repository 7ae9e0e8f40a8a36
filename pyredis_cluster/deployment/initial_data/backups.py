"""Turns the paths that the user has named into the files of each server that they stand for."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.initial_data.files import begins_with_command, content_of, refusal
from pyredis_cluster.deployment.initial_data.roles import current_folders, is_directory_of_up
from pyredis_cluster.persistence.aof.manifest import ManifestError, parse_manifest
from pyredis_cluster.server.storage.aof_mark import AOF_MARK, is_newer_than_aof
from pyredis_cluster.server.storage.import_log import IMPORT_LOG_NAME

_MANIFEST: Final = re.compile(r".+\.manifest(\.gz)?")
_AOF_PART: Final = re.compile(r"(?P<aof>.+)\.\d+\.(base\.(rdb|aof)|(?P<incr>incr)\.aof)(\.gz)?")
_AOF: Final = re.compile(r".+\.aof(\.gz)?")
_DUMP: Final = re.compile(r".+\.(rdb|rdb\.gz)|[^.]+\.gz")
_SOME_KEYS: Final = re.compile(r"(imported-keys-\d+|moved-keys|dropped-keys-\d+)\.aof")
"""The files in which a node of `up` keeps keys of moved slots. They are not the node's AOF."""
_AOF_FOLDER: Final = "appendonlydir"
_DEEPEST_LEVEL: Final = 2
"""How far below a named folder the nodes' folders may be, as in `backup/node-1/data`."""


@dataclass(frozen=True, slots=True)
class Backup:
    """One file, or the files of an AOF in their order.

    Unless it `is_aof`, the content tells what the file is. `slots` are those that its node has owned.
    `imports` are the files of the node's `ImportLog`, oldest first. A new node may have no other files.
    """

    paths: tuple[str, ...]
    is_aof: bool = False
    slots: frozenset[int] | None = None
    imports: tuple[str, ...] = ()


def is_named_as_aof(path: str) -> bool:
    """Whether the name of a file ends as that of an AOF."""
    return _AOF.fullmatch(path) is not None


def find_backups(paths: Sequence[str], note: Callable[[str], None]) -> list[Backup]:
    """Return the backups in these paths, and pass skipped files to `note`. Raises InitialDataError."""
    backups: list[Backup] = []
    for path in paths:
        if os.path.isdir(path):
            backups += _in_named_folder(path, note)
        elif _MANIFEST.fullmatch(path):
            backups.append(_of_manifest(path))
        elif backups and backups[-1].paths and _continues(path, backups[-1].paths[-1]):
            backups[-1] = Backup((*backups[-1].paths, path), is_aof=True)
        else:
            backups.append(Backup((path,), is_aof=bool(_AOF_PART.fullmatch(path))))
    return backups


def _continues(path: str, previous: str) -> bool:
    """Whether a file has the commands that followed those of the `previous` file on the same server."""
    part = _AOF_PART.fullmatch(path)
    if previous_part := _AOF_PART.fullmatch(previous):
        return part is not None and bool(part["incr"]) and part["aof"] == previous_part["aof"]
    if part is not None:
        return bool(part["incr"]) and (is_named_as_aof(previous) or bool(_DUMP.fullmatch(previous)))
    return bool(_DUMP.fullmatch(previous)) and is_named_as_aof(path) and begins_with_command(path)


def _of_manifest(path: str) -> Backup:
    try:
        manifest = parse_manifest(content_of(path))
    except ManifestError as error:
        raise refusal(f"{path}, line {error.number}" if error.number else path, error.reason) from None
    if manifest.is_empty:
        raise refusal(path, "the manifest names no file")
    paths = [os.path.join(os.path.dirname(path), file.name) for file in manifest.to_load()]
    return Backup(tuple(map(_plain_or_compressed, paths)), is_aof=True)


def _plain_or_compressed(path: str) -> str:
    return f"{path}.gz" if not os.path.exists(path) and os.path.exists(f"{path}.gz") else path


def _in_named_folder(path: str, note: Callable[[str], None]) -> list[Backup]:
    try:
        backups, left_out = _search(Path(path), _DEEPEST_LEVEL)
    except OSError as error:
        raise refusal(error.filename or path, error.strerror or str(error)) from None
    if not backups:
        raise refusal(path, "the folder has no .rdb file and no AOF. Name other files one by one.")
    for reason in dict.fromkeys(left_out.values()):
        note(f"Not read, {reason}: {', '.join(str(each) for each in left_out if left_out[each] == reason)}.")
    return backups


def _search(folder: Path, depth: int) -> tuple[list[Backup], dict[Path, str]]:
    """The backups in a folder or else in its subfolders, and the reason for each path that is left out."""
    files, subfolders = _entries(folder)
    aofs = _aofs_among(files)
    if (aof_folder := _aof_folder(subfolders)) is not None:
        aofs = _aofs_among(_entries(aof_folder)[0]) or aofs
        subfolders.remove(aof_folder)
    dumps = [file for file in files if _DUMP.fullmatch(file.name) and not _AOF_PART.fullmatch(file.name)]
    left_out = {}
    if aofs and any(is_newer_than_aof(dump, folder / AOF_MARK) for dump in dumps):
        left_out[aof_folder or Path(aofs[0].paths[0])] = "as the dump is newer"
        aofs = []
    backups = aofs or _of_dumps(dumps, files)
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
    found = {each: _search(each, depth - 1) for each in subfolders if depth}
    with_data = [each for each in found if found[each][0]]
    if backups:
        return backups, left_out | dict.fromkeys(with_data, "unless you name them")

    current = current_folders(folder, with_data) if with_data else {}
    for each in with_data:
        if each in current:
            backups += [replace(backup, slots=backup.slots or current[each]) for backup in found[each][0]]
            left_out |= found[each][1]
        else:
            left_out[each] = "as they are replicas or former primaries"
    return backups, left_out


def _of_dumps(dumps: Sequence[Path], files: Sequence[Path]) -> list[Backup]:
    """A backup for each dump, with the keys that the node of this folder has imported in a reshard."""
    imports = tuple(str(file) for file in files if IMPORT_LOG_NAME.fullmatch(file.name))
    if imports and not dumps:
        return [Backup((), imports=imports)]
    return [Backup((str(dump),), imports=imports) for dump in dumps]


def _entries(folder: Path) -> tuple[list[Path], list[Path]]:
    """The files and the subfolders, without hidden ones and those that a server has not finished writing."""
    ignored = (".", "temp-", "lost+found")
    entries = sorted(each for each in folder.iterdir() if not each.name.startswith(ignored))
    return [each for each in entries if not each.is_dir()], [each for each in entries if each.is_dir()]


def _aof_folder(subfolders: Sequence[Path]) -> Path | None:
    """The subfolder that `appenddirname` has named. If several have an AOF, they belong to shards."""
    for each in subfolders:
        if each.name == _AOF_FOLDER:
            return each
    with_manifest = [each for each in subfolders if any(each.glob("*.manifest"))]
    return with_manifest[0] if len(with_manifest) == 1 else None


def _aofs_among(files: Sequence[Path]) -> list[Backup]:
    if manifests := [file for file in files if _MANIFEST.fullmatch(file.name)]:
        return [_of_manifest(str(file)) for file in manifests]
    if parts := [file for file in files if _AOF_PART.fullmatch(file.name)]:
        cause = "the manifest of the AOF is missing. Name its base file, and then its incr files."
        raise refusal(str(parts[0].parent), cause)
    aofs = [file for file in files if is_named_as_aof(file.name) and not _SOME_KEYS.fullmatch(file.name)]
    return [Backup((str(file),), is_aof=True) for file in aofs]
