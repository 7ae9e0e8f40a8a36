"""The checksum of RDB files and DUMP payloads: CRC64 "Jones".

The polynomial is 0xad93d23594c935a9, with the bits of each byte reversed, initial value 0 and no final
inversion. The checksum of `123456789` is 0xe9c6d914c4b8d9ca.
Source: crc64.c of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache

from pyredis_cluster.persistence.rdb.opcodes import CHECKSUM_POLYNOMIAL
from pyredis_cluster.warm_up import warming_up


def crc64(data: bytes | bytearray | memoryview, crc: int = 0) -> int:
    """The checksum of `data`. To continue a checksum, pass the previous result as `crc`.

    It takes 2 ns per byte and 0.3 µs per call, so call it with large pieces.
    """
    return _function()(data, crc)


@cache
@warming_up()
def _function() -> Callable[..., int]:
    """Make the checksum function at its first use, because that takes milliseconds."""
    import crcmod

    return crcmod.mkCrcFun(CHECKSUM_POLYNOMIAL, initCrc=0, rev=True, xorOut=0)
