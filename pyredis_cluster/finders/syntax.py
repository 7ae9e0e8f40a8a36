"""Parses the source files of a project while its tests run."""

from __future__ import annotations

import ast
import gc


def parse_source(source: str) -> ast.Module:
    """Return the syntax tree of a file. Raises SyntaxError."""
    try:
        return ast.parse(source)
    except SystemError:
        # Python 3.11 fails if a finalizer parses code in the middle of this call, as it does to format a
        # traceback. So run all finalizers first.
        gc.collect()
        return ast.parse(source)
