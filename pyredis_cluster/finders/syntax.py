"""Parses the source files of a project while its tests run."""

from __future__ import annotations

import ast

from pyredis_cluster.interpreter.collector import PAUSE


def parse_source(source: str) -> ast.Module:
    """Return the syntax tree of a file. Raises SyntaxError."""
    # Python 3.11 fails if a finalizer parses code during this call, as it does to format a traceback.
    with PAUSE:
        return ast.parse(source)
