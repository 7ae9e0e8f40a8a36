"""The RDB versions that real servers write and read.

This server puts the lowest possible version into its files, and reads more versions than the real one. So the
version that a real file would have is derived from the release that the file names as its writer.
"""

from __future__ import annotations

from collections.abc import Container
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.header_fields import read_header_fields
from pyredis_cluster.version import RELEASES, Version, has, product_of, title_of

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

OLD_FORMAT_FIELD: Final = b"for-old-replica"
"""Our own auxiliary field. It marks a full sync that a real Valkey would have sent as RDB version 11."""

WOULD_REFUSE: Final = "A real server would refuse this data"
"""How the warning about accepted data begins."""

_WRITTEN_SINCE: Final = {
    "valkey-9.0.0": opcodes.VALKEY_VERSION,
    "8.8.0": opcodes.REDIS_8_8_VERSION,
    "8.6.0": opcodes.REDIS_8_6_VERSION,
    "7.4.0": opcodes.REDIS_7_4_VERSION,
    "7.2.0": opcodes.RDB_VERSION,
    "7.0.0": 10,
    "6.2.0": 9,
}
_ANY_VERSION: Final = range(1, 1 << 16)


class Origin(NamedTuple):
    """The real RDB version of some data, and its writer, such as `Redis 8.6`."""

    rdb_version: int
    writer: str


@lru_cache(maxsize=len(RELEASES))
def written_version(of: Version) -> int:
    """The RDB version of the files and payloads of a real server."""
    return next(number for since, number in _WRITTEN_SINCE.items() if has(of, since))


def readable_versions(config: Config) -> Container[int]:
    """The RDB versions that a real server with this configuration accepts."""
    own = written_version(config.version)
    if not config.has("rdb-version-check"):
        return range(own + 1)
    if config.text("rdb-version-check") == "relaxed":
        return _ANY_VERSION
    return {*range(1, opcodes.RDB_VERSION + 1), own}


def read_origin(head: bytes, header_version: int) -> Origin:
    """The origin of the RDB data that begins with `head`, and has `header_version` after its magic."""
    fields = read_header_fields(head)
    product = "Valkey" if b"valkey-ver" in fields else "Redis"
    release = fields.get(f"{product.lower()}-ver".encode(), b"").decode("ascii", "replace")
    for version, emulated_release in RELEASES.items():
        if (product_of(version), emulated_release) != (product, release):
            continue
        # Only real servers put 11 into the header, so that number is exact.
        if OLD_FORMAT_FIELD in fields or header_version == opcodes.RDB_VERSION:
            return Origin(opcodes.RDB_VERSION, title_of(version))
        return Origin(written_version(version), title_of(version))
    is_named = release.replace(".", "").isdecimal()
    return Origin(header_version, f"{product} {release}" if is_named else "another server")
