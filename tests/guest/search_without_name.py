"""A program that renames one private name throughout its package, as a later version might, and runs pytest.

Usage: search_without_name.py MODULE NAME ARGUMENT...
"""

import importlib
import importlib.machinery
import re
import sys

MODULE, NAME, *ARGUMENTS = sys.argv[1:]
PACKAGE = MODULE.partition(".")[0]
RENAMED = [PACKAGE]
if PACKAGE == "_pytest":
    RENAMED.append("pytest")
if PACKAGE == "starlette":
    RENAMED += ["httpx", "httpx2"]  # Its test client inherits from theirs.


class RenamingLoader(importlib.machinery.SourceFileLoader):
    def get_code(self, name):
        source, count = re.subn(rf"\b({NAME})\b(?! import)", r"\1_renamed", self.get_source(name))
        return compile(source, self.path, "exec") if count else super().get_code(name)


class RenamingFinder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        if name.partition(".")[0] not in RENAMED:
            return None
        spec = importlib.machinery.PathFinder.find_spec(name, path)
        if spec is not None and type(spec.loader) is importlib.machinery.SourceFileLoader:
            spec.loader = RenamingLoader(name, spec.origin)
        return spec


sys.meta_path.insert(0, RenamingFinder)
if PACKAGE == "asyncio":
    sys.modules["_asyncio"] = None  # Its code in C knows the former names.
if PACKAGE in ("contextlib", "threading"):  # Python may have imported them at its start.
    sys.modules.pop(PACKAGE, None)
importlib.import_module(MODULE)
pytest = importlib.import_module("pytest")
if PACKAGE in ("sys", "uvloop"):  # They are compiled.
    delattr(sys.modules[MODULE], NAME)
sys.exit(pytest.main(ARGUMENTS))
