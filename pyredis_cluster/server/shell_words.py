"""Quotes the commands that messages advise, so that the user can paste them."""

from __future__ import annotations

import sys
from collections.abc import Sequence


def join_for_shell(words: Sequence[str]) -> str:
    """Return these words as a command line for this system's shell."""
    # Imported here, because few runs print such advice.
    if sys.platform == "win32":
        from subprocess import list2cmdline

        return list2cmdline(words)
    from shlex import join

    return join(words)
