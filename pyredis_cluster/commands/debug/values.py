"""DEBUG subcommands that show how Redis would store a list or string, or change how it stores lists."""

from __future__ import annotations

from pyredis_cluster.commands.debug.internals import is_on
from pyredis_cluster.config.kinds import memory_or_none
from pyredis_cluster.execution.call import Call
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.keyspace.types.plain_nodes import DEFAULT_PLAIN_BYTES, PlainNode
from pyredis_cluster.keyspace.types.sizes import (
    DICT_ENTRY_BYTES,
    OBJECT_BYTES,
    STRING_HEADERS,
    allocated_bytes,
    string_bytes,
)
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.protocol.errors import NO_SUCH_KEY, CommandError
from pyredis_cluster.protocol.reply import OK, Reply, Status

_MAX_PLAIN_BYTES = (1 << 32) - (1 << 20)
_TRIMMED_FROM_BYTES = 32 << 10
"""The string length from which Redis frees a new string's unused capacity, if that is over 10% of it."""
_BAD_THRESHOLD = "ERR argument must be a memory value bigger than 1 and smaller than 4gb"
_NO_QUICKLIST = "ERR Not a quicklist encoded object."
_NO_SDS = "ERR Not an sds encoded string."


def quicklist(call: Call, argv: list[bytes]) -> Reply:
    """QUICKLIST key [0|1]: a status. Logs the nodes of a list, with 1 also their elements.

    Raises errors if the key does not exist, and if the encoding of its value is not `quicklist`.
    """
    value = call.db.get_decoded(argv[2])
    if value is None:
        raise CommandError(NO_SUCH_KEY)
    if not isinstance(value, List) or value.quicklist is None:
        raise CommandError(_NO_QUICKLIST)
    nodes = value.quicklist.nodes
    log = call.server.host.log
    log.warning(f"{{count : {len(value)}}} {{len : {len(nodes)}}} {{fill : {value.quicklist.fill}}}")
    first = 0
    for number, node in enumerate(nodes):
        count, size = node
        kind = "PLAIN" if isinstance(node, PlainNode) else "PACKED"
        log.warning(f"{{quicklist node({number})}} {{container : {kind}, size: {size}, count: {count}}}")
        if len(argv) > 3 and is_on(argv[3]):
            for element in value.range(first, first + count):
                log.warning(repr(element))
        first += count
    return Status(b"Quicklist structure printed on stdout")


def packed_threshold(call: Call, argv: list[bytes]) -> Reply:
    """QUICKLIST-PACKED-THRESHOLD size: `OK`. List elements of at least that size get a node of their own.

    Elements that are already in a list stay where they are. 0 restores the default of 1 GiB. Raises an error
    if the size is invalid or above 4095 MiB.
    """
    size = memory_or_none(argv[2])
    if size is None or size > _MAX_PLAIN_BYTES:
        raise CommandError(_BAD_THRESHOLD)
    limits = call.keyspace.limits
    limits.list_plain_bytes = size or DEFAULT_PLAIN_BYTES
    limits.set_list_fill(call.server.config.integer("list-max-listpack-size"))
    for database in call.keyspace.databases:
        for key in [key for key, value in database.values.items() if value.type_name == List.type_name]:
            if isinstance(value := database.get_decoded(key), List):
                value.change_plain_bytes(limits.list_plain_bytes)
    return OK


def string_lengths(call: Call, argv: list[bytes]) -> Reply:
    """SDSLEN key: a status with the length, spare bytes and allocated bytes of a key and its string value.

    The numbers are those of Redis, with one exception: for a value that was changed in place, as by APPEND,
    the spare and allocated bytes are those of this server. Raises errors if the key does not exist, and if
    its value is not a string or has the encoding `int`.
    """
    key = argv[2]
    value = call.db.get_decoded(key)
    if value is None:
        raise CommandError(NO_SUCH_KEY)
    if not isinstance(value, String) or value.encoding() == b"int":
        raise CommandError(_NO_SDS)
    data = value.data
    if isinstance(data, bytearray):
        spare, allocated = data.__alloc__() - len(data) - 1, data.__alloc__()
    elif value.encoding() == b"embstr":
        spare = 0
        allocated = allocated_bytes(OBJECT_BYTES + STRING_HEADERS[8] + len(data) + 1) - OBJECT_BYTES
    else:
        spare, allocated = _spare(data), string_bytes(data)
        if len(data) >= _TRIMMED_FROM_BYTES and spare > len(data) // 10:
            spare = 0
    return Status(
        f"key_sds_len:{len(key)}, key_sds_avail:{_spare(key)}, key_zmalloc: {string_bytes(key)}, "
        f"val_sds_len:{len(data)}, val_sds_avail:{spare}, val_zmalloc: {allocated}".encode()
    )


def _spare(data: bytes) -> int:
    """How many bytes could be appended to a new string before Redis has to allocate a larger one."""
    for bits in (8, 16, 32):
        most = (1 << bits) - 1
        if len(data) <= most:
            return (
                min(string_bytes(data) - STRING_HEADERS[bits] - 1, most) - len(data) if len(data) > 31 else 0
            )
    return 0


def struct_sizes(call: Call, argv: list[bytes]) -> Reply:
    """STRUCTSIZE: the sizes of Redis's structures, from which this server estimates the memory of keys."""
    headers = " ".join(f"sdshdr{bits}:{size}" for bits, size in STRING_HEADERS.items())
    return f"bits:64 robj:{OBJECT_BYTES} dictentry:{DICT_ENTRY_BYTES} {headers} ".encode()
