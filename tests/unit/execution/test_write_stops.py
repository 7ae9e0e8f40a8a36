"""Which errors requests get while writes are refused, for example after a disk error or on a replica."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from pyredis_cluster.execution.replication.write_stops import WriteStops
from tests.support.inprocess import Harness

DISK = "MISCONF the disk: full"
REASONS: dict[str, tuple[Callable[[WriteStops], None], str, str]] = {
    "snapshot": (lambda stops: stops.set_snapshot_error(DISK), "MISCONF the disk", "MISCONF the disk"),
    "append-only file": (
        lambda stops: stops.set_append_only_error(DISK),
        "MISCONF the disk",
        "MISCONF the disk",
    ),
    "replicas": (lambda stops: stops.set_lacks_replicas(True), "NOREPLICAS", ""),
    "read-only": (lambda stops: stops.set_read_only(True), "READONLY You can't write", ""),
}
SCRIPT = "#!lua\nreturn redis.call('set', 'k', 1)"
READING_SCRIPT = "#!lua flags=no-writes\nreturn 1"
OF_SCRIPTS = {
    "snapshot": "MISCONF Redis is configured to save RDB snapshots",
    "append-only file": "AOF error: full",
    "replicas": "NOREPLICAS",
    "read-only": "READONLY Can not run script with write flag on readonly replica",
}


@pytest.mark.parametrize("reason", REASONS)
def test_refusals(reason: str) -> None:
    harness = Harness()
    begin, of_write, of_ping = REASONS[reason]
    begin(harness.state.write_stops)
    assert of_write in str(harness.run("SET k v"))
    assert of_write in str(harness.run("DEL k"))
    assert str(harness.run("PING")).startswith(of_ping or "b'PONG'")
    assert harness.run("GET k") is None
    assert of_write in str(harness.run("EVAL", SCRIPT, "0"))
    assert OF_SCRIPTS[reason] in str(harness.state.write_stops.refusal_of_script())
    assert harness.run("EVAL", READING_SCRIPT, "0") == 1


def test_writes_go_on_when_no_reason_is_left() -> None:
    harness = Harness()
    stops = harness.state.write_stops
    stops.set_read_only(True)
    stops.set_snapshot_error(DISK)
    assert stops.has_disk_error
    stops.set_snapshot_error(None)
    assert "READONLY" in str(harness.run("SET k v"))
    stops.set_read_only(False)
    assert harness.run("SET k v") == b"OK"
