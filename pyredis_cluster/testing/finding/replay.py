"""The command line that repeats one test with one fault, in the user's configuration."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from typing import Final

import pytest

_is_dropped_flag = re.compile(
    r"--|-[qvx]+|--(lf|ff|sw|last-failed|stepwise|pyargs|pdb|redis-(find-bugs|faults|baseline-update))"
).fullmatch
_is_dropped_option = re.compile(
    r"-k|--(basetemp|junit-?xml|redis-(find-bugs-json|baseline|fail-on|fault-(kinds|budget|seed|at)))"
).fullmatch
"""These options select tests or faults, or would overwrite the files of the whole run."""
_AS_MODULE: Final = ("python", "-m")


def replay_command(config: pytest.Config, test: str, point: str, *, with_search: bool = False) -> str:
    """A command that can be pasted into the shell where pytest was started."""
    path, separator, name = test.partition("::")
    path = str(config.rootpath / path).removeprefix(os.path.join(config.invocation_params.dir, ""))
    # Only `python -m pytest` can import from the working directory.
    is_module = sys.argv[0].endswith("__main__.py") and sys.argv[1:] == list(config.invocation_params.args)
    words = [*_AS_MODULE * is_module, "pytest", path.replace(os.sep, "/") + separator + name]
    words += [*["--redis-find-bugs"] * with_search, *_kept_arguments(config), f"--redis-fault-at={point}"]
    return subprocess.list2cmdline(words) if sys.platform == "win32" else shlex.join(words)


def _kept_arguments(config: pytest.Config) -> Iterator[str]:
    given = list(map(str, config.invocation_params.args))
    for path in config.option.file_or_dir:
        # The same word may also be the value of an option, as in `--cov app app`.
        if places := [at for at, word in enumerate(given) if word == path]:
            del given[min(places, key=lambda at: at > 0 and given[at - 1].startswith("-"))]
    words = iter(given)
    for word in words:
        if _is_dropped_option(word):
            next(words, None)
        elif not (_is_dropped_flag(word) or _is_dropped_option(word.partition("=")[0])):
            yield word
