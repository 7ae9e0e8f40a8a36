"""The manifest of an AOF: which files it consists of, in which order.

Each file is a line. Words may be quoted as in redis.conf; keywords may have any order and case:

    file appendonly.aof.2.base.rdb seq 2 type b     base, at most one: the whole dataset at one moment
    file appendonly.aof.1.incr.aof seq 1 type h     history: replaced by the base, to be deleted
    file appendonly.aof.3.incr.aof seq 3 type i     increments: later changes, in ascending order

Files are written in this order. Lines that begin with `#` and unknown keywords are ignored.
Redis 8 adds replication offsets to an increment: `startoffset`, and `endoffset` once the file is closed.

Source: getAofManifestAsString, aofLoadManifestFromFile of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, Literal

from pyredis_cluster.protocol.words import UnbalancedQuotes, quote_word, split_words

Kind = Literal["b", "h", "i"]

BASE: Final = "b"
HISTORY: Final = "h"
INCREMENT: Final = "i"

_MAX_LINE_BYTES = 1024
_BLANKS = b" \t\r\n"
_INVALID = "Invalid AOF manifest file format"


class ManifestError(Exception):
    """A manifest cannot be read, for `reason`. `number` and `line` tell the invalid line, if there is one."""

    def __init__(self, reason: str, number: int, line: bytes | None) -> None:
        super().__init__(reason)
        self.reason = reason
        self.number = number
        self.line = line


@dataclass(slots=True, frozen=True)
class AofFile:
    """One file of an AOF. `name` is its name without the directory."""

    name: str
    sequence: int
    kind: Kind
    start_offset: int | None = None
    end_offset: int | None = None

    def encode(self) -> bytes:
        """The line of the manifest that names this file."""
        name = self.name.encode("utf-8", "surrogateescape")
        if any(byte <= 0x20 or byte >= 0x7F or byte in b'\\"' for byte in name):
            name = quote_word(name)
        line = b"file %b seq %d type %b" % (name, self.sequence, self.kind.encode())
        if self.start_offset is not None:
            line += b" startoffset %d" % self.start_offset
        if self.end_offset is not None:
            line += b" endoffset %d" % self.end_offset
        return line + b"\n"


@dataclass(slots=True)
class Manifest:
    """The files of one AOF. Sequence numbers are never reused."""

    base: AofFile | None = None
    increments: list[AofFile] = field(default_factory=list)
    history: list[AofFile] = field(default_factory=list)
    base_sequence: int = 0
    increment_sequence: int = 0

    @property
    def is_empty(self) -> bool:
        """Whether there are no files to load."""
        return self.base is None and not self.increments

    def to_load(self) -> list[AofFile]:
        """The files that make up the dataset, in the order in which they are loaded."""
        return ([self.base] if self.base is not None else []) + self.increments

    def encode(self) -> bytes:
        """The content of the manifest file."""
        files = ([self.base] if self.base is not None else []) + self.history + self.increments
        return b"".join(each.encode() for each in files)

    def copy(self) -> Manifest:
        """A copy of the manifest. Callers change the copy, and drop it if the new files cannot be written."""
        return Manifest(
            self.base,
            self.increments.copy(),
            self.history.copy(),
            self.base_sequence,
            self.increment_sequence,
        )

    def set_old_style_base(self, file_name: str) -> None:
        """Make the single AOF file of a Redis 6 server the base. The file keeps its name."""
        self.base_sequence = 1
        self.base = AofFile(file_name, 1, BASE)

    def new_base(self, file_name: str, *, is_rdb: bool) -> AofFile:
        """Add a file for the whole dataset (a base), whose name begins with `file_name`.

        The former base is marked as history, which means that it can be deleted.
        """
        if self.base is not None:
            self.history.insert(0, AofFile(self.base.name, self.base.sequence, HISTORY))
        self.base_sequence += 1
        suffix = "rdb" if is_rdb else "aof"
        self.base = AofFile(f"{file_name}.{self.base_sequence}.base.{suffix}", self.base_sequence, BASE)
        return self.base

    def new_increment(self, file_name: str, start_offset: int | None = None) -> AofFile:
        """Add a file for the commands from now on (an increment). Its name begins with `file_name`."""
        self.increment_sequence += 1
        name = f"{file_name}.{self.increment_sequence}.incr.aof"
        made = AofFile(name, self.increment_sequence, INCREMENT, start_offset)
        self.increments.append(made)
        return made

    def retire_increments(self, *, keep_last: bool) -> None:
        """Mark the increments as history, to be deleted, because a new base contains their changes.

        `keep_last` keeps the last increment, which is still being written.
        """
        kept = self.increments[-1:] if keep_last else []
        for each in reversed(self.increments[: len(self.increments) - len(kept)]):
            self.history.insert(0, AofFile(each.name, each.sequence, HISTORY))
        self.increments = kept


def parse_manifest(data: bytes) -> Manifest:
    """Parse the content of a manifest file. Raises `ManifestError`."""
    if not data:
        raise ManifestError("Found an empty AOF manifest", 0, None)
    manifest = Manifest()
    for number, raw in _lines(data):
        if raw.startswith(b"#"):
            continue
        if b"\n" not in raw.partition(b"\0")[0]:
            raise ManifestError("The AOF manifest file contains too long line", number, None)
        line = raw.partition(b"\0")[0].strip(_BLANKS)
        try:
            _take(manifest, _parse_line(line))
        except ValueError as error:
            raise ManifestError(str(error), number, line or None) from None
    return manifest


def _lines(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The lines with their line breaks, numbered from 1.

    Lines that are too long are split, as by C's fgets.
    """
    position = number = 0
    while position < len(data):
        number += 1
        end = data.find(b"\n", position, position + _MAX_LINE_BYTES) + 1 or position + _MAX_LINE_BYTES
        yield number, data[position:end]
        position = end


def _parse_line(line: bytes) -> AofFile:
    """Parse one line. Raises ValueError with Redis's reason."""
    try:
        words = split_words(line)
    except UnbalancedQuotes:
        raise ValueError(_INVALID) from None
    if len(words) < 6 or len(words) % 2:
        raise ValueError(_INVALID)
    name = kind = b""
    sequence = 0
    start_offset = end_offset = None
    for keyword, value in zip(words[::2], words[1::2], strict=True):
        match keyword.lower():
            case b"file":
                name = value
                if b"/" in name or b"\\" in name:
                    raise ValueError("File can't be a path, just a filename")
            case b"seq":
                sequence = _leading_integer(value)
            case b"type":
                kind = value[:1]
            case b"startoffset":
                start_offset = max(_leading_integer(value), 0)
            case b"endoffset":
                end_offset = max(_leading_integer(value), 0)
    if not name or not sequence or not kind:
        raise ValueError(_INVALID)
    if kind not in (b"b", b"h", b"i"):
        raise ValueError("Unknown AOF file type")
    known: Kind = BASE if kind == b"b" else HISTORY if kind == b"h" else INCREMENT
    return AofFile(name.decode("utf-8", "surrogateescape"), sequence, known, start_offset, end_offset)


def _leading_integer(text: bytes) -> int:
    """The number at the start of `text`, as C's atoll reads it; 0 if it exceeds 64 bits."""
    text = text.lstrip(b" \t\n\v\f\r")
    end = start = int(text[:1] in (b"-", b"+"))
    while text[end : end + 1].isdigit():
        end += 1
    if not 0 < end - start <= 19:
        return 0
    value = int(text[:end])
    return value if -(1 << 63) <= value < 1 << 63 else 0


def _take(manifest: Manifest, found: AofFile) -> None:
    if found.kind == BASE:
        if manifest.base is not None:
            raise ValueError("Found duplicate base file information")
        manifest.base = found
        manifest.base_sequence = found.sequence
    elif found.kind == HISTORY:
        manifest.history.append(found)
    else:
        if found.sequence <= manifest.increment_sequence:
            raise ValueError("Found a non-monotonic sequence number")
        manifest.increments.append(found)
        manifest.increment_sequence = found.sequence
