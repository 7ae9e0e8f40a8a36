"""Tells the tests, the application and the libraries apart, and names their files and functions."""

from __future__ import annotations

import contextlib
import os
import re
import site
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from enum import IntEnum
from functools import cache, lru_cache
from pathlib import Path
from types import FrameType
from typing import Final, NamedTuple

import pyredis_cluster

CLIENT_LIBRARIES: Final = frozenset({"redis", "valkey", "coredis", "aioredis", "glide", "glide_shared"})
_RUNNERS: Final = frozenset({"_pytest", "pluggy", "pytest_asyncio", "pyredis_cluster", "anyio", "uvloop"})
_TEST_FOLDERS: Final = frozenset({"test", "tests"})
_is_test_name = re.compile(r"(tests?|test_.*|.*_test)\.py").fullmatch


class Role(IntEnum):
    """Whose code a frame runs, in the order in which a test's call reaches Redis."""

    MACHINERY = 0
    """Python itself, an event loop, or a test runner."""
    TEST = 1
    """A test function, or conftest.py."""
    HELPER = 2
    """Any other function in a test file. It counts as the application if it uses the client itself."""
    APPLICATION = 3
    """The project's other files, and installed packages."""
    CLIENT = 4


class SourceFile(NamedTuple):
    """`name` does not depend on the working directory. `is_users` tells that it is not installed code."""

    name: str
    role: Role
    is_users: bool


class Project:
    """The project whose tests run in this process. Without pytest, it is in the working directory."""

    def __init__(self, root: str = "") -> None:
        self._root = root
        self._files: dict[str, SourceFile] = {}
        self._ownership: dict[str, bool] = {}
        self._collected: set[str] = set()
        self.test_names: set[str] = set()
        """The names of the test functions that pytest has collected."""

    @contextlib.contextmanager
    def at(self, root: Path) -> Iterator[None]:
        """A context with a fresh state for one session of pytest, whose root directory is `root`."""
        if root.name in _TEST_FOLDERS:  # pytest's configuration is among the tests.
            root = root.parent
        before = vars(self).copy()
        fresh = Project(str(root))
        vars(self).update(vars(fresh))  # in place, because other modules have imported this object
        try:
            yield
        finally:
            vars(self).update(before)

    @property
    def root(self) -> str:
        """The project's directory."""
        return self._root or os.getcwd()

    def add_test_file(self, path: str) -> None:
        """Note a file from which pytest collects tests."""
        if path not in self._collected:
            self._collected.update(_spellings_of(path))
            self._files.clear()  # It may have been classified under the name of any link to it.

    def file_of(self, frame: FrameType) -> SourceFile:
        """The file whose code a frame runs."""
        path = frame.f_code.co_filename
        file = self._files.get(path)
        if file is None:
            file = self._classify(path, package_of(frame))
            self._files[path] = file
        return file

    def is_users_file(self, path: str) -> bool:
        """Whether a source file belongs to the project, and not to Python or an installed package."""
        if path not in self._ownership:
            self._ownership[path] = self._classify(path, "").is_users
        return self._ownership[path]

    def role_of(self, frame: FrameType) -> Role:
        """Whose code a frame runs."""
        role = self.file_of(frame).role
        if role is not Role.HELPER:
            return role
        _, _, name = _qualified_name(frame).rpartition(".")
        if name.startswith("test") or name in self.test_names:
            return Role.TEST
        return Role.HELPER

    def function_of(self, frame: FrameType) -> str:
        """The name of a frame's function in a baseline, such as `shop.py::Cart.pay`."""
        return f"{self.file_of(frame).name.replace(os.sep, '/')}::{_qualified_name(frame)}"

    def line_of(self, frame: FrameType, number: int = 0) -> str:
        """A line in a frame's file, such as `shop.py:31`; by default the current one."""
        return f"{self.file_of(frame).name}:{number or frame.f_lineno}"

    def _classify(self, path: str, package: str) -> SourceFile:
        """Determine the name and role of a source file in this top-level package."""
        spellings = _spellings_of(path)
        name = self._name_of(spellings)
        is_users = not any(spelling.startswith(_library_folders()) for spelling in spellings)
        is_installed = any(spelling.startswith(_package_folders()) for spelling in spellings)
        if package in _RUNNERS or not (is_users or is_installed):
            return SourceFile(name, Role.MACHINERY, is_users=False)
        if package in CLIENT_LIBRARIES:
            return SourceFile(name, Role.CLIENT, is_users=False)
        if os.path.basename(path) == "conftest.py":
            return SourceFile(name, Role.TEST, is_users)
        if self._collected.intersection(spellings) or (is_users and self._is_named_like_tests(name)):
            return SourceFile(name, Role.HELPER, is_users)
        return SourceFile(name, Role.APPLICATION, is_users)

    def _is_named_like_tests(self, name: str) -> bool:
        """Whether a file is directly in a folder of tests, or, without pytest, has a test file's name."""
        folder_and_file = name.split(os.sep)[-2:]
        if folder_and_file[0] in _TEST_FOLDERS:
            return True
        if self._root:  # pytest tells us which files it collects.
            return False
        return _is_test_name(os.path.basename(name)) is not None

    def _name_of(self, spellings: tuple[str, ...]) -> str:
        """The path of a source file from the root, or else from the directory that it is imported from."""
        import_folders = filter(os.path.isabs, sys.path)
        prefixes = (*_package_folders(), *_prefixes_of([self.root, *import_folders]))
        for path in spellings:  # The given one comes first, because baselines have its name.
            for prefix in prefixes:
                if path.startswith(prefix):
                    return path.removeprefix(prefix)
        return spellings[0]


class SourceLocation(NamedTuple):
    """A line such as `shop.py:31`, and its function, such as `shop.py::Cart.pay`."""

    line: str
    function: str

    @classmethod
    def of(cls, frame: FrameType, line: int = 0) -> SourceLocation:
        """A line of a frame's function; by default the current one."""
        return cls(PROJECT.line_of(frame, line), PROJECT.function_of(frame))


def package_of(frame: FrameType) -> str:
    """The top-level package whose code a frame runs."""
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _qualified_name(frame: FrameType) -> str:
    """The name of a frame's function. A comprehension or lambda counts as the function around it."""
    name, _, _ = frame.f_code.co_qualname.partition(".<locals>.<")
    return name


@lru_cache(maxsize=1024)
def _spellings_of(path: str) -> tuple[str, ...]:
    """A path as it is given, and with its links resolved.

    Both count: Homebrew links to the folder of Python, and Nix and uv can fill a folder with links to files.
    """
    given = os.path.normpath(path)
    if not os.path.isabs(path):  # such as `<string>`
        return (given,)
    return given, os.path.realpath(path)


def _prefixes_of(folders: Iterable[str]) -> tuple[str, ...]:
    """The texts with which the paths of files in these folders can begin."""
    return tuple(os.path.join(spelling, "") for folder in folders for spelling in _spellings_of(folder))


@cache
def _package_folders() -> tuple[str, ...]:
    """The path prefixes of installed packages."""
    # On Windows, `getsitepackages` also names the folder of the environment, which may be the project's.
    folders = [*site.getsitepackages(), site.getusersitepackages()]
    return _prefixes_of(folder for folder in folders if folder != sys.prefix)


@cache
def _library_folders() -> tuple[str, ...]:
    """The path prefixes of all code that is not the user's, including names such as `<string>`."""
    paths = sysconfig.get_paths()
    folders = (paths["stdlib"], paths["scripts"], *pyredis_cluster.__path__)
    return "<", *_package_folders(), *_prefixes_of(folders)


PROJECT: Final = Project()
