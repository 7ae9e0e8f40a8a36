"""After a kill or a full disk in a migration, a restore or its recovery, the next opening has all data.

The files are compared with those of a normal run. `tests/released/` checks that `up` serves these.
"""

import re
import shutil

import pytest

from pyredis_cluster.deployment.directory.opening import open_directory
from tests.deployment.directory.folders import list_copies, read_files, restore
from tests.deployment.directory.interruptions import (
    before_each_operation,
    collect_killed_folders,
    run_on_filling_disks,
)
from tests.released.leftovers import LEFTOVERS, RELEASE, SET_ASIDE
from tests.released.samples import HERE

pytestmark = pytest.mark.level(2)

MARK = "change-is-unfinished"


def open_and_close(folder):
    with open_directory(folder):
        pass


def collect_full_folders(action, folder, parent):
    return [copy for copy, _ in run_on_filling_disks(action, folder, parent)]


@pytest.fixture(params=["kill", pytest.param("full-disk", marks=pytest.mark.level(3))])
def interrupt(request, tmp_path_factory):
    """Returns a folder for each file operation of an action, as the fault there would have left it."""
    collect = collect_killed_folders if request.param == "kill" else collect_full_folders

    def interrupt(action, folder):
        parent = tmp_path_factory.mktemp("interrupted")
        folders = collect(action, shutil.copytree(folder, parent / "original"), parent)
        assert len(folders) > 3
        return folders

    return interrupt


def copy_sample(name, folder):
    shutil.copytree(HERE / RELEASE / name, folder, dirs_exist_ok=True)
    (folder / "replies.json").unlink()


def open_and_read(folder):
    """Open a directory. Return its files, and those of each of its copies.

    A temporary file, or one that the record has replaced, may stay in the folder of a node.
    """
    with before_each_operation(lambda operation: None):
        open_and_close(folder)
    unused = re.compile("/temp-pyredis-|/changed-version")
    files = {name: content for name, content in read_files(folder).items() if not unused.search(name)}
    return files, sorted(sorted(read_files(copy).items()) for copy in list_copies(folder))


def restore_only_copy(sample, folder):
    """Migrate a sample in `folder`, and return the action that restores its copy."""
    copy_sample(sample, folder)
    open_and_read(folder)
    (copy,) = list_copies(folder)
    return lambda each: restore(each, copy.name, code=None)


@pytest.mark.parametrize("sample", [*LEFTOVERS, "rolled-back"])
def test_interrupted_migration_is_finished(sample, interrupt, folder):
    copy_sample(sample, folder)
    folders = interrupt(open_and_close, folder)
    migrated = open_and_read(folder)
    for each in folders:
        assert open_and_read(each) == migrated, each.name


@pytest.mark.level(3)
@pytest.mark.parametrize("sample", ["copy-of-up", *SET_ASIDE])
def test_interrupted_restore_is_undone_and_can_be_repeated(sample, interrupt, folder):
    go_back = restore_only_copy(sample, folder)
    folders = interrupt(go_back, folder)
    old_files, old_copies = open_and_read(folder)
    go_back(folder)
    new_files, new_copies = open_and_read(folder)
    assert new_files != old_files
    assert sorted(old_files.items()) in new_copies
    for each in folders:
        state = open_and_read(each)
        assert state in [(old_files, old_copies), (old_files, new_copies), (new_files, new_copies)], each.name
        if state[0] == old_files:
            with before_each_operation(lambda operation: None):
                go_back(each)
        assert open_and_read(each) == (new_files, new_copies), each.name


@pytest.mark.level(3)
@pytest.mark.parametrize("sample", ["copy-of-up", *SET_ASIDE])
def test_interrupted_recovery_is_finished(sample, interrupt, folder, tmp_path):
    go_back = restore_only_copy(sample, folder)
    old_files = read_files(folder)
    killed = collect_killed_folders(go_back, folder, tmp_path / "killed")
    latest = [each for each in killed if (each / MARK).exists()][-1]  # It has the most to undo.
    _, copies = open_and_read(folder)
    for each in interrupt(open_and_close, latest):
        assert open_and_read(each) == (old_files, copies), each.name
