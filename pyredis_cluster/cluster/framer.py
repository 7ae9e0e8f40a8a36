"""Splits the byte stream of a bus link into messages, with limits on their length."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.messages import BusProtocolError, Message, decode, decode_light
from pyredis_cluster.cluster.wire import HEADER_BYTES, MessageType

_PREFIX_BYTES: Final = 80  # the first part of the header, up to and including the sender's id
_MAX_UNKNOWN_SENDER_BYTES: Final = 1 << 20
_MAX_UNKNOWN_TYPE_BYTES: Final = 1 << 20
_MAX_GOSSIP_BYTES: Final = 1 << 24
_MAX_PAYLOAD_BYTES: Final = 1 << 30

_EXACT_BYTES: Final = {
    MessageType.FAIL: HEADER_BYTES + wire.NODE_ID_BYTES,
    MessageType.UPDATE: HEADER_BYTES + wire.UPDATE.size,
    MessageType.FAILOVER_AUTH_REQUEST: HEADER_BYTES,
    MessageType.FAILOVER_AUTH_ACK: HEADER_BYTES,
    MessageType.MFSTART: HEADER_BYTES,
}


class Framer:
    """Splits the byte stream of one link into messages.

    It buffers at most one message. The length limit depends on the message type. It is 1 MiB if `is_known`
    returns False for the sender's id, so that unknown peers cannot use up the memory.

    With `reads_light`, messages with Valkey's short ("light") header are accepted. They have no sender
    id, so the sender of the previous message is assumed.
    """

    def __init__(
        self, is_known: Callable[[str], bool] = lambda node_id: True, *, reads_light: bool = False
    ) -> None:
        self._buffer = bytearray()
        self._is_known = is_known
        self._size = 0  # length of the message being received, 0 while unknown
        self._reads_light = reads_light
        self._is_light = False
        self._sender = ""
        self.message_bytes = 0
        """The length of the message that `feed` has yielded last."""

    @property
    def buffered_bytes(self) -> int:
        """Bytes of the incomplete message that is being received."""
        return len(self._buffer)

    def feed(self, data: bytes) -> Iterator[Message]:
        """Add received bytes and yield each message that they complete, in order.

        Exhaust the iterator before calling `feed` again. Raises BusProtocolError at the first bytes that form
        no message, after yielding the messages before them; close the link then.
        """
        buffer = self._buffer
        buffer += data
        while buffer:
            if not self._size and not self._find_size():
                return
            size = self._size
            if len(buffer) < size:
                return
            packet = bytes(buffer if len(buffer) == size else memoryview(buffer)[:size])
            del buffer[:size]
            self._size, self.message_bytes = 0, size
            yield decode_light(packet) if self._is_light else decode(packet)

    def _find_size(self) -> bool:
        """Read and check the size of the message at the start of the buffer.

        Returns False if too few bytes have arrived. Raises BusProtocolError.
        """
        buffer = self._buffer
        if not wire.SIGNATURE.startswith(buffer[:4]):
            raise BusProtocolError("bad message length or signature")
        if len(buffer) < (wire.LIGHT_HEADER.size if self._reads_light else 8):
            return False
        size = int.from_bytes(buffer[4:8], "big")
        type_ = int.from_bytes(buffer[12:14], "big")
        self._is_light = self._reads_light and type_ in wire.LIGHT_TYPES
        if size < (wire.LIGHT_HEADER.size if self._is_light else HEADER_BYTES):
            raise BusProtocolError("bad message length or signature")
        if self._is_light:
            type_ &= ~wire.LIGHT
        elif len(buffer) < _PREFIX_BYTES:
            return False
        else:
            self._sender = buffer[40:80].decode("latin-1")
        exact = _EXACT_BYTES.get(type_)  # type: ignore[call-overload]
        if exact is not None and size != exact:
            raise BusProtocolError(f"message of type {type_} with {size} bytes where {exact} are due")
        if size > self._limit(type_):
            raise BusProtocolError(f"message of type {type_} with {size} bytes is too long")
        self._size = size
        return True

    def _limit(self, type_: int) -> int:
        if not self._is_known(self._sender):
            return _MAX_UNKNOWN_SENDER_BYTES
        if type_ in wire.GOSSIPING:
            return _MAX_GOSSIP_BYTES
        if type_ in wire.PUBLISHING or type_ == MessageType.MODULE:
            return _MAX_PAYLOAD_BYTES
        return _MAX_UNKNOWN_TYPE_BYTES
