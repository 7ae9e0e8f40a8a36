"""The simulated disk: files, power failures, and errors such as a full disk."""

from __future__ import annotations

import asyncio
import errno
from collections.abc import Iterator

import pytest

from pyredis_cluster.testing.simulation.disk import SimulatedDisk
from pyredis_cluster.testing.simulation.loop import VirtualLoop


@pytest.fixture
def disk() -> Iterator[SimulatedDisk]:
    loop = VirtualLoop()
    made = SimulatedDisk(loop)
    made.make_directory("/data")
    yield made
    loop.close()


def test_files_can_be_written_renamed_truncated_and_removed(disk: SimulatedDisk) -> None:
    with disk.create("/data/a") as first, disk.append_to("/data/a") as second:
        first.write(b"one")
        second.write(b"two")
    assert (disk.read("/data/a"), disk.read_head("/data/a", 2), disk.size("/data/a")) == (b"onetwo", b"on", 6)
    disk.replace("/data/a", "/data/b")
    disk.truncate("/data/b", 3)
    assert (disk.names("/data"), disk.read("/data/b")) == (["b"], b"one")
    disk.remove("/data/b")
    assert not disk.exists("/data/b")


def test_renaming_replacing_or_removing_an_open_file_raises_permission_error(disk: SimulatedDisk) -> None:
    disk.create("/data/open")
    disk.create("/data/closed").close()
    for source, target in (("/data/open", "/data/new"), ("/data/closed", "/data/open")):
        with pytest.raises(PermissionError):
            disk.replace(source, target)
    with pytest.raises(PermissionError):
        disk.remove("/data/open")
    disk.end_process()
    disk.begin_process()
    disk.replace("/data/closed", "/data/open")
    assert disk.names("/data") == ["open"]


def test_a_power_failure_loses_unsynced_data_and_unsynced_directory_entries(disk: SimulatedDisk) -> None:
    kept = disk.create("/data/kept")
    kept.write(b"synced")
    kept.sync()
    disk.sync_directory("/data")
    kept.write(b" and not")
    disk.create("/data/lost").sync()
    disk.lose_power()
    assert (disk.names("/data"), disk.read("/data/kept")) == (["kept"], b"synced")


def test_a_background_sync_persists_only_the_data_written_before_it_was_requested(
    disk: SimulatedDisk,
) -> None:
    file = disk.create("/data/a")
    disk.sync_directory("/data")
    file.write(b"before")
    told: list[OSError | None] = []
    file.sync_soon(told.append)
    file.write(b" after")
    disk.loop.run_until_complete(_sleep(1))
    assert told == [None]
    disk.lose_power()
    assert disk.read("/data/a") == b"before"


async def _sleep(seconds: float) -> None:
    await asyncio.sleep(seconds)


def test_writes_fail_on_a_full_or_broken_disk(disk: SimulatedDisk) -> None:
    disk.capacity = 10
    file = disk.create("/data/a")
    file.write(b"0123456789")
    with pytest.raises(OSError, match="No space left") as caught:
        file.write(b"x")
    assert caught.value.errno == errno.ENOSPC
    disk.error = OSError(errno.EROFS, "Read-only file system")
    for attempt in (lambda: disk.create("/data/b"), file.sync, lambda: disk.remove("/data/a")):
        with pytest.raises(OSError, match="Read-only"):
            attempt()


def test_an_injected_write_error_leaves_a_partial_write_and_writes_succeed_once_it_is_cleared(
    disk: SimulatedDisk,
) -> None:
    file = disk.create("/data/a")
    disk.failures["write"] = OSError(errno.ENOSPC, "No space left on device")
    disk.short_bytes = 3
    with pytest.raises(OSError, match="No space left"):
        file.write(b"half of it")
    file.sync()
    disk.failures.clear()
    file.write(b" and all")
    assert (disk.read("/data/a"), disk.synced("/data/a")) == (b"hal and all", b"hal")


def test_delayed_disk_syncs_complete_only_when_finish_syncs_is_called(disk: SimulatedDisk) -> None:
    disk.holds_syncs = True
    file = disk.create("/data/a")
    file.write(b"x")
    told: list[OSError | None] = []
    file.sync_soon(told.append)
    disk.loop.run_until_complete(_sleep(10))
    assert (told, disk.synced("/data/a")) == ([], b"")
    disk.finish_syncs()
    assert (told, disk.synced("/data/a")) == ([None], b"x")


@pytest.mark.parametrize("path", ["/data/none", "/nowhere/a"])
def test_missing_paths_raise_file_not_found(disk: SimulatedDisk, path: str) -> None:
    for attempt in (disk.read, disk.size, disk.remove):
        with pytest.raises(FileNotFoundError):
            attempt(path)
    with pytest.raises(FileNotFoundError):
        disk.create("/nowhere/a")
