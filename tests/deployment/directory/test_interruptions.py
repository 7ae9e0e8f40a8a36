"""A kill or a full disk at any file operation of `restore` loses neither the old data nor the new."""

import builtins
import contextlib
import errno
import io
import itertools
import os
import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from pyredis_cluster import StartError
from pyredis_cluster.deployment.directory.guard import ServerGuard
from pyredis_cluster.deployment.directory.opening import open_directory
from tests.deployment.directory.folders import (
    add_files,
    find_kept_copy,
    list_copies,
    read_files,
    rehearse,
    restore,
)
from tests.released.samples import HERE

pytestmark = pytest.mark.level(2)

MARK = "change-is-unfinished"
CHANGES = ("mkdir", "replace", "rename", "chmod", "utime", "unlink", "rmdir")
SYNCS = ("fsync", "fdatasync")
NEED_NO_SPACE = ("unlink", "rmdir")


class Case(NamedTuple):
    """A folder, the name of its copy, and the files that it has now, in the copy, and of the user."""

    folder: Path
    name: str
    new: dict[str, bytes]
    old: dict[str, bytes]
    mine: dict[str, bytes]


@pytest.fixture(params=["server", pytest.param("up", marks=pytest.mark.level(3))])
def case(request, folder):
    if request.param == "server":
        rehearse(folder)
        node = "."
    else:
        shutil.copytree(HERE / "28a709d1" / "copy-of-up", folder, dirs_exist_ok=True)
        (folder / "replies.json").unlink()
        with open_directory(folder):  # This migrates it.
            pass
        node = min(folder.iterdir()).name
    (copy,) = list_copies(folder)
    new = read_files(folder)
    mine = add_files(folder, Path(node, "monday.rdb").as_posix(), Path(node, "backups/dump.rdb").as_posix())
    return Case(folder, copy.name, new, read_files(copy), mine)


@contextlib.contextmanager
def before_each_operation(hook):
    """Call `hook` with the name of each operation that changes a file, and in the middle of each copy."""

    def watch(name, function):
        def watched(*arguments, **options):
            hook(name)
            return function(*arguments, **options)

        return watched

    def open_file(file, mode="r", *arguments, real_open=open, **options):
        if "w" in mode and not isinstance(file, int):
            hook("open")
        return real_open(file, mode, *arguments, **options)

    def open_descriptor(path, flags, *arguments, real_open=os.open, **options):
        if flags & os.O_CREAT:
            hook("open")
        return real_open(path, flags, *arguments, **options)

    def copy_in_two_parts(source, target):
        target.write(source.read(5))
        target.flush()
        hook("write")
        target.write(source.read())

    with pytest.MonkeyPatch.context() as patch:
        for name in CHANGES:
            patch.setattr(os, name, watch(name, getattr(os, name)))
        for name in SYNCS:  # A real sync would only make the test slow.
            patch.setattr(os, name, lambda descriptor: hook("sync"), raising=False)
        patch.setattr(builtins, "open", open_file)
        patch.setattr(io, "open", open_file)
        patch.setattr(os, "open", open_descriptor)
        patch.setattr(shutil, "copyfileobj", copy_in_two_parts)
        yield


def collect_killed_folders(case, parent):
    """Run `restore`, and return a copy of the folder for each moment, as a kill would have left it."""
    folders = []
    is_copying = False

    def copy_folder(operation):
        nonlocal is_copying
        if not is_copying:
            is_copying = True
            folders.append(shutil.copytree(case.folder, parent / str(len(folders)), copy_function=copy_file))
            is_copying = False

    def copy_file(source, target):
        Path(target).write_bytes(Path(source).read_bytes())
        shutil.copystat(source, target)

    with before_each_operation(copy_folder):
        restore(case.folder, case.name)
    return folders


def restore_on_filling_disk(folder, name, first_failure):
    """Return the output of `restore`, or None if it has no operation with the number `first_failure`."""
    operations = []

    def fail_if_full(operation):
        operations.append(operation)
        is_full = len(operations) > first_failure
        if len(operations) == first_failure + 1 or (is_full and operation not in NEED_NO_SPACE):
            raise OSError(errno.ENOSPC, "No space left on device")

    with before_each_operation(fail_if_full):
        output = restore(folder, name, code=None)
    return output if len(operations) > first_failure else None


def check_nothing_is_lost(case, folder):
    files = {name: content for name, content in read_files(folder).items() if "temp-pyredis-" not in name}
    copies = list(map(read_files, list_copies(folder)))
    assert case.old in copies
    assert case.mine.items() <= files.items()
    if files != case.new | case.mine:
        assert case.new in copies
    if files not in (case.new | case.mine, case.old | case.mine):
        with (
            pytest.raises(StartError, match=f"run .* {case.name}"),
            contextlib.closing(ServerGuard()) as guard,
        ):
            guard.enter(str(folder))


def check_repetition_finishes(case, folder):
    is_finished = read_files(folder) == case.old | case.mine
    with before_each_operation(lambda operation: None):
        output = restore(folder, case.name)
    assert read_files(folder) == case.old | case.mine
    if not is_finished:
        assert len(list_copies(folder)) == 2
        assert read_files(folder / "safety-copies" / find_kept_copy(output)) == case.new


def test_restore_can_be_repeated_after_a_kill_at_each_file_operation(case, tmp_path):
    folders = collect_killed_folders(case, tmp_path / "killed")
    assert len(folders) > 50
    for folder in folders:
        check_nothing_is_lost(case, folder)
        check_repetition_finishes(case, folder)


def test_restore_can_be_repeated_after_a_full_disk_at_each_file_operation(case, tmp_path):
    for number in itertools.count():
        folder = shutil.copytree(case.folder, tmp_path / str(number))
        output = restore_on_filling_disk(folder, case.name, number)
        if output is None:
            break
        if "No data was changed." in output:
            assert read_files(folder) == case.new | case.mine
        assert "No space left" in output or read_files(folder) == case.old | case.mine
        check_nothing_is_lost(case, folder)
        check_repetition_finishes(case, folder)
    assert number > 50


def test_killed_restore_can_be_undone_instead(case, tmp_path):
    for folder in collect_killed_folders(case, tmp_path / "killed"):
        if (folder / MARK).exists():
            (kept,) = [copy for copy in list_copies(folder) if copy.name != case.name]
            with before_each_operation(lambda operation: None):
                restore(folder, kept.name)
            assert read_files(folder) == case.new | case.mine


def test_file_that_was_written_after_a_kill_is_kept_too(case, tmp_path):
    folder = next(
        each for each in collect_killed_folders(case, tmp_path / "killed") if (each / MARK).exists()
    )
    name = next(name for name in case.new if name.endswith("dump.rdb"))
    written = add_files(folder, name)
    assert "that were written since then" in restore(folder, case.name)
    assert case.new | written in map(read_files, list_copies(folder))
