"""Tests client libraries: python -m tests.clients.driver; see `tests/clients/README.md`."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from tests.clients.driver.libraries import LANGUAGES
from tests.clients.driver.run import Run
from tests.support.installed import put_tools_on_path


def main() -> int:
    """Run the programs, and return the exit code: 1 if one of them failed."""
    parser = argparse.ArgumentParser(prog="python -m tests.clients.driver", description=__doc__)
    parser.add_argument(
        "--real", metavar="REDIS-SERVER", help="follow and fault clusters of this program instead"
    )
    parser.add_argument(
        "--only", nargs="+", choices=[each.name for each in LANGUAGES], help="these languages"
    )
    parser.add_argument("--keep", metavar="DIRECTORY", type=Path, help="build there, and build nothing twice")
    parser.add_argument("--build-only", action="store_true", help="run nothing; for use with --keep")
    options = parser.parse_args()
    put_tools_on_path()
    sources = Path(__file__).parent.parent
    with tempfile.TemporaryDirectory(prefix="clients-") as directory:
        # Build in a copy, so that no files are left in the checkout.
        work = (options.keep or Path(directory)).absolute() / "clients"
        built = shutil.ignore_patterns("node_modules", "target", "__pycache__")
        shutil.copytree(sources, work, ignore=built, dirs_exist_ok=True)
        run = Run(work, real_server=options.real)
        selected = [each for each in LANGUAGES if not options.only or each.name in options.only]
        if options.build_only:
            for each in selected:
                run.build(each)
        else:
            run.all(selected)
    print(f"{run.passed} passed, {run.failed} failed")
    return min(run.failed, 1)


sys.exit(main())
