"""`restore` in the `dir` of a `Server`."""

import errno
import os
import re
import shutil
import stat
import sys
from pathlib import Path

import pytest

from pyredis_cluster import Server, StartError
from pyredis_cluster.deployment.directory.lock import DirectoryLock
from tests.deployment.directory.folders import (
    add_files,
    find_kept_copy,
    list_copies,
    read_files,
    read_keys,
    rehearse,
    restore,
    serve,
)
from tests.support.program import wait_until

pytestmark = pytest.mark.level(2)

NOT_ON_WINDOWS = pytest.mark.skipif(sys.platform == "win32", reason="needs links or modes")


def test_copies_are_listed_with_time_version_size_and_reason(folder):
    assert "has no safety copies" in restore(folder)
    name = rehearse(folder)
    heading, row, advice = restore(folder).splitlines()
    assert heading.split() == ["COPY", "TIME", "VERSION", "SIZE", "REASON"]
    size = sum(map(len, read_files(folder / "safety-copies" / name).values()))
    reason = r"before node \d+ started with another redis-version"
    assert re.fullmatch(rf"{name} +\d{{4}}-\d\d-\d\d \d\d:\d\d:\d\d +Redis 7\.2 +{size}B +{reason}", row)
    assert "pyredis-cluster restore --dir" in advice


@pytest.mark.level(1)
def test_restore_brings_the_old_keys_back_and_can_be_undone(folder):
    kept = find_kept_copy(restore(folder, rehearse(folder)))
    assert read_keys(folder) == {"old"}
    assert "Redis 8.6" in restore(folder)
    restore(folder, kept)
    assert read_keys(folder, redis_version="8.6") == {"new"}


def test_event_names_the_whole_command_even_for_a_long_path(folder):
    folder /= "x" * 50
    folder.mkdir()
    with serve(folder) as server:
        server.restart(redis_version="7.4")
        (copy,) = list_copies(folder)
        assert re.search(rf"pyredis-cluster restore --dir \S+ {copy.name}", server.story)


def test_second_restore_makes_no_further_copy(folder):
    name = rehearse(folder)
    restore(folder, name)
    assert "To undo" not in restore(folder, name)
    assert len(list_copies(folder)) == 2


def test_files_of_the_user_stay(folder):
    name = rehearse(folder)
    mine = add_files(
        folder,
        *("redis.conf", "monday.rdb", "dump.rdb.bak", "temp-dump.rdb", "backups/dump.rdb", "7000/dump.rdb"),
        *("appendonlydir.bak/appendonly.aof.manifest", "appendonlydir/appendonly.aof.manifest.bak"),
    )
    restore(folder, name)
    assert read_files(folder) == mine | read_files(folder / "safety-copies" / name)


def test_aof_that_was_begun_after_the_copy_is_removed(folder):
    with serve(folder, appendonly="no") as server:
        server.run("SET", "old", 1)
        server.restart(redis_version="7.4")
        server.run("CONFIG", "SET", "appendonly", "yes")
        wait_until((folder / "appendonlydir" / "appendonly.aof.manifest").exists)
    restore(folder, list_copies(folder)[0].name)
    assert list(read_files(folder)) == ["dump.rdb"]


def test_files_with_other_names_are_restored(folder):
    names = {"dbfilename": "shop.rdb", "appendfilename": "shop.aof", "appenddirname": "journal"}
    name = rehearse(folder, **names)
    mine = add_files(folder, "dump.rdb", "appendonly.aof")
    restore(folder, name)
    assert read_files(folder) == mine | read_files(folder / "safety-copies" / name)


@NOT_ON_WINDOWS
def test_files_get_back_their_times_and_modes(folder):
    copy = folder / "safety-copies" / rehearse(folder)
    (copy / "dump.rdb").chmod(0o600)
    restore(folder, copy)
    assert stat.S_IMODE((folder / "dump.rdb").stat().st_mode) == 0o600
    for name in read_files(copy):
        assert (folder / name).stat().st_mtime_ns == (copy / name).stat().st_mtime_ns


@NOT_ON_WINDOWS
def test_copies_may_be_behind_a_link(folder, tmp_path):
    other_disk = tmp_path / "disk"
    foreign = add_files(other_disk, "dump.rdb", "appendonlydir/notes", "copies/photos/dump.rdb")
    (folder / "safety-copies").symlink_to(other_disk / "copies")
    restore(folder, rehearse(folder))
    assert read_keys(folder) == {"old"}
    assert foreign.items() <= read_files(other_disk).items()
    assert "photos" not in restore(folder)


@pytest.mark.parametrize("name", ["missing", "temp-pyredis-x", "..", "."])
def test_unknown_copy_is_refused_with_the_names_of_the_others(folder, name):
    existing = rehearse(folder)
    shutil.copytree(folder / "safety-copies" / existing, folder / "safety-copies" / "temp-pyredis-x")
    before = read_files(folder)
    assert restore(folder, name, code=1).endswith(f"Its copies are:\n  {existing}\n")
    assert read_files(folder) == before


def test_wrong_directory_is_named(folder):
    rehearse(folder)
    for name in ("missing", "dump.rdb"):
        assert restore(folder / name, code=1).startswith(f"{folder / name}: ")
    assert f"Did you mean --dir {folder}?" in restore(folder / "safety-copies")
    assert "must not be empty" in restore("", code=2)


@pytest.mark.parametrize("damage", [Path.unlink, lambda file: file.write_bytes(file.read_bytes()[:-1])])
def test_copy_that_has_lost_data_is_refused(folder, damage):
    name = rehearse(folder)
    before = read_files(folder)
    damage(folder / "safety-copies" / name / "dump.rdb")
    assert "missing, or have another size: dump.rdb." in restore(folder, name, code=1)
    assert " damaged " in restore(folder)
    assert read_files(folder) == before


def test_copy_with_new_times_is_restored(folder):
    name = rehearse(folder)
    os.utime(folder / "safety-copies" / name / "dump.rdb", (0, 0))
    restore(folder, name)
    assert read_keys(folder) == {"old"}


@pytest.mark.parametrize("hidden", ["safety-copies", "safety-copies/*/.record"])
def test_copies_that_cannot_be_read_do_not_pass_for_none(folder, monkeypatch, hidden):
    name = rehearse(folder)

    def refusing(function):
        def refuse(path, **options):
            if Path(path).match(hidden):
                raise PermissionError(errno.EACCES, "Permission denied", str(path))
            return function(path, **options)

        return refuse

    monkeypatch.setattr(os, "stat", refusing(os.stat))  # Modes would not stop root.
    for words in ([], [name]):
        assert "Permission denied" in restore(folder, *words, code=1)


def test_damaged_record_does_not_hide_the_other_copies(folder):
    name = rehearse(folder)
    add_files(folder, "safety-copies/other/.record")
    assert re.search(rf"(?s){name} .*record is damaged", restore(folder, code=1))
    restore(folder, name)


def test_copies_are_ordered_by_their_time_and_not_by_their_name(folder):
    first = rehearse(folder)
    second = find_kept_copy(restore(folder, first))
    (folder / "safety-copies" / second).rename(folder / "safety-copies" / "19990101-000000-x")
    assert [row.split()[0] for row in restore(folder).splitlines()[1:3]] == [first, "19990101-000000-x"]


@pytest.mark.skipif(sys.platform == "win32" or os.geteuid() != 0, reason="needs root")
def test_root_leaves_all_files_to_their_owner(folder):
    name = rehearse(folder)
    shutil.rmtree(folder / "appendonlydir")
    for path in [folder, *folder.rglob("*")]:
        os.chown(path, 10001, 10002)
    restore(folder, name)
    assert {(path.stat().st_uid, path.stat().st_gid) for path in folder.rglob("*")} == {(10001, 10002)}


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_restore_is_refused_until_the_server_has_ended(folder, end):
    name = rehearse(folder)
    with serve(folder, redis_version="8.6") as server:
        assert "is in use" in restore(folder, name, code=1)
        assert len(list_copies(folder)) == 1
        getattr(server, end)()
        restore(folder, name)
        server.start()
        assert server.run("KEYS", "*") == [b"old"]


def test_failed_start_does_not_keep_restore_out(folder):
    name = rehearse(folder)
    (folder / "dump.rdb").write_text("damaged")
    with pytest.raises(StartError), serve(folder, appendonly="no"):
        pass
    restore(folder, name)


def test_no_server_starts_while_restore_runs(folder):
    rehearse(folder)
    lock = DirectoryLock(str(folder), is_exclusive=True)
    try:
        with pytest.raises(StartError, match="is in use"), serve(folder):
            pass
    finally:
        lock.close()


def test_no_server_starts_on_or_loads_an_unfinished_restore(folder):
    name = rehearse(folder)
    add_files(folder, "change-is-unfinished")
    before = read_files(folder)
    for server in (serve(folder), Server(load=folder)):
        with pytest.raises(StartError, match=r"has not finished.*pyredis-cluster restore"), server:
            pass
    assert read_files(folder) == before
    assert "has not finished" in restore(folder)
    restore(folder, name)
    assert read_keys(folder) == {"old"}
