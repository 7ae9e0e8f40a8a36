"""`restore` goes back to the safety copies that released versions made."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from pyredis_cluster import Server
from pyredis_cluster.cli.commands import run_subcommand
from tests.clients.driver.processes import place
from tests.released.safety_copies import OF_UP, SERVER_CONFIG
from tests.released.samples import HERE, MOST_NODES, ask, up
from tests.released.test_samples import copy_for


def list_and_restore(directory: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_subcommand(["restore", "--dir", str(directory)]) == 0
    _, row = capsys.readouterr().out.splitlines()
    assert " Redis 7.2 " in row
    assert run_subcommand(["restore", "--dir", str(directory), row.split()[0]]) == 0


def test_copy_of_up_is_restored(capsys: pytest.CaptureFixture[str]) -> None:
    with place(MOST_NODES) as (port, directory):
        expected = copy_for(port, HERE / "28a709d1" / "copy-of-up", directory / "data")
        list_and_restore(directory / "data", capsys)
        with up(directory, ""):
            assert ask(OF_UP, port, questions=True) == expected


def test_copy_of_a_server_with_its_own_file_names_is_restored(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    directory = shutil.copytree(HERE / "28a709d1" / "copy-of-server", tmp_path / "data")
    (directory / "dump.rdb").write_text("of another server")
    list_and_restore(directory, capsys)
    assert (directory / "dump.rdb").read_text() == "of another server"
    for appendonly in ("yes", "no"):
        with Server(config={**SERVER_CONFIG, "dir": str(directory), "appendonly": appendonly}) as server:
            assert server.run("DBSIZE") == 1
