"""Builds the test programs of all languages and runs them, several at the same time."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import shlex
import sys
import sysconfig
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

from pyredis_cluster.server.tls.certificates import certificates_in
from tests.clients.driver import caching, control, faults, following, maintenance
from tests.clients.driver.libraries import Language, Library
from tests.clients.driver.parts import BUILT, Parts, build_once
from tests.clients.driver.processes import place, run_command
from tests.clients.driver.program import Program, running
from tests.clients.driver.stage import HOST, Stage, our_cluster, real_cluster, standalone, up
from tests.support.seed import SEED

_AT_ONCE = 4
"""The number of clusters that may run at a time. With more, the machine is so busy that clients time out."""
_BUILD_LIMIT_S = 400.0
_PROGRAM_LIMIT_S = 60.0


class Run(Parts):
    """A test run, with the numbers of its parts that passed and failed.

    `work` is the directory of the programs. `real_server` is a redis-server to test with instead of ours. In
    that case, ordinary use, TLS, and programs that cause faults themselves are not tested.
    """

    def __init__(self, work: Path, *, real_server: str | None) -> None:
        super().__init__()
        self._work = work
        self._real_server = real_server
        self._clusters = threading.Semaphore(_AT_ONCE)
        self._python = sys.executable
        self._loop = "uvloop" if importlib.util.find_spec("uvloop") else "asyncio"
        if self._loop == "asyncio":
            print("no uvloop here: asyncio's own loop is used instead")

    def all(self, languages: list[Language]) -> None:
        """Build and test all libraries of these languages."""
        with ThreadPoolExecutor(len(languages)) as pool:
            for future in [pool.submit(self._language, each) for each in languages]:
                future.result()
        self._repeat_failed()

    def build(self, language: Language) -> bool:
        """Build the programs of a language, and return whether that succeeded."""
        names = ", ".join(library.name for library in language.libraries)
        home = self._work / language.directory
        commands = (self._words(command, home) for command in language.build)
        return self._has_tools(names, language.tools) and (
            not language.build or self._part(f"{BUILT}{names}", partial(build_once, commands, home))
        )

    def _language(self, language: Language) -> None:
        if not self.build(language):
            return
        home = self._work / language.directory
        with ThreadPoolExecutor(len(language.libraries)) as pool:
            parts: list[Future[bool]] = []
            for library in language.libraries:
                if library.remote:
                    parts.append(pool.submit(self._part, library.name, partial(self._follow, library, home)))
                if library.consumers:
                    name = f"{library.name}, consumer group"
                    parts.append(pool.submit(self._part, name, partial(self._consume, library, home)))
            if self._real_server is None:
                self._plain_ones(language, home)
            for part in parts:
                part.result()

    def _plain_ones(self, language: Language, home: Path) -> None:
        for library in language.libraries:
            if library.plain:
                self._part(f"{library.name}, plainly", partial(self._plain, library, home))
            if library.tls:
                self._part(f"{library.name}, TLS", partial(self._secure, library, home))
            if library.control:
                self._part(f"{library.name}, control address", partial(self._control, library, home))
            if library.suite:
                self._part(f"{library.name}, a suite under `run`", partial(self._suite, library, home))
            if library.own_servers:
                name = f"{library.name}, a suite that starts its servers"
                self._part(name, partial(self._unwrapped, library.own_servers, home))
            if library.parallel:
                name = f"{library.name}, a parallel suite"
                self._part(name, partial(self._unwrapped, library.parallel, home))
            for mode in ("single", "cluster") if library.maintained else ():
                name = f"{library.name}, node replacement, {mode}"
                self._part(name, partial(self._maintain, library, home, mode))

    def _control(self, library: Library, home: Path) -> str:
        with self._clusters:
            return control.kills_and_starts(self._words(library.control, home), home)

    def _suite(self, library: Library, home: Path) -> str:
        """Run a test suite that neither starts nor stops a cluster. It is built by its own command."""
        wrapper = [self._python, "-m", "pyredis_cluster", "run", "--cluster-node-timeout", "1000", "--"]
        with self._clusters:
            run_command([*wrapper, *self._words(library.suite, home)], home, _BUILD_LIMIT_S)
        return library.suite

    def _unwrapped(self, command: str, home: Path) -> str:
        """Run a test suite that starts its clusters with the `pyredis-cluster` on its PATH.

        In the command, `{port}` is the first of six free ports.
        """
        path = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
        with self._clusters, place(6) as (port, _):
            words = self._words(command, home, port=port)
            run_command(["env", f"PATH={path}", *words], home, _BUILD_LIMIT_S)
        return shlex.join(words)

    def _maintain(self, library: Library, home: Path, mode: str) -> str:
        with self._clusters:
            return maintenance.follows_replacement(self._words(library.maintained, home), home, mode)

    def _plain(self, library: Library, home: Path) -> str:
        """Test ordinary use of the library with a cluster and a standalone server. Returns the output."""
        nodes = 3 * (1 + library.plain_replicas)
        with self._clusters, place(nodes + 1) as (port, directory), contextlib.ExitStack() as servers:
            options = ["--primaries", "3", "--replicas", str(library.plain_replicas), "--port", str(port)]
            servers.enter_context(up([*options, "--redis-version", library.redis_version], directory))
            servers.enter_context(standalone(port + nodes, directory))
            addresses = [f"{HOST}:{each}" for each in (port, port + nodes)]
            command = [*self._words(library.plain, home), *addresses]
            return run_command(command, home, _PROGRAM_LIMIT_S).strip()

    def _secure(self, library: Library, home: Path) -> str:
        """Test the library with a certificate and an ACL user in a TLS cluster. Returns the output."""
        with self._clusters, place(3) as (port, directory):
            users = directory / "users.conf"
            users.write_text(
                "user default off\nuser reader on >secret ~key:* +@read +@write +@connection +cluster +info\n"
            )
            options = [
                "--tls",
                "--primaries",
                "3",
                "--replicas",
                "0",
                "--port",
                str(port),
                "--config",
                str(users),
            ]
            with up([*options, "--dir", str(directory)], directory):
                files = certificates_in(str(directory / "tls"))
                words = [f"{HOST}:{port}", files.ca, files.client, files.client_key, "reader", "secret"]
                return run_command([*self._words(library.tls, home), *words], home, _PROGRAM_LIMIT_S).strip()

    def _follow(self, library: Library, home: Path) -> str:
        """Test the library during redirections, resharding, faults and failovers. Returns a report."""
        with self._clusters, self._stage() as (stage, directory):
            steps: list[Callable[[Stage, Program], str]] = [
                following.redirects,
                following.reshard,
                partial(faults.replies, sees=library.sees),
                faults.wires,
                following.failover_by_hand,
                following.failover_of_stopped,
                following.failover_of_ended,
            ]
            if stage.is_real:
                steps.remove(faults.wires)
            elif library.faulty:
                run_command([*self._words(library.faulty, home), *stage.addresses], home, _PROGRAM_LIMIT_S)
            said = []
            errors = directory / "errors"
            if library.caching:
                with running(self._words(library.caching, home), home, stage.addresses, errors) as program:
                    said.append(_timed(caching.follows, stage, program))
            with running(self._words(library.remote, home), home, stage.addresses, errors) as program:
                said = [program.library, *said, *(_timed(step, stage, program) for step in steps)]
            return "\n    ".join(said)

    def _consume(self, library: Library, home: Path) -> str:
        """Test a consumer group of the library during resharding and failovers. Returns a report."""
        events = (
            following.reshard,
            following.failover_by_hand,
            following.failover_of_stopped,
            following.failover_of_ended,
        )
        steps = [partial(event, key=following.STREAM) for event in events]
        with self._clusters, self._stage() as (stage, directory):
            command = self._words(library.consumers, home)
            with running(command, home, stage.addresses, directory / "errors") as program:
                said = [program.library, *(_timed(step, stage, program) for step in steps)]
            return "\n    ".join(said)

    @contextlib.contextmanager
    def _stage(self) -> Iterator[tuple[Stage, Path]]:
        with place(6) as (port, directory), contextlib.ExitStack() as stack:
            if self._real_server is None:
                yield stack.enter_context(our_cluster(port, directory)), directory
            else:
                yield stack.enter_context(real_cluster(self._real_server, port, directory)), directory

    def _words(self, command: str, home: Path, **fields: object) -> list[str]:
        classpath = home / "classpath"
        return shlex.split(
            command.format(
                python=self._python,
                scripts=sysconfig.get_path("scripts"),
                loop=self._loop,
                stream=following.STREAM,
                classpath=classpath.read_text().strip() if classpath.exists() else "",
                seed=SEED,
                **fields,
            )
        )


def _timed(step: Callable[[Stage, Program], str], stage: Stage, program: Program) -> str:
    start_s = time.monotonic()
    said = step(stage, program)
    return f"{time.monotonic() - start_s:4.1f} s  {said}"
