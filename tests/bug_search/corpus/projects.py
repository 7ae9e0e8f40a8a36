"""Installs the projects that `projects.toml` describes, and runs their tests."""

from __future__ import annotations

import shlex
import shutil
import subprocess
import sys
import time
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

from tests.clients.driver.processes import run_command

ROOT = Path(__file__).parents[3]
_UV = shutil.which("uv", path=Path(sys.executable).parent) or "uv"
# Dependencies are pinned by this date: later releases are not installed.
_RELEASED_BEFORE = "2026-12-01"
_LIMIT_S = 1800
# In its own network namespace, each suite can use port 6379, and cannot reach another host.
_ISOLATED = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


@dataclass(frozen=True)
class Project:
    """One table of `projects.toml`, which explains the fields."""

    name: str
    home: Path
    sdist: str = ""
    setup: str = ""
    python: str = "3.11"
    packages: str = ""
    directory: str = "."
    env: dict[str, str] = field(default_factory=dict)
    pytest: str = ""
    run: str = ""

    def install(self) -> None:
        """Install the project, unless the same steps have succeeded before. Raises SubprocessError."""
        steps = [f"export UV_EXCLUDE_NEWER={_RELEASED_BEFORE} npm_config_before={_RELEASED_BEFORE}"]
        if self.sdist:
            name = self.sdist.partition("==")[0]
            steps.append(f'"$UV" tool run pip download --no-deps --no-binary {name} -d .. {self.sdist}')
            steps.append("tar xf ../*.tar.gz --strip-components=1 --no-same-owner")
        steps.append(self.setup)
        if self.pytest:
            # With this comment, a change of our own dependencies installs the project again.
            steps.append(
                f"# {tomllib.loads((ROOT / 'pyproject.toml').read_text())['project']['dependencies']}"
            )
            steps.append(f'"$UV" venv --no-project --python {self.python} ../venv')
            steps.append(f'"$UV" pip install -p ../venv -r "$ROOT/pyproject.toml" pytest {self.packages}')
        script, done, source = "\n".join(steps), self.home / "installed.sh", self.home / "source"
        if done.exists() and done.read_text() == script:
            return
        shutil.rmtree(self.home, ignore_errors=True)
        source.mkdir(parents=True)
        run_command(["env", f"UV={_UV}", f"ROOT={ROOT}", "sh", "-ec", script], source, _LIMIT_S)
        done.write_text(script)

    def test(self, product: Path, log: Path, report: Path | None) -> tuple[int, float]:
        """Run the tests, with the bug search if there is a `report`. Returns the exit code and the seconds.

        `product` is the target of `install_product`.
        """
        if self.pytest:
            command = [str(self.home / "venv/bin/python"), "-m", "pytest"]
            command += [f"--redis-find-bugs-json={report}"] if report else []
        else:
            command = [sys.executable, "-m", "pyredis_cluster", "run"]
            command += ["--find-bugs", f"--faults-json={report}"] if report else []
        command += shlex.split(self.pytest or self.run)
        env = {"PYTHONPATH": product, "PYTHONHASHSEED": "0", **self.env}
        command = ["env", *(f"{name}={value}" for name, value in env.items()), *command]
        directory, start_s = self.home / "source" / self.directory, time.monotonic()
        with log.open("w") as output:
            print(f"$ cd {directory} && {shlex.join(command)}", file=output, flush=True)
            # Stay in the foreground, so that Ctrl-C reaches the search.
            command = ["timeout", "--foreground", "--kill-after=10", str(_LIMIT_S), *_ISOLATED, *command]
            code = subprocess.call(
                command, cwd=directory, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        return code, time.monotonic() - start_s


def read_projects(files: list[Path], cache: Path) -> dict[str, Project]:
    """Return the projects of these TOML files by name."""
    tables = {name: table for file in files for name, table in tomllib.loads(file.read_text()).items()}
    return {name: Project(name, cache / name, **table) for name, table in tables.items()}


def install_product(checkout: Path, target: Path) -> None:
    """Install pyredis-cluster, so that later edits do not affect the searches. Raises SubprocessError."""
    options = ["--no-deps", "--reinstall", "--compile-bytecode", "--python", sys.executable]
    run_command([_UV, "pip", "install", *options, "--target", str(target), "."], checkout, _LIMIT_S)
