"""Loads the configuration from files, standard input and the command line.

The caller passes functions for all access to the disk.
"""

from __future__ import annotations

import contextlib
import posixpath
import re
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from pyredis_cluster.config.command_line import CommandLine
from pyredis_cluster.config.config import ChangeDirectory, Config, JoinPath, SentinelLine, join_directory
from pyredis_cluster.config.directive import Directive
from pyredis_cluster.config.directives import IGNORED, find, names_of, newer_names, similar_name
from pyredis_cluster.config.kinds import BadValue
from pyredis_cluster.config.plain_text import OddCharacterError, as_utf8, odd_characters, plain_line
from pyredis_cluster.protocol.words import UnbalancedQuotes, split_words
from pyredis_cluster.version import DEFAULT, REDIS_VERSION

ReadFile = Callable[[str], bytes]
"""Takes a path and returns the content. Raises OSError."""

_DEEPEST_INCLUDE = 16
_SENTINEL_PORT = 26379
_VERSION_DIRECTIVES = ("redis-version", "valkey-version")
_BAD_DIRECTIVE = "Bad directive or wrong number of arguments"
_IS_HASH = re.compile(rb"#[0-9a-f]{64}").fullmatch
"""Matches the hash of a password in a `user` line, which begins with # but is not a comment."""


class ConfigFileError(Exception):
    """The configuration is refused.

    `str()` is the text that Redis prints, followed by the name of the file and sometimes a hint.
    """

    def __init__(self, reason: str, line: SourceLine | None = None) -> None:
        super().__init__(reason)
        self.reason = reason
        self.line = line

    def __str__(self) -> str:
        text = f"\n*** FATAL CONFIG FILE ERROR (Redis {REDIS_VERSION}) ***\n"
        if self.line is not None:
            shown = self.line.text.decode("utf-8", "surrogateescape")
            text += f"Reading the configuration file, at line {self.line.number}\n>>> '{shown}'\n"
        text += f"{self.reason}\n"
        if self.line is None:
            return text
        # Add the source and a hint only below Redis's own lines, because scripts may search for those.
        return f"{text}(in {self.line.source})\n" + (f"{self.hint}\n" if self.hint else "")

    @property
    def hint(self) -> str:
        """A sentence that helps to find the mistake in the line; empty if there is nothing to add.

        The hint suggests a directive with a similar name, or points out a trailing comment or a look-alike
        character such as a non-breaking space.
        """
        if self.line is None:
            return ""
        text = self.line.text
        with contextlib.suppress(UnbalancedQuotes):
            # A line from the command line may contain escapes like `\xe2`, so also search its decoded words.
            words = split_words(text)
            if any(word.startswith(b"#") and not _IS_HASH(word) for word in words[1:]):
                return "A comment needs a line of its own."
            text += b" " + b" ".join(words)
        odd = odd_characters(text)
        if odd:
            return f"The line has {odd}." if odd not in self.reason else ""
        if self.reason != _BAD_DIRECTIVE:
            return ""
        similar = similar_name(text.split()[0].strip(b"\"'").decode("utf-8", "replace"))
        return f"Did you mean {similar}?" if similar else ""


class ConfigFileUnreadableError(Exception):
    """A configuration file cannot be read; `str()` is the text that Redis logs before it exits."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(path, reason)
        self.path = path
        self.reason = reason

    def __str__(self) -> str:
        return f"Fatal error, can't open config file '{self.path}': {self.reason}"


class SourceLine(NamedTuple):
    """A stripped configuration line, with its source and the line number that Redis would report."""

    text: bytes
    number: int
    source: str


def load(
    command_line: CommandLine,
    read_file: ReadFile,
    read_stdin: Callable[[], bytes] = bytes,
    *,
    defaults: bytes = b"",
    directory: str = "/",
    change_directory: ChangeDirectory = join_directory,
    join_path: JoinPath = posixpath.join,
    list_files: Callable[[str], Sequence[str]] | None = None,
    check_log_file: Callable[[str], None] | None = None,
    check_user: Callable[[tuple[bytes, ...]], None] | None = None,
    is_command: Callable[[bytes], bool] | None = None,
    log_warning: Callable[[str], None] | None = None,
) -> Config:
    """Load the configuration that the command line asks for.

    `defaults` are configuration lines that all other lines override. `directory` is the absolute path of the
    current directory.
    `list_files` returns the sorted paths for a pattern with `*`, `?` or `[`. `check_log_file` raises OSError
    if the log cannot be opened, `check_user` raises `BadValue` for wrong words after `user`, and `is_command`
    tells whether rename-command accepts a name.

    Raises `ConfigFileError`, and `ConfigFileUnreadableError` if the file or an included one cannot be read.
    """
    config = Config(
        directory=directory,
        change_directory=change_directory,
        join_path=join_path,
        log_warning=log_warning,
    )
    if command_line.sentinel:
        _make_sentinel(config)
    loader = _Loader(config, read_file, list_files, check_user, is_command)
    loader.take_defaults(defaults)
    lines: list[SourceLine] = []
    if command_line.config_file is not None:
        config.config_file = config.in_directory(command_line.config_file)
        lines = loader.file_lines(config.config_file)
    if command_line.from_stdin:
        lines = _joined(lines, read_stdin(), "standard input")
    if command_line.overrides is not None:
        # In error messages of Redis, the first command-line option has line number 2 if there is no file. So
        # begin with an empty line.
        lines = lines or _lines(b"", "", 1)
        lines += _lines(command_line.overrides, "the command line", len(lines) + 1)
    loader.take(lines)
    loader.finish()
    if check_log_file is not None and config.text("logfile"):
        _check_log(config, check_log_file)
    return config


def load_text(text: bytes, *, source: str = "text", is_sentinel: bool = False) -> Config:
    """Load the configuration of a server or sentinel from text, for tests and embedding.

    Raises `ConfigFileError`. A sentinel also needs a `config_file` to store its state in.
    """
    config = Config()
    if is_sentinel:
        _make_sentinel(config)
    take_text(config, text, source=source)
    return config


def take_text(
    config: Config,
    text: bytes,
    *,
    source: str = "text",
    check_user: Callable[[tuple[bytes, ...]], None] | None = None,
    is_command: Callable[[bytes], bool] | None = None,
) -> None:
    """Apply configuration lines to `config`. They cannot include files.

    For `check_user` and `is_command` see `load`. Raises `ConfigFileError`.
    """

    def no_file(path: str) -> bytes:
        raise FileNotFoundError(2, "No such file or directory", path)

    loader = _Loader(config, no_file, None, check_user, is_command)
    loader.take(_lines(text, source, 1))
    loader.finish()


def _make_sentinel(config: Config) -> None:
    config.is_sentinel = True
    config.put("port", _SENTINEL_PORT)
    config.put("protected-mode", False)


class _Loader:
    """Reads configuration lines, and the files that they include, into a `Config`."""

    def __init__(
        self,
        config: Config,
        read_file: ReadFile,
        list_files: Callable[[str], Sequence[str]] | None,
        check_user: Callable[[tuple[bytes, ...]], None] | None,
        is_command: Callable[[bytes], bool] | None,
    ) -> None:
        self._config = config
        self._read_file = read_file
        self._list_files = list_files
        self._check_user = check_user
        self._is_command = is_command
        self._seen: set[str] = set()
        # Whether a `save` line adds to the earlier save points. After an `include`, it replaces them instead,
        # as CONFIG SET does: Redis clears its "reading a file" state at the end of the included file.
        self._lines_add_up = True
        self._depth = 0
        self._renamed: dict[bytes, bool] = {}
        self._versioned: list[tuple[Directive, list[bytes], SourceLine]] = []
        self._version_directives: dict[str, str] = {}
        """For each file and the command line: which of `redis-version` and `valkey-version` it has set."""

    def take(self, lines: Iterable[SourceLine]) -> None:
        """Apply all lines to the configuration. Raises `ConfigFileError` for the first wrong one."""
        self._lines_add_up = True
        for line in lines:
            if not line.text or line.text.startswith(b"#"):
                continue
            try:
                self._take_line(line)
            except BadValue as error:
                raise ConfigFileError(str(error), line) from None
        self._check_whole()
        self._lines_add_up = False

    def finish(self) -> None:
        """Apply the lines that were deferred until the emulated version was known. Call this method last.

        These are directives that are newer than the default version, and those whose accepted values differ
        between versions. Raises `ConfigFileError` for a wrong value, and for a directive that the emulated
        version lacks.
        """
        directives = self._config.directives
        for waiting, words, line in self._versioned:
            if waiting.name in directives and directives[waiting.name].is_retired:
                continue
            try:
                directive = names_of(self._config.version).get(_name(words))
                if directive is None:
                    raise BadValue(_BAD_DIRECTIVE)
                self._set(directive, words[1:])
            except BadValue as error:
                raise ConfigFileError(str(error), line) from None

    def take_defaults(self, lines: bytes) -> None:
        """Apply redis.conf lines as defaults: a later line replaces their value instead of adding to it."""
        self.take(_lines(lines, "the defaults", 1))
        self._seen.clear()

    def file_lines(self, path: str) -> list[SourceLine]:
        """The lines of the file `path`. If `path` is a pattern like `*.conf`, those of all matching files.

        Raises ConfigFileUnreadableError and ConfigFileError.
        """
        lines: list[SourceLine] = []
        for name in self._expanded(path):
            try:
                content = self._read_file(name)
            except OSError as error:
                raise ConfigFileUnreadableError(name, error.strerror or str(error)) from None
            lines = _joined(lines, content, f"file {name}")
        return lines

    def _expanded(self, path: str) -> Sequence[str]:
        if self._list_files is None or not any(special in path for special in "*?["):
            return [path]
        return self._list_files(path)

    def _take_line(self, line: SourceLine) -> None:
        if b"\0" in line.text:
            raise BadValue("NUL byte in configuration line")
        try:
            words = _words(plain_line(line.text))
        except OddCharacterError as error:
            raise BadValue(str(error)) from None
        if not words or words[0].startswith(b"#"):
            return
        directive = find(words[0])
        if directive is not None:
            if directive.name in _VERSION_DIRECTIVES and words[-1].lower() != b"none":
                self._require_one_product(directive, line)
            if not self._set_at_once(directive, words):
                self._versioned.append((directive, words, line))
            if directive.sensitive:
                self._warn_of_odd_characters(words, line)
            return
        name = _name(words)
        if name not in IGNORED or len(words) != 2:
            self._take_special(name, words, line)

    def _require_one_product(self, directive: Directive, line: SourceLine) -> None:
        """Raise BadValue if one file, or the command line, has both `redis-version` and `valkey-version`."""
        if self._version_directives.setdefault(line.source, directive.name) != directive.name:
            raise BadValue("redis-version and valkey-version exclude each other: keep one of them")

    def _set_at_once(self, directive: Directive, words: list[bytes]) -> bool:
        """Try to apply a configuration line now. Returns False if it must be applied after all others.

        Lines whose validity depends on the emulated version must wait, since a later line may set the
        version.
        """
        if (
            directive.later_kind is not None
            or _name(words) not in names_of(DEFAULT)
            or any(waiting.name == directive.name for waiting, _, _ in self._versioned)
        ):
            return False
        try:
            self._set(directive, words[1:])
        except BadValue:
            if directive.name not in newer_names():
                raise
            return False
        return True

    def _warn_of_odd_characters(self, words: list[bytes], line: SourceLine) -> None:
        value = b" ".join(words[1:])
        odd = odd_characters(value)
        try:
            value.decode()
        except UnicodeDecodeError:
            odd = "a character that is not UTF-8"
        if odd:
            name = words[0].decode("utf-8", "replace")
            self._config.warnings.append(
                f"WARNING: {name} in {line.source}, line {line.number}, has {odd}. Clients have to send it,"
                " too."
            )

    def _set(self, directive: Directive, words: list[bytes]) -> None:
        if not directive.kind.multi:
            if len(words) != 1:
                raise BadValue("wrong number of arguments")
        elif len(words) == 1 and words[0]:
            # Split a single argument into words, so that `--save "900 1"` means `--save 900 1`.
            words = _words(words[0])
        if directive.name == "bind" and any(word.startswith(b"#") for word in words):
            raise BadValue("# is not an address")
        first = not self._lines_add_up or directive.name not in self._seen
        self._config.set_line(directive, words, first=first)
        if self._lines_add_up:
            self._seen.add(directive.name)

    def _take_special(self, name: str, words: list[bytes], line: SourceLine) -> None:
        config = self._config
        if name == "include" and len(words) == 2:
            self._include(words[1])
        elif name == "rename-command" and len(words) == 3:
            self._rename(words[1], words[2])
        elif name == "user" and len(words) >= 2:
            user = tuple(words[1:])
            if self._check_user is not None:
                self._check_user(user)
            config.users.append(user)
        elif name == "loadmodule" and len(words) >= 2:
            config.modules.append(tuple(words[1:]))
        elif "." in name:
            if len(words) < 2:
                raise BadValue("Module config specified without value")
            config.module_settings[name.encode()] = b" ".join(words[1:])
        elif name == "sentinel":
            self._take_sentinel(words, line)
        else:
            raise BadValue(_BAD_DIRECTIVE)

    def _take_sentinel(self, words: list[bytes], line: SourceLine) -> None:
        # Ignore a line with only the word `sentinel`: it comes from `--sentinel` on the command line.
        if len(words) == 1:
            return
        if not self._config.is_sentinel:
            raise BadValue("sentinel directive while not in sentinel mode")
        self._config.sentinel_lines.append(
            SentinelLine(tuple(words[1:]), line.number, line.text, line.source)
        )

    def _include(self, name: bytes) -> None:
        if self._depth == _DEEPEST_INCLUDE:
            raise BadValue("Too many nested include directives")
        path = self._config.in_directory(name.decode("utf-8", "surrogateescape"))
        self._depth += 1
        self.take(self.file_lines(path))
        self._depth -= 1

    def _rename(self, old: bytes, new: bytes) -> None:
        if not self._exists(old):
            raise BadValue("No such command in rename-command")
        self._renamed[old.lower()] = False
        if new and self._is_command is not None:
            if self._exists(new):
                raise BadValue("Target command name already exists")
            self._renamed[new.lower()] = True
        self._config.renamed_commands.append((old, new))

    def _exists(self, name: bytes) -> bool:
        """Whether there is a command with this name, after the rename-command lines that were read so far.

        Always True if there is no function `is_command` to ask.
        """
        if self._is_command is None:
            return True
        return self._renamed.get(name.lower(), False) or (
            name.lower() not in self._renamed and self._is_command(name)
        )

    def _check_whole(self) -> None:
        config = self._config
        if not config.flag("cluster-enabled"):
            return
        if config.replica_of is not None:
            raise ConfigFileError("replicaof directive not allowed in cluster mode")
        databases = config.integer("databases")
        if databases > 1 and not config.has("cluster-databases"):
            config.warnings.append(
                f"WARNING: Changing databases number from {databases} to 1 since we are in cluster mode"
            )
            config.put("databases", 1)


def _check_log(config: Config, check: Callable[[str], None]) -> None:
    try:
        check(config.path("logfile"))
    except OSError as error:
        raise ConfigFileError(f"Can't open the log file: {error.strerror or error}") from None


def _name(words: Sequence[bytes]) -> str:
    """The name of the directive in the words of a line."""
    return words[0].decode("utf-8", "replace").lower()


def _words(text: bytes) -> list[bytes]:
    try:
        return split_words(text)
    except UnbalancedQuotes:
        raise BadValue("Unbalanced quotes in configuration line") from None


def _lines(content: bytes, source: str, number: int) -> list[SourceLine]:
    texts = content.split(b"\n")
    return [SourceLine(text.strip(b" \t\r\n"), at, source) for at, text in enumerate(texts, number)]


def _joined(lines: list[SourceLine], content: bytes, source: str) -> list[SourceLine]:
    """Append the lines of `content` to `lines`, and continue their numbers. Raises ConfigFileError."""
    try:
        content = as_utf8(content)
    except ValueError as error:
        raise ConfigFileError(f"{error} (in {source})") from None
    if lines and not lines[-1].text:
        lines = lines[:-1]
    return lines + _lines(content, source, len(lines) + 1)
