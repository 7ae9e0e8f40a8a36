"""Checks that the bug search finds public bugs of client libraries: ``run.py [PROGRAM...]``.

Each program is ordinary code that knows nothing of faults. Its bug is found if more injection points fail
with the affected package than with the fixed one. If a setting is the fix, the variable FIXED turns it on.
"""

import json
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import click


class Case(NamedTuple):
    """The kind of fault that shows a bug, the options of `run`, and the package with and without the bug."""

    kind: str
    options: str
    affected: str
    fixed: str


CASES = {
    "redispy_async_cancel.py": Case("late_reply", "--standalone", "redis==4.5.1", "redis==4.5.5"),
    "redispy_pipeline_dead_node.py": Case("dead", "", "redis==4.3.2", "redis==4.6.0"),
    "ioredis_readonly.js": Case(
        "readonly", "--standalone --replicas 1 --endpoint", "ioredis@5.11.1", "ioredis@5.11.1"
    ),
}


def install(program: str, package: str, target: str) -> list[str]:
    """Install a package. Returns the arguments of `env` that run the program. Raises SubprocessError."""
    if program.endswith(".py"):
        installer = [sys.executable, "-m", "pip", "install", "--no-warn-conflicts", "--target"]
        command = [f"PYTHONPATH={target}", sys.executable, program]
    else:
        installer = ["npm", "install", "--ignore-scripts", "--no-audit", "--prefix"]
        command = [f"NODE_PATH={target}/node_modules", "node", program]
    subprocess.run([*installer, target, package], check=True, stdout=subprocess.DEVNULL, timeout=600)
    return command


def failures(program: str, package: str, *variables: str) -> int:
    """Search with the default kinds, and count the failed points of the case's. Raises ClickException."""
    case = CASES[program]
    with tempfile.TemporaryDirectory(prefix="known-bugs-") as directory:
        report = Path(directory, "report.json")
        words = [sys.executable, "-m", "pyredis_cluster", "run", *case.options.split(), "--find-bugs"]
        words += ["--allow-outside=all"]  # The programs use only the nodes of `run`.
        words += ["--faults-json", report, "--", "env", *variables, *install(program, package, directory)]
        done = subprocess.run(words, cwd=Path(__file__).parent, input="", capture_output=True, text=True)
        if not (report.exists() and report.read_text()):
            raise click.ClickException(f"no report for {program}, {package}:\n{done.stdout}{done.stderr}")
        return sum(point.startswith(f"{case.kind}:") for point in json.loads(report.read_text())["failed"])


def is_found(program: str) -> bool:
    """Search with and without the bug, and print the result."""
    case, began = CASES[program], time.monotonic()
    affected, fixed = failures(program, case.affected), failures(program, case.fixed, "FIXED=1")
    click.echo(
        f"{'found' if affected > fixed else 'FAILED'} {program}: {case.kind} fails at {affected} points,"
        f" and at {fixed} with the fix ({time.monotonic() - began:.0f} s)"
    )
    return affected > fixed


@click.command()
@click.argument("programs", nargs=-1, type=click.Choice(list(CASES)))
def main(programs: tuple[str, ...]) -> None:
    """Fail unless the bug of each program is found; by default, of all."""
    # The searches wait most of the time.
    with ThreadPoolExecutor() as pool:
        sys.exit(not all(list(pool.map(is_found, programs or CASES))))


if __name__ == "__main__":
    main()
