"""The command line of mutmut, with one more kind of mutant: a removed statement.

`[tool.mutmut]` in pyproject.toml lists the files and the tests. mutmut changes only its copy of them.
"""

from __future__ import annotations

import os
from collections.abc import Iterator

import libcst as cst
from libcst import matchers
from mutmut.__main__ import cli
from mutmut.mutation.mutators import mutation_operators

_LOG = matchers.Call(func=matchers.Attribute(attr=matchers.Name("log") | matchers.Name("_log")))
_KEPT = matchers.OneOf(
    matchers.Expr(matchers.SimpleString() | _LOG),
    matchers.Assert(),
    matchers.Pass(),
)


def remove_statement(line: cst.SimpleStatementLine) -> Iterator[cst.SimpleStatementLine]:
    """Replace a statement by `pass`, unless it is a docstring, an assertion or a call of the log."""
    if not matchers.matches(line.body[0], _KEPT):
        yield line.with_changes(body=[cst.Pass()])


if __name__ == "__main__":
    mutation_operators.append((cst.SimpleStatementLine, "statement", remove_statement))
    # pytest starts once for each mutant, and the tests of the cores need no plugin.
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    cli()
