"""Reply values, and their encoding in RESP2 and RESP3.

Command handlers return plain Python values, so that scripts, EXEC and tests get values, not encoded bytes:

    value                      RESP2                      RESP3
    bytes, str                 bulk string                bulk string
    int, bool                  integer                    integer
    float, FullDouble,         bulk string                double
    PlainDouble
    None                       null bulk string           null
    NULL_ARRAY                 null array                 null
    list, tuple                array                      array
    dict                       flat array                 map
    SetReply                   array                      set
    Push                       array                      push
    Status                     simple string              simple string
    Verbatim                   bulk string                verbatim string
    TRUE, FALSE                integer 1, 0               boolean
    BigNumber                  bulk string                big number
    Attributed                 the reply alone            attributes, then the reply
    CommandError               error                      error
    Replies                    each of them, in turn      each of them, in turn
    NO_REPLY                   nothing                    nothing
    Raw                        its bytes as they are      its bytes as they are

A reply is encoded before any other command runs, so a handler may return a list or dictionary that is part of
the stored data, without copying it.

Source: https://github.com/redis/redis-specifications/blob/master/protocol/RESP3.md
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from itertools import chain
from operator import itemgetter
from typing import Any, Final, TypeAlias

from pyredis_cluster.protocol.doubles import format_double, format_plain_double
from pyredis_cluster.protocol.errors import CommandError


class Status:
    """A simple string. Compare it with `==`. For constants of this module, such as OK, `is` works, too."""

    __slots__ = ("text", "wire")

    def __init__(self, text: bytes) -> None:
        self.text = text
        self.wire = b"+%b\r\n" % text

    def __repr__(self) -> str:
        return f"Status({self.text!r})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Status) and other.text == self.text

    def __hash__(self) -> int:
        return hash(self.text)


class SetReply(list[Any]):
    """A list that is sent as a set in RESP3, with its elements in the same order."""

    __slots__ = ()


class Push(list[Any]):
    """An out-of-band message (pub/sub, invalidation); RESP2 sends it as an array."""

    __slots__ = ()


class Replies(list[Any]):
    """Several replies to one request, as for SUBSCRIBE with several channels."""

    __slots__ = ()


class Raw:
    """A reply that is already encoded."""

    __slots__ = ("wire",)

    def __init__(self, wire: bytes) -> None:
        self.wire = wire


class Verbatim:
    """A verbatim string: text with the name of its format, `txt` or `mkd` (Markdown)."""

    __slots__ = ("format", "text")

    def __init__(self, text: bytes | str, format: bytes = b"txt") -> None:
        self.text = text.encode() if isinstance(text, str) else text
        self.format = format


class BigNumber:
    """An integer of any size, given as decimal digits."""

    __slots__ = ("digits",)

    def __init__(self, digits: bytes) -> None:
        self.digits = digits


class Attributed:
    """A reply with attributes. RESP2 has no attributes, so only the reply is sent."""

    __slots__ = ("attributes", "reply")

    def __init__(self, attributes: dict[Any, Any], reply: Reply) -> None:
        self.attributes = attributes
        self.reply = reply


class FullDouble(float):
    """A double that is sent with up to 17 digits, not with the shortest form."""

    __slots__ = ()


class PlainDouble(float):
    """A double whose text never has an exponent, but up to 17 decimals."""

    __slots__ = ()


class _Singleton:
    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    def __repr__(self) -> str:
        return self._name


class _NullArray(_Singleton):
    __slots__ = ()


class _Boolean(_Singleton):
    __slots__ = ()


class _NoReply(_Singleton):
    __slots__ = ()


Reply: TypeAlias = (
    "bytes | bytearray | str | int | float | Sequence[Reply] | Mapping[Any, Reply] | Status | Verbatim"
    " | BigNumber | Attributed | Raw | CommandError | _Singleton | None"
)
"""A reply value from the table above."""

OK: Final = Status(b"OK")
PONG: Final = Status(b"PONG")
QUEUED: Final = Status(b"QUEUED")
NULL_ARRAY: Final = _NullArray("NULL_ARRAY")
TRUE: Final = _Boolean("TRUE")
FALSE: Final = _Boolean("FALSE")
NO_REPLY: Final = _NoReply("NO_REPLY")

PREPARED: Final = 1024
"""The length of the following tables."""

INTEGER_WIRE: Final = tuple(b":%d\r\n" % number for number in range(PREPARED))
"""The encoded form of the most frequent integers."""

BULK_HEADER: Final = tuple(b"$%d\r\n" % length for length in range(PREPARED))
"""The headers of short bulk strings, by length."""

_BULK_HEADER_LINE: Final = tuple(b"$%d" % length for length in range(PREPARED))

_FEW = 8
"""For arrays longer than this, try to encode all elements with one join instead of one by one."""

_MOST_NAME_LENGTH = 64

_Append = Callable[[bytes], None]


def encode(reply: Reply, resp: int = 2) -> bytes:
    """Encode a reply for protocol version `resp` (2 or 3).

    Raises TypeError if `reply` is not a valid reply, which is a bug of the command.
    """
    parts: list[bytes] = []
    encode_into(parts.append, reply, resp)
    return b"".join(parts)


def encode_into(append: _Append, reply: Reply, resp: int) -> None:
    """Encode a reply and pass the parts to `append`."""
    encoder = _ENCODERS.get(type(reply))
    if encoder is None:
        encoder = _encoder_of_subclass(reply)
    encoder(append, reply, resp)


def _encoder_of_subclass(reply: Reply) -> Callable[[_Append, Any, int], None]:
    for base in type(reply).__mro__:
        encoder = _ENCODERS.get(base)
        if encoder is not None:
            return encoder
    raise TypeError(f"not a reply value: {reply!r}")


def _bytes(append: _Append, reply: bytes, resp: int) -> None:
    append(b"$%d\r\n%b\r\n" % (len(reply), reply))


def _str(append: _Append, reply: str, resp: int) -> None:
    _bytes(append, reply.encode("utf-8", "surrogateescape"), resp)


def _int(append: _Append, reply: int, resp: int) -> None:
    append(INTEGER_WIRE[reply] if 0 <= reply < PREPARED else b":%d\r\n" % reply)


def _float(append: _Append, reply: float, resp: int) -> None:
    digits = format_double(reply)
    append(b",%b\r\n" % digits if resp >= 3 else b"$%d\r\n%b\r\n" % (len(digits), digits))


def _full_double(append: _Append, reply: FullDouble, resp: int) -> None:
    _double(append, b"%.17g" % reply, resp)


def _plain_double(append: _Append, reply: PlainDouble, resp: int) -> None:
    _double(append, format_plain_double(reply), resp)


def _double(append: _Append, digits: bytes, resp: int) -> None:
    if resp >= 3:
        append(b",%b\r\n" % digits)
    else:
        _bytes(append, digits, resp)


def _none(append: _Append, reply: None, resp: int) -> None:
    append(b"_\r\n" if resp >= 3 else b"$-1\r\n")


def _null_array(append: _Append, reply: _NullArray, resp: int) -> None:
    append(b"_\r\n" if resp >= 3 else b"*-1\r\n")


def _list(append: _Append, reply: list[Any], resp: int) -> None:
    append(b"*%d\r\n" % len(reply))
    _elements(append, reply, resp)


def _set(append: _Append, reply: list[Any], resp: int) -> None:
    append((b"~%d\r\n" if resp >= 3 else b"*%d\r\n") % len(reply))
    _elements(append, reply, resp)


def _push(append: _Append, reply: list[Any], resp: int) -> None:
    append((b">%d\r\n" if resp >= 3 else b"*%d\r\n") % len(reply))
    _elements(append, reply, resp)


def _dict(append: _Append, reply: dict[Any, Any], resp: int) -> None:
    if resp >= 3:
        append(b"%%%d\r\n" % len(reply))
    else:
        append(b"*%d\r\n" % (2 * len(reply)))
    if type(next(iter(reply), None)) is str:
        append(_named_fields(reply, resp))
    else:
        _elements(append, list(chain.from_iterable(reply.items())), resp)


def _named_fields(reply: dict[Any, Any], resp: int) -> bytes:
    """Encode the items of a map whose keys are mostly names from our code, which recur in each reply."""
    parts: list[bytes] = []
    append = parts.append
    for name, value in reply.items():
        if type(name) is str and len(name) <= _MOST_NAME_LENGTH:
            append(_name_wire(name))
        else:
            encode_into(append, name, resp)
        encoder = _ENCODERS.get(type(value)) or _encoder_of_subclass(value)
        encoder(append, value, resp)
    return b"".join(parts)


@lru_cache(maxsize=1024)
def _name_wire(name: str) -> bytes:
    return encode(name)


def _elements(append: _Append, reply: list[Any], resp: int) -> None:
    if len(reply) > _FEW:
        if resp == 2 and type(reply[-1]) is float:
            reply = [format_double(each) if type(each) is float else each for each in reply]
        if _small_bulks(append, reply):
            return
    headers = BULK_HEADER
    encoders = _ENCODERS
    for element in reply:
        # Three appends are faster than one `%` for short bulk strings, which most arrays consist of.
        if type(element) is bytes and len(element) < PREPARED:
            append(headers[len(element)])
            append(element)
            append(b"\r\n")
        else:
            encoder = encoders.get(type(element))
            if encoder is None:
                encoder = _encoder_of_subclass(element)
            encoder(append, element, resp)


def _small_bulks(append: _Append, reply: list[Any] | tuple[Any, ...]) -> bool:
    """Encode short byte strings, or strings of the same length, all at once.

    Returns False, without having encoded anything, if there are other elements.
    """
    try:
        lengths = list(map(len, reply))
        length = lengths[0]
        if length == lengths[-1] and lengths.count(length) == len(lengths):
            # The strings have the same length and so the same header. One join with it encodes them all.
            wire = (b"\r\n$%d\r\n" % length).join(reply)
            append(b"$%d\r\n" % length)
            append(wire)
            append(b"\r\n")
            return True
        lines: list[bytes] = [b""] * (2 * len(reply) + 1)
        lines[0:-1:2] = itemgetter(*lengths)(_BULK_HEADER_LINE)
        lines[1::2] = reply
        wire = b"\r\n".join(lines)
    except (TypeError, IndexError):
        return False
    append(wire)
    return True


def _status(append: _Append, reply: Status | Raw, resp: int) -> None:
    append(reply.wire)


def _verbatim(append: _Append, reply: Verbatim, resp: int) -> None:
    if resp >= 3:
        append(b"=%d\r\n%b:%b\r\n" % (len(reply.text) + 4, reply.format, reply.text))
    else:
        _bytes(append, reply.text, resp)


def _error(append: _Append, reply: CommandError, resp: int) -> None:
    append(b"-%b\r\n" % reply.message)


def _boolean(append: _Append, reply: _Boolean, resp: int) -> None:
    if resp >= 3:
        append(b"#t\r\n" if reply is TRUE else b"#f\r\n")
    else:
        append(b":1\r\n" if reply is TRUE else b":0\r\n")


def _big_number(append: _Append, reply: BigNumber, resp: int) -> None:
    if resp >= 3:
        append(b"(%b\r\n" % reply.digits)
    else:
        _bytes(append, reply.digits, resp)


def _attributed(append: _Append, reply: Attributed, resp: int) -> None:
    if resp >= 3:
        append(b"|%d\r\n" % len(reply.attributes))
        for key, value in reply.attributes.items():
            encode_into(append, key, resp)
            encode_into(append, value, resp)
    encode_into(append, reply.reply, resp)


def _replies(append: _Append, reply: list[Any], resp: int) -> None:
    for each in reply:
        encode_into(append, each, resp)


def _nothing(append: _Append, reply: _NoReply, resp: int) -> None:
    pass


_ENCODERS: dict[type, Callable[[_Append, Any, int], None]] = {
    bytes: _bytes,
    bytearray: _bytes,
    str: _str,
    int: _int,
    bool: _int,
    float: _float,
    FullDouble: _full_double,
    PlainDouble: _plain_double,
    type(None): _none,
    _NullArray: _null_array,
    _NoReply: _nothing,
    list: _list,
    tuple: _list,
    dict: _dict,
    SetReply: _set,
    Push: _push,
    Replies: _replies,
    Status: _status,
    Raw: _status,
    Verbatim: _verbatim,
    _Boolean: _boolean,
    BigNumber: _big_number,
    Attributed: _attributed,
    CommandError: _error,
}
