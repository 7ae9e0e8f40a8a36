"""Run applications with their workers: python -m tests.applications.driver; see the README beside it."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from tests.applications.driver.applications import PROJECTS
from tests.applications.driver.run import Run


def main() -> int:
    """Run the selected applications. Returns the exit code, which is 0 if none failed."""
    parser = argparse.ArgumentParser(prog="python -m tests.applications.driver", description=__doc__)
    parser.add_argument("--real", metavar="REDIS-SERVER", help="run them on this program instead of ours")
    parser.add_argument(
        "--only", nargs="+", choices=[each.directory for each in PROJECTS], help="these directories"
    )
    parser.add_argument("--keep", metavar="DIRECTORY", type=Path, help="build there, and build nothing twice")
    parser.add_argument("--build-only", action="store_true", help="run nothing; for use with --keep")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="applications-") as directory:
        work = options.keep or Path(directory)
        shutil.copytree(Path(__file__).parent.parent, work, dirs_exist_ok=True)
        run = Run(work, real_server=options.real)
        selected = [each for each in PROJECTS if not options.only or each.directory in options.only]
        if options.build_only:
            for each in selected:
                run.build(each)
        else:
            run.all(selected)
    print(f"{run.passed} passed, {run.failed} failed")
    return min(run.failed, 1)


sys.exit(main())
