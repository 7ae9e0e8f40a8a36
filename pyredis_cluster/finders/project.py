"""Classifies source files as tests, application or library, and names their lines and functions."""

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
_MACHINERY_PACKAGES: Final = frozenset(
    {"_pytest", "pluggy", "pytest_asyncio", "pyredis_cluster", "anyio", "uvloop", "gevent"}
)
_TEST_FOLDERS: Final = frozenset({"test", "tests"})
_is_test_name = re.compile(r"(tests?|test_.*|.*_test)\.py").fullmatch


class Role(IntEnum):
    """The kind of code that a frame runs, ordered from the test runner down to the Redis client."""

    MACHINERY = 0
    """Python itself, an event loop, or a test runner."""
    TEST = 1
    """A test function, or conftest.py."""
    HELPER = 2
    """Any other function in a test file. It counts as the application if it uses the client itself."""
    APPLICATION = 3
    """The project's other files, and installed packages."""
    CLIENT = 4
    """A Redis client library, such as redis-py."""


class SourceFile(NamedTuple):
    """A source file, with the role of its code.

    `name` is the path that reports show, such as `app/shop.py`. `is_project_code` is false for Python's own
    files and installed packages.
    """

    name: str
    role: Role
    is_project_code: bool


class Project:
    """Classifies the source files of the project whose tests run in this process.

    Under pytest, the project is in pytest's root directory. Otherwise, it is in the working directory.
    """

    def __init__(self, root: str = "") -> None:
        self._root = root
        self._files: dict[str, SourceFile] = {}
        self._is_project_path: dict[str, bool] = {}
        self._collected_paths: set[str] = set()
        self.test_names: set[str] = set()
        """The names of the test functions that pytest has collected."""

    @contextlib.contextmanager
    def use_root(self, root: Path) -> Iterator[None]:
        """Use `root` as the project's directory during the `with` block, then restore the old state."""
        if root.name in _TEST_FOLDERS:  # pytest's configuration file is in the test folder.
            root = root.parent
        saved_state = vars(self).copy()
        fresh = Project(str(root))
        vars(self).update(vars(fresh))  # in place, because other modules have imported this object
        try:
            yield
        finally:
            vars(self).update(saved_state)

    @property
    def root(self) -> str:
        """The project's directory."""
        return self._root or os.getcwd()

    def add_test_file(self, path: str) -> None:
        """Register a file from which pytest collects tests, so that it is classified as a test file."""
        if path not in self._collected_paths:
            self._collected_paths.update(_given_and_real_paths(path))
            self._files.clear()  # The file may already be cached as application code, under any link to it.

    def file_of(self, frame: FrameType) -> SourceFile:
        """Return the file whose code a frame runs."""
        path = frame.f_code.co_filename
        file = self._files.get(path)
        if file is None:
            file = self._classify(path, package_of(frame))
            self._files[path] = file
        return file

    def is_project_file(self, path: str) -> bool:
        """Return whether a source file belongs to the project, and not to Python or an installed package."""
        if path not in self._is_project_path:
            self._is_project_path[path] = self._classify(path, "").is_project_code
        return self._is_project_path[path]

    def role_of(self, frame: FrameType) -> Role:
        """Return the kind of code that a frame runs. In a test file, this tells tests from their helpers."""
        role = self.file_of(frame).role
        if role is not Role.HELPER:
            return role
        _, _, name = _qualified_name(frame).rpartition(".")
        if name.startswith("test") or name in self.test_names:
            return Role.TEST
        return Role.HELPER

    def function_of(self, frame: FrameType) -> str:
        """Return the name of a frame's function as a baseline lists it, such as `shop.py::Cart.pay`."""
        return f"{self.file_of(frame).name.replace(os.sep, '/')}::{_qualified_name(frame)}"

    def line_of(self, frame: FrameType, number: int = 0) -> str:
        """Return the frame's file and current line, such as `shop.py:31`. `number` selects another line."""
        return f"{self.file_of(frame).name}:{number or frame.f_lineno}"

    def _classify(self, path: str, package: str) -> SourceFile:
        """Determine the name and role of the source file at `path`. `package` is its top-level package."""
        spellings = _given_and_real_paths(path)
        name = self._relative_name(spellings)
        is_project_code = not any(spelling.startswith(_library_folders()) for spelling in spellings)
        is_installed = any(spelling.startswith(_package_folders()) for spelling in spellings)
        if package in _MACHINERY_PACKAGES or not (is_project_code or is_installed):
            return SourceFile(name, Role.MACHINERY, is_project_code=False)
        if package in CLIENT_LIBRARIES:
            return SourceFile(name, Role.CLIENT, is_project_code=False)
        if os.path.basename(path) == "conftest.py":
            return SourceFile(name, Role.TEST, is_project_code)
        is_collected = not self._collected_paths.isdisjoint(spellings)
        if is_collected or (is_project_code and self._is_named_like_tests(name)):
            return SourceFile(name, Role.HELPER, is_project_code)
        return SourceFile(name, Role.APPLICATION, is_project_code)

    def _is_named_like_tests(self, name: str) -> bool:
        """Return whether a file is in a test folder or, without pytest, is named like a test file."""
        folder_and_file = name.split(os.sep)[-2:]
        if folder_and_file[0] in _TEST_FOLDERS:
            return True
        if self._root:  # pytest tells us which files it collects.
            return False
        return _is_test_name(os.path.basename(name)) is not None

    def _relative_name(self, spellings: tuple[str, ...]) -> str:
        """Return a file's path relative to site-packages, the project root or a folder on `sys.path`.

        `spellings` has the path as it was given, and with its links resolved. A file outside all these
        folders keeps its given path.
        """
        import_folders = filter(os.path.isabs, sys.path)
        prefixes = (*_package_folders(), *_path_prefixes([self.root, *import_folders]))
        for path in spellings:  # The given path comes first, because existing baselines use that name.
            for prefix in prefixes:
                if path.startswith(prefix):
                    return path.removeprefix(prefix)
        return spellings[0]


class SourceLocation(NamedTuple):
    """A line such as `shop.py:31`, and its function, such as `shop.py::Cart.pay`."""

    line: str
    function: str

    @classmethod
    def from_frame(cls, frame: FrameType, line: int = 0) -> SourceLocation:
        """Return the location of a frame's current line, or of the given `line` in its function."""
        return cls(PROJECT.line_of(frame, line), PROJECT.function_of(frame))


def package_of(frame: FrameType) -> str:
    """Return the top-level package whose code a frame runs."""
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _qualified_name(frame: FrameType) -> str:
    """Return the name of a frame's function. A comprehension or lambda counts as the function around it."""
    name, _, _ = frame.f_code.co_qualname.partition(".<locals>.<")
    return name


@lru_cache(maxsize=1024)
def _given_and_real_paths(path: str) -> tuple[str, ...]:
    """Return a path as it is given, and with its symbolic links resolved.

    Both are needed to tell whether a file is part of Python, of a package or of the project. Homebrew links
    to the whole folder of Python, whereas Nix and uv can fill a folder with links to single files.
    """
    given = os.path.normpath(path)
    if not os.path.isabs(path):  # such as `<string>`
        return (given,)
    return given, os.path.realpath(path)


def _path_prefixes(folders: Iterable[str]) -> tuple[str, ...]:
    """Return each folder as a prefix that ends in a separator, both as given and with its links resolved."""
    return tuple(
        os.path.join(spelling, "") for folder in folders for spelling in _given_and_real_paths(folder)
    )


@cache
def _package_folders() -> tuple[str, ...]:
    """Return the path prefixes of installed packages."""
    # On Windows, `getsitepackages` also names the folder of the environment, which may be the project's.
    folders = [*site.getsitepackages(), site.getusersitepackages()]
    return _path_prefixes(folder for folder in folders if folder != sys.prefix)


@cache
def _library_folders() -> tuple[str, ...]:
    """Return the path prefixes of all code that is not the user's, including names such as `<string>`."""
    paths = sysconfig.get_paths()
    folders = (paths["stdlib"], paths["scripts"], *pyredis_cluster.__path__)
    return "<", *_package_folders(), *_path_prefixes(folders)


PROJECT: Final = Project()
