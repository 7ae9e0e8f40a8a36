"""Builds projects and runs their applications, a few at a time."""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.applications.driver.applications import Application, Project
from tests.clients.driver.parts import BUILT, Parts, build_once
from tests.clients.driver.processes import place, run_command
from tests.clients.driver.stage import HOST, OURS, real_cluster, standalone, up

_AT_ONCE = 4
_APPLICATION_LIMIT_S = 100.0
_PRIMARIES = 3


class Run(Parts):
    """Builds and runs applications, and counts how many of these steps passed and failed.

    `work` is the directory with the projects. `real_server` is a program to test instead of pyredis-cluster.
    """

    def __init__(self, work: Path, *, real_server: str | None) -> None:
        super().__init__()
        self._work = work
        self._real_server = real_server

    def all(self, projects: list[Project]) -> None:
        """Build these projects and run their applications."""
        with ThreadPoolExecutor(_AT_ONCE) as pool:
            for future in [pool.submit(self._project, each) for each in projects]:
                future.result()
        self._repeat_failed()

    def build(self, project: Project) -> bool:
        """Build a project, and return whether that succeeded."""
        names = ", ".join(application.name for application in project.applications)
        home = self._work / project.directory
        commands = (self._words(command, home) for command in project.build)
        return self._has_tools(names, project.tools) and self._part(
            f"{BUILT}{names}", partial(build_once, commands, home)
        )

    def _project(self, project: Project) -> None:
        if not self.build(project):
            return
        home = self._work / project.directory
        for application in project.applications:
            self._part(application.name, partial(self._on_server, application, home))
            if application.cluster_errors is not None and self._real_server is None:
                self._part(
                    f"the cluster check of {application.name}", partial(self._checked, application, home)
                )
            # The real Search that is available cannot search a whole cluster.
            if application.in_cluster and not (application.needs_modules and self._real_server):
                self._part(f"{application.name} in a cluster", partial(self._in_cluster, application, home))

    def _on_server(self, application: Application, home: Path) -> str:
        program = OURS if self._real_server is None else (self._real_server,)
        program = (*program, *self._module_options(application))
        with place(1) as (port, directory), standalone(port, directory, program):
            return self._application(application, home, [port])

    def _module_options(self, application: Application) -> list[str]:
        """The options that give a server the modules, if the application needs them."""
        if not application.needs_modules:
            return []
        if self._real_server is None:
            return ["--redis-version", "8.2"]
        files = sorted(Path(os.environ["PYREDIS_TEST_MODULES"]).glob("*.so"))
        return [word for path in files for word in ("--loadmodule", str(path))]

    def _checked(self, application: Application, home: Path) -> str:
        """Run the application on one server with the cluster check, and compare the rules of its errors."""
        report_path, passed = home / "cluster-check.json", home / "passed"
        passed.unlink(missing_ok=True)
        command = [*OURS, "run", "--standalone", "--cluster-check-json", str(report_path), "--", "sh", "-c"]
        command += [
            f'"$@" "$REDIS_NODES" && touch {passed.name}',
            "sh",
            *self._words(application.command, home),
        ]
        try:
            run_command(command, home, _APPLICATION_LIMIT_S)
        except subprocess.CalledProcessError:
            if not (application.cluster_errors and passed.exists()):
                raise
        report = json.loads(report_path.read_text())
        errors, warnings = ({each["rule"] for each in report[kind]} for kind in ("errors", "warnings"))
        if errors != application.cluster_errors or not report["requests"]:
            raise AssertionError(f"the errors in {report['requests']} requests are {sorted(errors)}")
        return f"errors {sorted(errors)}, warnings {sorted(warnings)}"

    def _in_cluster(self, application: Application, home: Path) -> str:
        with self._cluster(application) as ports:
            return self._application(application, home, ports)

    @contextlib.contextmanager
    def _cluster(self, application: Application) -> Iterator[list[int]]:
        """Start a cluster for the with-block, and give the ports of its primaries."""
        if self._real_server is not None:
            with (
                place(2 * _PRIMARIES) as (port, directory),
                real_cluster(self._real_server, port, directory) as stage,
            ):
                yield [*stage.ports[:_PRIMARIES]]
            return
        options = ["--primaries", f"{_PRIMARIES}", "--replicas", "0", *self._module_options(application)]
        with place(_PRIMARIES) as (port, directory), up([*options, "--port", f"{port}"], directory):
            yield [*range(port, port + _PRIMARIES)]

    def _application(self, application: Application, home: Path, ports: list[int]) -> str:
        addresses = [f"{HOST}:{port}" for port in ports]
        return run_command(
            [*self._words(application.command, home), *addresses], home, _APPLICATION_LIMIT_S
        ).strip()

    def _words(self, command: str, home: Path) -> list[str]:
        classpath = home / "classpath"
        return shlex.split(
            command.format(
                python=sys.executable,
                uv=os.path.join(os.path.dirname(sys.executable), "uv"),
                classpath=classpath.read_text().strip() if classpath.exists() else "",
            )
        )
