"""Today's commands manage a deployment whose process is of a release, and `ps --json` keeps its fields.

The stored files are those of `up` with the options below. `describe.json` is the reply of its process to that
request, and `ps.json` the output of the release.
"""

import json
import shutil

import pytest

from pyredis_cluster.cli.commands import run_subcommand
from pyredis_cluster.cli.up.background.mailbox import Mailbox
from pyredis_cluster.cli.up.background.state_directory import HOME_VARIABLE, StateDirectory
from tests.released.samples import HERE

UP = "up --detach --name kept --port 17000 --dir data --load seed.redis"


@pytest.fixture(params=["bdf9b7ee", "62539027", "28a709d1", "01bc338a"])
def stored(request):
    """The folder with the files of one release."""
    return HERE / request.param


@pytest.fixture
def home(stored, tmp_path, monkeypatch):
    """The state directory. The fixture plays the process, which knows only the requests of the release."""
    replies = {
        ("describe",): json.loads((stored / "describe.json").read_bytes()),
        ("start-ended",): [],
        ("node", "kill", 17003): "Killed 127.0.0.1:17003.",
    }
    monkeypatch.setattr(Mailbox, "ask", lambda self, request, is_alive: replies[tuple(request)])
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path))
    monkeypatch.chdir(tmp_path)
    state_dir = StateDirectory(shutil.copytree(stored / "detached", tmp_path / "named-kept"))
    with state_dir.mark_running():
        yield state_dir.path


def test_ps_prints_every_field_of_the_release(stored, home, capsys):
    assert run_subcommand(["ps", "--json"]) == 0
    [listed] = json.loads(capsys.readouterr().out)
    [released] = json.loads((stored / "ps.json").read_bytes())
    for node, released_node in zip(listed.pop("nodes"), released.pop("nodes"), strict=True):
        assert node.items() >= released_node.items()
    assert listed.items() >= released.items()


def test_node_sends_a_request_that_the_release_knows(home):
    assert run_subcommand(["node", "kill", "127.0.0.1:17003"]) == 0


def test_a_repeated_up_recognizes_its_options(home, tmp_path, capsys):
    (tmp_path / "seed.redis").write_text("SET key value\n")
    location = home / "location.json"
    location.write_text(json.dumps(json.loads(location.read_bytes()) | {"project": str(tmp_path)}))
    assert run_subcommand(UP.split()) == 0
    assert "is already running." in capsys.readouterr().err
