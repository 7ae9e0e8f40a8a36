"""The directory of nodes without `--dir`."""

import tempfile
from pathlib import Path

from pyredis_cluster.cli.up.scratch import scratch_directory


def test_creating_a_scratch_directory_deletes_abandoned_ones_and_keeps_those_in_use(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    root = tmp_path / "pyredis-cluster-nodes"
    with scratch_directory() as first:
        (root / "killed" / "7000").mkdir(parents=True)
        (root / "killed.lock").touch()
        with scratch_directory() as second:
            assert {str(path) for path in root.iterdir() if path.is_dir()} == {first, second}
    assert list(root.iterdir()) == []


def test_the_scratch_directory_is_in_the_temp_folder_if_xdg_state_home_is_unusable(tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "file"))
    with scratch_directory() as directory:
        assert Path(directory).parent == Path(tempfile.gettempdir())
    assert not Path(directory).exists()
