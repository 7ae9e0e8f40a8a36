"""The command line of redis-server, turned into the name of a file and configuration lines.

    [file | -] [--directive [value …]] … [-]

Each `--directive` begins a line, and the words up to the next one are its values. A single argument may also
be a whole line (`"--maxmemory 700mb"`). These lines follow those of the file and of standard input, and so
override them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from pyredis_cluster.config.directives import find
from pyredis_cluster.config.kinds import YesNo
from pyredis_cluster.protocol.words import UnbalancedQuotes, quote_word, split_words


@dataclass(slots=True, frozen=True)
class CommandLine:
    """The parsed command line of redis-server.

    If `show_version`, `show_help`, `check_system` or `test_memory` is true, no server is started. With
    `show_version`, the file and the directives only choose the version.
    """

    config_file: str | None = None
    from_stdin: bool = False
    overrides: bytes | None = None
    """The directives as configuration lines, without a final line end; None if there were no arguments."""
    sentinel: bool = False
    show_version: bool = False
    show_help: bool = False
    check_system: bool = False
    test_memory: bool = False


def parse_command_line(arguments: Sequence[str], *, program: str = "") -> CommandLine:
    """Parse the arguments after the program's name as redis-server does. Never fails.

    There are three additions: a yes/no directive without a value means yes, `--version` need not come first,
    and a program whose name ends in `-sentinel` is a sentinel, whatever the arguments are.
    """
    sentinel = program.endswith("-sentinel") or "--sentinel" in arguments
    if not arguments:
        return CommandLine(sentinel=sentinel)
    first = arguments[0]
    if first in ("-h", "--help"):
        return CommandLine(show_help=True)
    if first == "--test-memory":
        return CommandLine(test_memory=True)
    if first == "--check-system":
        return CommandLine(check_system=True)
    version_at = _find_version_option(arguments)
    if version_at is None:
        return _configuration(arguments, sentinel=sentinel)
    others = [*arguments[:version_at], *arguments[version_at + 1 :]]
    return replace(_configuration(others, sentinel=sentinel), show_version=True)


def _find_version_option(arguments: Sequence[str]) -> int | None:
    """The index of the first `--version` or `-v` that is not the value of a directive."""
    for at, argument in enumerate(arguments):
        if argument == "--version" and not awaits_value(arguments[:at]):
            return at
        if argument == "-v" and not _accepts_value(arguments[:at]):
            return at
    return None


def _accepts_value(arguments: Sequence[str]) -> bool:
    """Whether `arguments` end with a directive that lacks its value, or may have several."""
    options = [argument for argument in arguments if argument.startswith("--")]
    if not options:
        return False
    directive = find(_encoded(options[-1][2:].partition(" ")[0].lower()))
    return directive is None or directive.kind.multi or awaits_value(arguments)


def _configuration(arguments: Sequence[str], *, sentinel: bool) -> CommandLine:
    """Parse arguments that name only a file, standard input and directives."""
    if not arguments:
        return CommandLine(sentinel=sentinel)
    config_file = None if arguments[0].startswith("-") else arguments[0]
    reader = _Reader(arguments, at=0 if config_file is None else 1)
    reader.read()
    return CommandLine(config_file, reader.from_stdin, b"".join(reader.text), sentinel)


def awaits_value(arguments: Sequence[str]) -> bool:
    """Whether `arguments` end with a `--directive` that is incomplete without another argument."""
    reader = _Reader(arguments, at=0)
    reader.read()
    return reader.name_waits and not reader.from_stdin


class _Reader:
    """Turns command-line arguments, from index `at` on, into configuration lines."""

    def __init__(self, arguments: Sequence[str], *, at: int) -> None:
        self.from_stdin = False
        self.text: list[bytes] = []
        self._arguments = arguments
        self._at = at
        # Whether the last directive still needs a value. Then the next argument is its value, even if that
        # begins with `--`.
        self.name_waits = False

    def read(self) -> None:
        """Convert the arguments to configuration lines in `text`. Set `from_stdin` if one of them is `-`."""
        for at in range(self._at, len(self._arguments)):
            argument = self._arguments[at]
            if self._is_stdin(at):
                self.from_stdin = True
            elif argument.startswith("--") and not self.name_waits:
                self._begin_line(at, argument)
            else:
                self.text.append(quote_word(_encoded(argument)) + b" ")
                self.name_waits = False

    def _is_stdin(self, at: int) -> bool:
        return self._arguments[at] == "-" and at in (0, len(self._arguments) - 1)

    def _begin_line(self, at: int, argument: str) -> None:
        if self.text:
            self.text.append(b"\n")
        name = _encoded(argument[2:])
        self.text.append(name + b" ")
        if len(_words(_encoded(argument))) != 1:
            return
        implied = self._implied_value(at, argument)
        self.name_waits = implied is None
        self.text.append(implied or b"")

    def _implied_value(self, at: int, argument: str) -> bytes | None:
        """The value, such as `yes`, of a directive that is given without one; None if its value follows."""
        name = argument[2:].strip().lower()
        following = at + 1
        at_end = following == len(self._arguments)
        if not at_end and not self._arguments[following].startswith("--") and not self._is_stdin(following):
            return None
        if argument.lower() == "--save":
            return b'""'
        if argument.lower() == "--sentinel":
            return b""
        directive = find(_encoded(name))
        return b"yes" if directive is not None and isinstance(directive.kind, YesNo) else None


def _encoded(argument: str) -> bytes:
    return argument.encode("utf-8", "surrogateescape")


def _words(text: bytes) -> list[bytes]:
    try:
        return split_words(text)
    except UnbalancedQuotes:
        return []
