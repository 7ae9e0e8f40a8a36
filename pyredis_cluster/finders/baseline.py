"""The file of known findings, with which a run fails only on new ones."""

from __future__ import annotations

import os
import posixpath
import re
import shutil
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Final, NamedTuple

from pyredis_cluster.config.plain_text import as_utf8
from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.finders.faults import ALL_KINDS
from pyredis_cluster.finders.project import PROJECT

_HEAD: Final = "# Known findings of pyredis-cluster: a rule and a function."
_OLD_HEAD: Final = "# Known findings of pyredis-cluster: a rule or a kind of fault, and a function."
_COMMENT: Final = re.compile(r"(?:^|\s)[#;].*")
_FUNCTION: Final = re.compile(r"(.+\.py\w?) ?:: ?([\w.<>]+)(?:\(\))?")
_was_test_name = re.compile(r"test.*|.*_test\.py").fullmatch
_is_file_alone = re.compile(r"\S+\.py\b").match


class _Entry(NamedTuple):
    """`subject` is a function in the file `path`. If that is empty, it is the shape of a request."""

    name: str
    path: str
    subject: str

    @classmethod
    def of(cls, text: str) -> _Entry:
        name, _, rest = " ".join(text.split()).partition(" ")
        name = name.lower().replace("-", "_").removesuffix(":")
        if function := _FUNCTION.fullmatch(rest):
            return cls(name, posixpath.normpath(function[1].replace("\\", "/")), function[2])
        return cls(name, "", rest)

    def is_at(self, found: _Entry) -> bool:
        """Whether this names the same place, even if it was written in another directory."""
        if self.subject != found.subject or self.path == found.path:
            return self.subject == found.subject
        short, long = sorted((self.path, found.path), key=len)
        is_another_file = not os.path.isabs(self.path) and Path(PROJECT.root, self.path).exists()
        return long.endswith(f"/{short}") and not is_another_file


class Baseline:
    """A line of the file is an entry, such as `cross_slot shop.py::pay`, which begins with one of `names`.

    Without `path`, nothing is known. With `updates`, every finding is accepted, and `save` adds it to the
    file. `update_option` is the name of the option for that. Raises ValueError if the file cannot be read.
    """

    def __init__(
        self,
        path: Path | None = None,
        names: Collection[str] = (),
        *,
        updates: bool = False,
        update_option: str = "",
    ) -> None:
        self.path = path
        self.updates = updates
        self.problems: list[str] = []
        """A message for each line that cannot be read."""
        self._entries: set[_Entry] = set()
        if path is None and updates:
            raise ValueError(f"{update_option} needs {update_option.removesuffix('-update')} FILE")
        try:
            lines = self._lines()
        except FileNotFoundError:
            raise ValueError(f"there is no baseline {path}: create it with {update_option}") from None
        except (OSError, ValueError) as error:
            raise ValueError(f"the baseline {path} cannot be read: {error}") from None
        for number, line in enumerate(lines, 1):
            entry = _Entry.of(_COMMENT.sub("", line))
            self._entries |= {entry, _Entry.of(line)}  # A key may look like a comment.
            if entry.name and (problem := _problem_of(entry, names)):
                self.problems.append(f"{path}:{number}: {line.strip()!r} is ignored: {problem}.")
        is_old = _OLD_HEAD in lines or any(each.name in ALL_KINDS for each in self._entries)
        self.is_outdated = is_old and _HEAD not in lines and not updates
        """Whether the file is in the first format, whose lines for the search begin with a kind of fault."""
        if updates and self.problems and {_HEAD, _OLD_HEAD}.isdisjoint(lines):
            raise ValueError(f"{path} is left as it is, because it does not begin with the line: {_HEAD}")

    def _lines(self) -> list[str]:
        if self.path is None or (self.updates and not self.path.exists()):
            return [_HEAD]
        return as_utf8(self.path.read_bytes()).decode().splitlines()

    def has(self, entry: str) -> bool:
        """Whether the file has this entry."""
        found = _Entry.of(entry)
        return any(each.name == found.name and each.is_at(found) for each in self._entries)

    def had(self, name: str, command: str, wrappers: Iterable[str]) -> bool:
        """Whether an outdated file lists a request by its command, or by a function that wraps all commands.

        The version that wrote it did so wherever it could not find the real call site.
        """
        shapes = [f"{each.subject} " for each in self._entries if each.name == name and not each.path]
        return self.is_outdated and (
            any(shape.startswith(f"{command} ") for shape in shapes)
            or any(self.has(f"{name} {each}") for each in wrappers if each)
        )

    def took_for_test(self, entry: str) -> bool:
        """Whether the file is from a version that took the code of this entry for a part of the tests."""
        return self.is_outdated and any(map(_was_test_name, _Entry.of(entry).path.split("/")[-2:]))

    def save(self, entries: Iterable[str], superseded: Iterable[str] = ()) -> str:
        """Add entries, and remove `superseded` ones. Returns a line for the report. Raises OSError."""
        assert self.path is not None
        new, old = (
            sorted({entry for entry in entries if not self.has(entry)}),
            set(map(_Entry.of, superseded)),
        )
        lines = [_HEAD]
        for line in self._lines():
            if _Entry.of(_COMMENT.sub("", line)) in old:
                lines += [f"# {line}"] * bool(_COMMENT.search(line))  # The user's comment stays.
            elif line not in (_HEAD, _OLD_HEAD):
                lines.append(line)
        _replace(self.path.resolve(), [*lines, *new])
        return f"Added {counted(len(new), 'line')} to {self.path}."


def _problem_of(entry: _Entry, names: Collection[str]) -> str:
    if entry.name not in names:
        return f"there is no rule {entry.name!r}"
    if not entry.subject or _is_file_alone(entry.subject):
        return "the rule must be followed by a function, such as app/shop.py::Cart.pay, or by a command"
    return ""


def _replace(path: Path, lines: list[str]) -> None:
    """Write all lines, or leave the file as it is. It keeps its line endings and permissions."""
    path.parent.mkdir(parents=True, exist_ok=True)
    ending = "\r\n" if path.exists() and b"\r" in path.read_bytes() else "\n"
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        temporary.write_bytes(ending.join([*lines, ""]).encode())
        if path.exists():
            shutil.copymode(path, temporary)
        temporary.replace(path)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from None
    finally:
        temporary.unlink(missing_ok=True)
