"""`cluster.json` survives a power failure."""

import os

import pytest

from pyredis_cluster import files
from pyredis_cluster.deployment.directory.record import LastStart, save_last_start
from pyredis_cluster.deployment.options.shape import Shape


@pytest.mark.skipif(os.name == "nt", reason="directories cannot be synced there")
def test_the_file_is_synced_before_it_gets_its_name_and_the_directory_afterwards(tmp_path, monkeypatch):
    path = tmp_path / "cluster.json"
    syncs = []
    monkeypatch.setattr(files, "force_to_disk", lambda fd: syncs.append((os.fstat(fd).st_ino, path.exists())))
    start = LastStart(Shape(3, 0, 0, 7000), "127.0.0.1", ("127.0.0.1",), "", 0, None, b"", {})
    save_last_start(tmp_path, start)
    assert syncs == [(path.stat().st_ino, False), (tmp_path.stat().st_ino, True)]
    assert path.stat().st_mode & 0o777 == 0o600
