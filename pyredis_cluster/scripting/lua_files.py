"""Runs our own Lua files. Each is compiled only once, since each server has its own interpreters."""

from __future__ import annotations

import pkgutil
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from lupa.lua51 import LuaRuntime

_CHUNK_NAME = b"=[C]"
"""Chunk name of all our Lua code: in messages its functions look like the C functions of Redis."""


def run_file(runtime: LuaRuntime, path: str, *arguments: object) -> Any:
    """Run the Lua file at `path`, which is relative to this package, and return its result."""
    return runtime.execute(_compile(path), *arguments)


@cache
def _compile(path: str) -> bytes:
    """The bytecode of a file. It comes from an interpreter of its own, in which no script has run."""
    # `importlib.resources` finds nothing in a package that pytest 6 has imported.
    source = pkgutil.get_data(__package__, path)
    compiler = import_module("lupa.lua51").LuaRuntime(encoding=None)
    bytecode: bytes = compiler.execute(b"return string.dump(assert(loadstring(...)))", source, _CHUNK_NAME)
    return bytecode
