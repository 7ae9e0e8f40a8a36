import pytest

from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE
from tests.clients.driver.processes import place
from tests.support.detached import DetachedUp


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """An empty data directory, of a user without other deployments."""
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path / "home"))
    (tmp_path / "data").mkdir()
    return tmp_path / "data"


@pytest.fixture
def port():
    """The first of four ports, which stay reserved while the nodes are down."""
    with place(4) as (first, _):
        yield first


@pytest.fixture
def nodes(folder, port):
    """The detached deployment in `folder`, which the test starts."""
    deployment = DetachedUp(folder.parent, "--port", str(port))
    yield deployment
    deployment.attempt("down")
