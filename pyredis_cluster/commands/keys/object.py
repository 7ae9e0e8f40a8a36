"""OBJECT and its subcommands."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.keys.generic import generic
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import LOADING, READONLY, STALE, Category
from pyredis_cluster.execution.declarations.help import help_lines
from pyredis_cluster.execution.declarations.keyspec import RO, KeyRange
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply

_SHARED_INTEGERS = 10_000
_SHARED_REFCOUNT = 2**31 - 1
_SWITCHING = (
    "Please note that when switching between policies at runtime LRU and LFU data will take some time to "
    "adjust."
)
_IS_LFU = f"ERR An LFU maxmemory policy is selected, idle time not tracked. {_SWITCHING}"
_IS_NOT_LFU = f"ERR An LFU maxmemory policy is not selected, access frequency not tracked. {_SWITCHING}"
_KEY = KeyRange(2, flags=RO)
_TIPS = ("nondeterministic_output",)

_EMBEDDED_BYTES = 41
"""The maximum combined size of a key and its string value for the encoding `embstr`."""
_EXPIRY_BYTES = 8
_SHORT_KEY_BYTES = 31
_ROOM = {"valkey-8.1.0": (41, 41), "valkey-9.0.0": (41, 39), "valkey-9.1.0": (113, 111)}
"""The `embstr` size limit for key, value and expiry time together, by version: (short key, longer key)."""

generic.container("OBJECT", since="2.2.3", summary="A container for commands about the internals of values.")
generic.before(
    "7.0.0",
    "OBJECT",
    adds=READONLY,
    keys=_KEY,
    categories=Category.KEYSPACE | Category.READ | Category.SLOW,
    tips=_TIPS,
)


@generic.command(
    "OBJECT ENCODING",
    arity=3,
    flags=READONLY,
    keys=_KEY,
    since="2.2.3",
    tips=_TIPS,
    syntax="key",
    summary="Returns the internal encoding of a value.",
)
def object_encoding(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING key

    The name of the encoding, nil if the key does not exist.
    """
    value = _value(call, argv[2])
    return None if value is None else value.encoding()


@generic.before("7.2.0", "OBJECT ENCODING")
def object_encoding_of_7_0(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING key

    The name of the encoding, nil if the key does not exist. Every list is a quicklist.
    """
    value = _value(call, argv[2])
    if value is None:
        return None
    return b"quicklist" if isinstance(value, List) else value.encoding()


@generic.before("7.0.0", "OBJECT ENCODING")
def object_encoding_of_6_2(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING key

    The name of the encoding, nil if the key does not exist. Every list is a quicklist; compact hashes and
    sorted sets are ziplists.
    """
    name = object_encoding_of_7_0(call, argv)
    return b"ziplist" if name == b"listpack" else name


@generic.command(
    "OBJECT REFCOUNT",
    arity=3,
    flags=READONLY,
    keys=_KEY,
    since="2.2.3",
    tips=_TIPS,
    syntax="key",
    summary="Returns the reference count of a value.",
)
def object_refcount(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT REFCOUNT key

    1, or 2147483647 for a small integer that Redis shares; nil if the key does not exist.
    """
    value = _value(call, argv[2])
    return None if value is None else refcount(call, value)


def refcount(call: Call, value: Value) -> int:
    """The reference count that Redis would have for the object with `value`."""
    return _SHARED_REFCOUNT if _is_shared(call, value) else 1


def _is_shared(call: Call, value: Value) -> bool:
    """Whether Redis would share one object among all keys with this value.

    Redis shares none if the eviction policy needs an access time for each key.
    """
    if (
        not isinstance(value, String)
        or value.encoding() != b"int"
        or not 0 <= int(value.data) < _SHARED_INTEGERS
    ):
        return False
    config = call.server.config
    return not config.integer("maxmemory") or not config.text("maxmemory-policy").endswith(("lru", "lfu"))


@generic.command(
    "OBJECT IDLETIME",
    arity=3,
    flags=READONLY,
    keys=_KEY,
    since="2.2.3",
    tips=_TIPS,
    syntax="key",
    summary="Returns the seconds since the last access to a key.",
)
def object_idletime(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT IDLETIME key

    The seconds since the key was last used, nil if it does not exist. Raises an error under an LFU policy.
    """
    value = _value(call, argv[2])
    if value is None:
        return None
    if call.keyspace.is_lfu:
        raise CommandError(_IS_LFU)
    return call.keyspace.idle_s(value)


@generic.command(
    "OBJECT FREQ",
    arity=3,
    flags=READONLY,
    keys=_KEY,
    since="4.0.0",
    tips=_TIPS,
    syntax="key",
    summary="Returns the logarithmic access counter of a key.",
)
def object_freq(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT FREQ key

    How often the key is used, as a logarithmic counter from 0 to 255; nil if the key does not exist. Raises
    an error unless the policy is LFU.
    """
    value = _value(call, argv[2])
    if value is None:
        return None
    if not call.keyspace.is_lfu:
        raise CommandError(_IS_NOT_LFU)
    return call.keyspace.frequency.count(value.lru, call.now_ms // 1000)


def _value(call: Call, key: bytes) -> Value | None:
    """Look up `key`, counting a keyspace hit or miss, without an event or an update of the access time."""
    value = call.db.peek(key)
    if value is None:
        call.keyspace.misses += 1
    else:
        call.keyspace.hits += 1
    return value


_HELP = """
ENCODING <key>
    Return the kind of internal representation used in order to store the value
    associated with a <key>.
FREQ <key>
    Return the access frequency index of the <key>. The returned integer is
    proportional to the logarithm of the recent access frequency of the key.
IDLETIME <key>
    Return the idle time of the <key>, that is the approximated number of
    seconds elapsed since the last access to the key.
REFCOUNT <key>
    Return the number of references of the value associated with the specified
    <key>.
"""


@generic.command(
    "OBJECT HELP",
    arity=2,
    flags=LOADING | STALE,
    since="6.2.0",
    summary="Lists the subcommands.",
)
def object_help(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT HELP

    The help text, as an array of status lines.
    """
    return help_lines(argv[0], _HELP)


def _encoding(call: Call, argv: list[bytes], expiry_bytes: int) -> Reply:
    """OBJECT ENCODING, counting the key and any expiry time (`expiry_bytes`) towards the `embstr` limit."""
    name = object_encoding(call, argv)
    if name != b"embstr":
        return name
    db, key = call.db, argv[2]
    size = len(key) + len(db.values[key]) + (expiry_bytes if key in db.expires else 0)
    return name if size <= _EMBEDDED_BYTES else b"raw"


generic.since("8.2.0", "OBJECT ENCODING")(partial(_encoding, expiry_bytes=8))
generic.since("8.6.0", "OBJECT ENCODING")(partial(_encoding, expiry_bytes=0))


@generic.since("8.2.0,valkey-8.1.0", "OBJECT REFCOUNT")
def _refcount(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT REFCOUNT for versions that share no integer objects: 1, or nil if the key does not exist."""
    return None if object_refcount(call, argv) is None else 1


def _encoding_of_valkey(room: tuple[int, int], call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING: a string is `embstr` if its key, value and expiry time fit the size limit `room`."""
    key, name = argv[2], object_encoding(call, argv)
    value = call.db.get_decoded(key)
    if name in (None, b"int") or not isinstance(value, String) or isinstance(value.data, bytearray):
        return name
    size = len(key) + len(value) + _EXPIRY_BYTES * (key in call.db.expires)
    return b"embstr" if size <= room[len(key) > _SHORT_KEY_BYTES] else b"raw"


for _since, _room in _ROOM.items():
    generic.since(_since, "OBJECT ENCODING")(partial(_encoding_of_valkey, _room))
