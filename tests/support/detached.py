"""Runs `up --detach --dir`, and the commands that manage such a deployment."""

from __future__ import annotations

import json
from pathlib import Path

from tests.support.program import run
from tests.support.servers import our_program


class DetachedUp:
    """The deployment of the folder `project`. Each of its starts gets `options`. End it with `down`."""

    def __init__(self, project: Path, *options: str) -> None:
        self._project = project
        self._options = options
        self.directory = project / "data"
        self.ports: list[int] = []
        """The ports of the nodes, the sentinels last."""

    def run(self, *words: object, code: int = 0) -> str:
        """Run a subcommand, which must exit with `code`, and return its output."""
        exit_code, text = self.attempt(*words)
        assert exit_code == code, text
        return text

    def attempt(self, *words: object) -> tuple[int, str]:
        """Run a subcommand, and return its exit code and its output."""
        home = {"PYREDIS_CLUSTER_HOME": str(self._project / "home")}
        return run(our_program(), *map(str, words), directory=self._project, environment=home)

    def up(self, *options: str) -> str:
        """Start the nodes, and return the notes about their data."""
        text = self.run("up", "--detach", "--json", "--dir", "data", *self._options, *options)
        told = json.loads(text.splitlines()[-1])
        self.ports = [node["port"] for node in told["nodes"] + told.get("sentinels", [])]
        return told.get("load", "")
