"""Options of XADD and XTRIM that remove old entries."""

from __future__ import annotations

from pyredis_cluster.commands.streams.ids import parse_id
from pyredis_cluster.config.events import NOTIFY_STREAM
from pyredis_cluster.execution.call import Call
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.keyspace.types.stream_id import StreamId, id_text
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer

_BOTH_STRATEGIES = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
_NEGATIVE_LENGTH = "ERR The MAXLEN argument must be >= 0."
_NEGATIVE_LIMIT = "ERR The LIMIT argument must be >= 0."
_LIMIT_WITHOUT_STRATEGY = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
_LIMIT_WHEN_EXACT = "ERR syntax error, LIMIT cannot be used without the special ~ option"
_NO_STRATEGY = "ERR syntax error, XTRIM must be called with a trimming strategy"

_NODES_AT_ONCE = 100
_DEFAULT_LIMIT = 10_000
_MOST_AT_ONCE = 1_000_000


class TrimOptions:
    """The options `<MAXLEN | MINID> [= | ~] threshold [LIMIT count]`, which `take` reads one by one."""

    __slots__ = ("_limit", "is_approximate", "length", "min_id", "threshold_at")

    def __init__(self) -> None:
        self.length: int | None = None
        self.min_id: StreamId | None = None
        self.threshold_at = 0
        """The index of the threshold in the request; 0 if there is none."""
        self.is_approximate = False
        self._limit: int | None = None

    def take(self, argv: list[bytes], at: int) -> int:
        """Read the option at index `at`. Returns the index after it, or `at` if it is not a trimming option.

        Raises errors for options that contradict each other and for values out of range.
        """
        following = len(argv) - 1 - at
        name = argv[at].lower()
        if not following or name not in (b"maxlen", b"minid", b"limit"):
            return at
        if name == b"limit":
            self._limit = integer(argv[at + 1])
            if self._limit < 0:
                raise CommandError(_NEGATIVE_LIMIT)
            return at + 2
        if self.threshold_at:
            raise CommandError(_BOTH_STRATEGIES)
        at += 1
        if following >= 2 and argv[at] in (b"~", b"="):
            self.is_approximate = argv[at] == b"~"
            at += 1
        if name == b"maxlen":
            self.length = integer(argv[at])
            if self.length < 0:
                raise CommandError(_NEGATIVE_LENGTH)
        else:
            self.min_id = parse_id(argv[at])
        self.threshold_at = at
        return at + 1

    def check(self, call: Call, *, must_trim: bool = False) -> None:
        """Check that the options fit together. Call this after `take` has read all of them.

        Raises an error for LIMIT without `~` or a threshold, and for a missing threshold if `must_trim` is
        set.
        """
        if self._limit and not self.threshold_at:
            raise CommandError(_LIMIT_WITHOUT_STRATEGY)
        if must_trim and not self.threshold_at:
            raise CommandError(_NO_STRATEGY)
        if call.session.obeys:
            # The request comes from the primary. Its threshold says exactly which entries were removed there.
            # Ignore LIMIT, so that all of them are removed here, too.
            self._limit = 0
        elif self._limit is not None:
            if not self.is_approximate:
                raise CommandError(_LIMIT_WHEN_EXACT)
        elif self.is_approximate:
            limit = _NODES_AT_ONCE * call.keyspace.limits.stream_node_max_entries
            self._limit = min(limit, _MOST_AT_ONCE) or _DEFAULT_LIMIT

    def trim(self, call: Call, key: bytes, stream: Stream) -> int:
        """Remove old entries and publish the event `xtrim`. Returns how many were removed.

        The removed entries are not counted as changes of the key; the caller can do that.
        """
        removed = self._remove(stream, self._limit or 0)
        if removed:
            call.db.notify(key, NOTIFY_STREAM, b"xtrim")
        else:
            call.db.resized(key)  # A node that had only deleted entries may be gone.
        return removed

    def _remove(self, stream: Stream, limit: int) -> int:
        if self.min_id is not None:
            return stream.trim_before(self.min_id, limit, whole_nodes=self.is_approximate)
        assert self.length is not None
        return stream.trim_to_length(self.length, limit, whole_nodes=self.is_approximate)

    def make_exact(self, argv: list[bytes], stream: Stream) -> None:
        """Change the XADD or XTRIM in `argv`, so that replicas remove exactly the entries removed here.

        `~` becomes `=`, and the threshold becomes the present length or lowest id of `stream`.
        """
        argv[self.threshold_at - 1] = b"="
        if self.min_id is not None:
            argv[self.threshold_at] = id_text(stream.oldest_recorded_id())
        else:
            argv[self.threshold_at] = b"%d" % stream.length
