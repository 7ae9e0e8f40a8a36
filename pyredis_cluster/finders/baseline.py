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
_FUNCTION: Final = re.compile(r"(?P<path>.+\.py\w?) ?:: ?(?P<name>[\w.<>]+)(?:\(\))?")
_was_test_name = re.compile(r"test.*|.*_test\.py").fullmatch
_is_file_alone = re.compile(r"\S+\.py\b").match


class _Entry(NamedTuple):
    """One line of a baseline. `subject` is a function in the file `path`, or else the shape of a request."""

    name: str
    path: str
    subject: str

    @classmethod
    def parse(cls, text: str) -> _Entry:
        """Parse a line, and normalize the spelling of its rule and path, because users edit the file."""
        name, _, rest = " ".join(text.split()).partition(" ")
        name = name.lower().replace("-", "_").removesuffix(":")
        if function := _FUNCTION.fullmatch(rest):
            path = posixpath.normpath(function["path"].replace("\\", "/"))
            return cls(name, path, function["name"])
        return cls(name, "", rest)

    def has_same_subject(self, found: _Entry) -> bool:
        """Return whether both entries name the same function, or the same request shape.

        One path may be a suffix of the other, because the baseline may have been written from another
        directory.
        """
        if self.subject != found.subject:
            return False
        if self.path == found.path:
            return True
        if not os.path.isabs(self.path) and Path(PROJECT.root, self.path).exists():
            return False  # It names another file of this project.
        shorter, longer = sorted((self.path, found.path), key=len)
        return longer.endswith(f"/{shorter}")


class Baseline:
    """The file of known findings. Each line is an entry, such as `cross_slot shop.py::pay`.

    An entry begins with one of the rule `names`.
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
            lines = self._read_lines()
        except FileNotFoundError:
            raise ValueError(f"there is no baseline {path}: create it with {update_option}") from None
        except (OSError, ValueError) as error:
            raise ValueError(f"the baseline {path} cannot be read: {error}") from None
        self._add_entries(lines, names)
        is_old = _OLD_HEAD in lines or any(entry.name in ALL_KINDS for entry in self._entries)
        self.is_outdated = is_old and _HEAD not in lines and not updates
        """Whether the file is in the first format, whose lines for the search begin with a kind of fault."""
        has_head = _HEAD in lines or _OLD_HEAD in lines
        if updates and self.problems and not has_head:  # The option may name an unrelated file.
            raise ValueError(f"{path} is left as it is, because it does not begin with the line: {_HEAD}")

    def _add_entries(self, lines: list[str], names: Collection[str]) -> None:
        """Parse the lines of the file, and note a problem for each invalid one."""
        for number, line in enumerate(lines, 1):
            entry = _Entry.parse(_COMMENT.sub("", line))
            self._entries.add(entry)
            self._entries.add(_Entry.parse(line))  # A key may look like a comment.
            if not entry.name:
                continue
            if problem := _find_problem(entry, names):
                self.problems.append(f"{self.path}:{number}: {line.strip()!r} is ignored: {problem}.")

    def _read_lines(self) -> list[str]:
        """Read the file's lines. Return only the heading if there is no file to read yet."""
        if self.path is None or (self.updates and not self.path.exists()):
            return [_HEAD]
        return as_utf8(self.path.read_bytes()).decode().splitlines()

    def has(self, entry: str) -> bool:
        """Return whether the file has this entry."""
        found = _Entry.parse(entry)
        return any(listed.name == found.name and listed.has_same_subject(found) for listed in self._entries)

    def has_legacy_entry(self, name: str, command: str, wrappers: Iterable[str]) -> bool:
        """Return whether an old-format baseline lists a finding without its real call site.

        When the old version could not find the call site, it listed the command, or one of the `wrappers`:
        functions that pass on every command, such as a custom `execute_command`.
        """
        if not self.is_outdated:
            return False
        shapes = [entry.subject for entry in self._entries if entry.name == name and not entry.path]
        if any(shape == command or shape.startswith(f"{command} ") for shape in shapes):
            return True
        return any(self.has(f"{name} {wrapper}") for wrapper in wrappers if wrapper)

    def was_classified_as_test(self, entry: str) -> bool:
        """Return whether an old-format baseline lacks this entry because its file was taken for a test.

        The old version decided that by the name of the file or its folder, such as `test*`.
        """
        if not self.is_outdated:
            return False
        folder_and_file = _Entry.parse(entry).path.split("/")[-2:]
        return any(_was_test_name(name) for name in folder_and_file)

    def save(self, entries: Iterable[str], superseded: Iterable[str] = ()) -> str:
        """Add `entries` to the file, and remove the old-format lines in `superseded`.

        Returns a line for the report. Raises OSError.
        """
        assert self.path is not None
        new = sorted({entry for entry in entries if not self.has(entry)})
        removed = {_Entry.parse(entry) for entry in superseded}
        lines = [_HEAD]
        for line in self._read_lines():
            if _Entry.parse(_COMMENT.sub("", line)) in removed:
                if _COMMENT.search(line):  # The user's comment stays.
                    lines.append(f"# {line}")
            elif line not in (_HEAD, _OLD_HEAD):
                lines.append(line)
        _write_atomically(self.path.resolve(), [*lines, *new])
        return f"Added {counted(len(new), 'line')} to {self.path}."


def _find_problem(entry: _Entry, names: Collection[str]) -> str:
    """Return why an entry is invalid, or "" if it is valid. `names` are the known rules."""
    if entry.name not in names:
        return f"there is no rule {entry.name!r}"
    if not entry.subject or _is_file_alone(entry.subject):
        return "the rule must be followed by a function, such as app/shop.py::Cart.pay, or by a command"
    return ""


def _write_atomically(path: Path, lines: list[str]) -> None:
    """Replace the file's lines atomically, keeping its line endings and permissions."""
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
