"""Interrupts an action in this process at each of its file operations."""

import builtins
import contextlib
import errno
import io
import os
import shutil
from pathlib import Path

import pytest

CHANGES = ("mkdir", "replace", "rename", "chmod", "utime", "unlink", "rmdir")
SYNCS = ("fsync", "fdatasync")
NEED_NO_SPACE = ("unlink", "rmdir")
MOST_OPERATIONS = 2000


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


def collect_killed_folders(action, folder, parent):
    """Run `action(folder)`, and return a copy of the folder for each moment, as a kill would have left it."""
    folders = []
    is_copying = False

    def copy_folder(operation):
        nonlocal is_copying
        if not is_copying:
            is_copying = True
            folders.append(shutil.copytree(folder, parent / str(len(folders)), copy_function=copy_file))
            is_copying = False

    def copy_file(source, target):
        Path(target).write_bytes(Path(source).read_bytes())
        shutil.copystat(source, target)

    with before_each_operation(copy_folder):
        action(folder)
    return folders


def run_on_filling_disks(action, folder, parent):
    """Run `action` on a copy of the folder for each operation, with a disk that is full from then on.

    Yield each copy with the result of the action, or with the OSError that it has raised.
    """
    for number in range(MOST_OPERATIONS):
        copy = shutil.copytree(folder, parent / str(number))
        result, count = _run_on_filling_disk(action, copy, number)
        if count <= number:
            return
        yield copy, result
    pytest.fail("the action has too many file operations")


def _run_on_filling_disk(action, folder, first_failure):
    operations = []

    def fail_if_full(operation):
        operations.append(operation)
        is_full = len(operations) > first_failure
        if len(operations) == first_failure + 1 or (is_full and operation not in NEED_NO_SPACE):
            raise OSError(errno.ENOSPC, "No space left on device")

    try:
        with before_each_operation(fail_if_full):
            result = action(folder)
    except OSError as error:
        result = error
    return result, len(operations)
