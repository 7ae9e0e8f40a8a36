import pytest

from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE
from tests.support.detached import DetachedUp


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """An empty data directory, of a user without other deployments."""
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path / "home"))
    (tmp_path / "data").mkdir()
    return tmp_path / "data"


@pytest.fixture
def nodes(folder):
    """The detached deployment in `folder`, which the test starts."""
    deployment = DetachedUp(folder.parent)
    yield deployment
    deployment.attempt("down")
