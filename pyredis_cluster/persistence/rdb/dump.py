"""DUMP payloads: a single value, as exchanged by DUMP, RESTORE and MIGRATE, or libraries of functions.

    1 byte      type
    n bytes     the value, as in an RDB file
    2 bytes     RDB version, little endian
    8 bytes     CRC64 of everything before, little endian

The payload of FUNCTION DUMP contains, for each library, the opcode 245 and its source as a string. It
ends with the same version and checksum.

The version is the lowest one that has the type, so that old servers accept the payload.

Source: createDumpPayload and verifyDumpPayload of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from struct import Struct
from typing import TYPE_CHECKING, Final

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.crc64 import crc64
from pyredis_cluster.persistence.rdb.encode import encode_value
from pyredis_cluster.persistence.rdb.encode_strings import encode_string
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.strings import read_string
from pyredis_cluster.persistence.rdb.values import load_value
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_OLDEST_VERSION: Final = 9
_VERSION_OF_TYPE = {
    opcodes.TYPE_STREAM_LISTPACKS_2: 10,
    opcodes.TYPE_STREAM_LISTPACKS_3: 11,
    opcodes.TYPE_STREAM_LISTPACKS_4: opcodes.REDIS_8_6_VERSION,
    opcodes.TYPE_STREAM_LISTPACKS_5: opcodes.REDIS_8_8_VERSION,
    opcodes.TYPE_ARRAY: opcodes.REDIS_8_8_VERSION,
    opcodes.TYPE_HASH_2: opcodes.VALKEY_VERSION,
    opcodes.TYPE_HASH_METADATA: opcodes.REDIS_7_4_VERSION,
    opcodes.TYPE_HASH_LISTPACK_EX: opcodes.REDIS_7_4_VERSION,
}
_VERSION_BYTES = 2
FUNCTIONS_VERSION: Final = 10
_FOOTER = Struct("<HQ")
_FOOTER_BYTES = _FOOTER.size

_OF_VALKEY_8: Final = frozenset(range(1, opcodes.RDB_VERSION + 1))
_OF_VALKEY_9: Final = _OF_VALKEY_8 | {opcodes.VALKEY_VERSION}
_USUAL: Final = _OF_VALKEY_9 | {0, opcodes.REDIS_7_4_VERSION}
_KNOWN: Final = _USUAL | {opcodes.REDIS_8_6_VERSION}
_OF_REDIS_8_8: Final = _KNOWN | {opcodes.REDIS_8_8_VERSION}

_WRONG_FOOTER = "ERR DUMP payload version or checksum are wrong"
_BAD_FORMAT = "ERR Bad data format"
_NO_FUNCTION = "ERR given type is not a function"
_PRE_RELEASE = "ERR Pre-GA function format not supported"
_BAD_FUNCTION = "ERR failed loading the given functions payload"


def dump_payload(value: Value, *, compress: bool = True) -> bytes:
    """The payload for `value`. `compress` is the directive `rdbcompression`. O(n)."""
    if type(value) is String:  # for speed: resharding mostly moves strings
        return _with_footer(b"\0" + encode_string(value.data, compress), _OLDEST_VERSION)
    kind, pieces = encode_value(value, compress)
    version = _VERSION_OF_TYPE.get(kind, _OLDEST_VERSION)
    return _with_footer(bytes((kind,)) + b"".join(pieces), version)


def _with_footer(data: bytes, version: int) -> bytes:
    data += version.to_bytes(_VERSION_BYTES, "little")
    return data + crc64(data).to_bytes(opcodes.CHECKSUM_BYTES, "little")


def payload_version(payload: bytes) -> int:
    """The RDB version of a valid payload."""
    version: int = _FOOTER.unpack_from(payload, -_FOOTER_BYTES)[0]
    return version


def with_version(payload: bytes, version: int) -> bytes:
    """A valid payload with its RDB version replaced. O(n)."""
    return _with_footer(payload[:-_FOOTER_BYTES], version)


def has_newer_stream_form(payload: bytes) -> bool:
    """Whether a payload is a stream in the form of Redis 7.0 or 7.2, which this server uses as 6.2, too."""
    return bool(payload) and payload[0] in (opcodes.TYPE_STREAM_LISTPACKS_2, opcodes.TYPE_STREAM_LISTPACKS_3)


def for_every_version(payload: bytes) -> bytes:
    """Make a stream's payload acceptable to this server as 6.2 and 7.0. Others are unchanged. O(n)."""
    return with_version(payload, _OLDEST_VERSION) if has_newer_stream_form(payload) else payload


def accepted_versions(config: Config, *, is_replayed: bool) -> Container[int]:
    """The RDB versions of the payloads that a server with this configuration accepts.

    Commands from the AOF or the primary may have any known version, since refusing them would lose keys.
    """
    check = config.text("rdb-version-check") if config.has("rdb-version-check") else None
    if check == "relaxed":
        return range(1, 1 << 8 * _VERSION_BYTES)
    if config.version >= (8, 8):
        return _OF_REDIS_8_8
    if is_replayed or config.version >= (8, 6):
        return _KNOWN
    if check is None:
        return _USUAL
    return _OF_VALKEY_9 if has(config.version, "valkey-9.0.0") else _OF_VALKEY_8


def _checked_version(payload: bytes, versions: Container[int], *, check_crc: bool = True) -> int:
    """The RDB version of a payload.

    Raises CommandError if the payload is too short, corrupted, or from a newer server.
    """
    if len(payload) < _FOOTER_BYTES:
        raise CommandError(_WRONG_FOOTER)
    version: int
    version, checksum = _FOOTER.unpack_from(payload, -_FOOTER_BYTES)
    if version not in versions:
        raise CommandError(_WRONG_FOOTER)
    if check_crc and crc64(memoryview(payload)[: -opcodes.CHECKSUM_BYTES]) != checksum:
        raise CommandError(_WRONG_FOOTER)
    return version


def restore_payload(
    payload: bytes,
    limits: EncodingLimits,
    *,
    versions: Container[int] = _USUAL,
    now_ms: int = 0,
    check_crc: bool = True,
    log: Callable[[str], None] | None = None,
) -> Value:
    """The value in a payload of one of the RDB `versions`. O(n).

    Fields of a hash that have expired at `now_ms` are dropped. Raises CommandError if the payload is
    incomplete, corrupted, or from a newer server; `log` is called with the cause of `Bad data format`.
    """
    version = _checked_version(payload, versions, check_crc=check_crc)
    try:
        # Pass the whole payload. As in Redis, the value may even end within the version and checksum that
        # follow it, and unused bytes are ignored.
        value, _ = load_value(payload[0], payload, 1, limits, version=version, now_ms=now_ms)
    except RdbError as error:
        if log is not None:
            log(f"Internal error in RDB reading offset {error.offset} -> {error.message}")
        raise CommandError(_BAD_FORMAT) from None
    return value


def dump_functions(codes: Iterable[bytes], *, compress: bool = True) -> bytes:
    """The FUNCTION DUMP payload for libraries with these sources. O(n)."""
    opcode = bytes((opcodes.OPCODE_FUNCTION2,))
    data = b"".join(opcode + encode_string(code, compress) for code in codes)
    return _with_footer(data, FUNCTIONS_VERSION)


def restore_functions(payload: bytes, versions: Container[int] = _USUAL) -> list[bytes]:
    """The sources of the function libraries in a payload. O(n).

    Raises CommandError if the payload is incomplete, corrupted, or from a newer server.
    """
    _checked_version(payload, versions)
    codes = []
    position, end = 0, len(payload) - _FOOTER_BYTES
    while position < end:
        if payload[position] == opcodes.OPCODE_FUNCTION_PRE_GA:
            raise CommandError(_PRE_RELEASE)
        if payload[position] != opcodes.OPCODE_FUNCTION2:
            raise CommandError(_NO_FUNCTION)
        try:
            code, position = read_string(payload, position + 1)
        except (RdbError, IndexError):
            raise CommandError(_BAD_FUNCTION) from None
        codes.append(code)
    return codes
