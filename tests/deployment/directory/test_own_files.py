"""Opening a directory, and setting its data aside, keep to our own files and lose none."""

import json

import pytest

from pyredis_cluster.deployment.directory.copies import CopyRecord, keep_files
from pyredis_cluster.deployment.directory.layout import DEFAULT_NAMES, MARK
from pyredis_cluster.deployment.directory.mark import describe_unfinished_change
from pyredis_cluster.deployment.directory.opening import open_directory
from pyredis_cluster.deployment.directory.saved_server import find_named_files
from tests.deployment.directory.folders import add_files, read_files

pytestmark = pytest.mark.level(1)


def test_old_mark_of_a_failed_first_start_does_not_cost_a_whole_cluster_its_files(folder):
    files = add_files(folder, "7000/nodes.conf", "7001/nodes.conf")
    (folder / "first-start-is-unfinished").touch()
    with open_directory(folder):
        assert read_files(folder) == files


def test_migration_leaves_the_backup_of_a_node_folder_alone(folder):
    mine = add_files(folder, "7000.bak/nodes.conf", "7000.bak/dropped-keys-1.aof", "7000.bak/changed-version")
    add_files(folder, "7000/nodes.conf", "first-start-is-unfinished")
    (folder / "7001").mkdir()
    with open_directory(folder):
        assert read_files(folder) == mine
    shape = {"primaries": 2, "replicas": 0, "sentinels": 0, "port": 7000}
    (folder / "cluster.json").write_text(json.dumps(shape))
    with open_directory(folder):
        assert mine.items() <= read_files(folder).items()


@pytest.mark.parametrize("name", ["redis.conf", "dump.rdb"])
def test_copy_that_was_edited_is_not_reused(folder, name):
    files = add_files(folder, name)
    record = CopyRecord("for a test", [name])
    first = keep_files(folder, record)
    assert keep_files(folder, record) == first
    (first / name).write_bytes(files[name].upper())
    assert read_files(keep_files(folder, record)) == files


def test_files_of_the_user_are_no_part_of_an_aof(folder):
    parts = ["appendonly.aof.1.base.rdb", "appendonly.aof.1.incr.aof", "appendonly.aof.manifest"]
    add_files(folder / "appendonlydir", *parts, "appendonly.aof.manifest.bak", "appendonly.aof.old")
    assert [file.name for file in find_named_files(folder, DEFAULT_NAMES).list_aof_files()] == parts


def test_start_whose_backup_was_deleted_has_a_way_out(folder):
    mark = {"target": "", "patterns": ["7000/*"], "backup": "temp-pyredis-backup"}
    (folder / MARK).write_text(json.dumps(mark))
    with open_directory(folder):
        assert f"delete {folder / MARK}" in describe_unfinished_change(folder)
