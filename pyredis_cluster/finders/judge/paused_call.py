"""The facts about a call that was paused while another call ran."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.outcome import Outcome
from pyredis_cluster.finders.plan.pauses import differing_reads, replies_to
from pyredis_cluster.finders.record.runs import Call, PairEvidence, Run, SentRequest, keys_of, keys_written_by
from pyredis_cluster.finders.values import Value


class PausedCall:
    """The facts about one `run` in which a call was paused between two requests, while another call ran.

    They include what the same call does when the two run one after the other.
    """

    def __init__(self, overlap: PairEvidence, run: Run, caches: Caches) -> None:
        self.overlap = overlap
        self.run = run
        self.caches = caches
        self.outcome = Outcome(overlap, run, caches)
        self.call = run.calls[overlap.paused]
        self.other = run.calls[overlap.other]
        """The call that ran during the pause."""
        other_call_start = min((sent.number for sent in self.other.requests), default=0)
        self.before_pause = [sent for sent in self.call.requests if sent.number < other_call_start]
        self.after_pause = [sent for sent in self.call.requests if sent.number > other_call_start]

    @property
    def when_first(self) -> Sequence[Call]:
        """The records of this call from the runs without overlap in which it ran before the other call."""
        return [run.calls[self.overlap.paused] for run in self.overlap.serial[self.overlap.paused]]

    @property
    def when_second(self) -> Sequence[Call]:
        """The records of this call from the runs without overlap in which it ran after the other call."""
        return [run.calls[self.overlap.paused] for run in self.overlap.serial[self.overlap.other]]

    @property
    def other_when_first(self) -> Call:
        """The record of the other call from a run without overlap in which it ran first."""
        return self.overlap.serial[self.overlap.other][0].calls[self.overlap.other]

    @cached_property
    def stale_reads(self) -> list[SentRequest]:
        """The reads before the pause whose replies the other call has made outdated.

        A read counts if the other call wrote one of its keys during the pause, and if it gets a different
        reply when this call runs after the other.
        """
        first_after_pause = self.after_pause[0].number
        # The other call may wait for a lock, and then writes only after the pause.
        changed_keys = keys_written_by(
            sent for sent in self.other.requests if sent.number < first_after_pause
        )
        reads = differing_reads(self.before_pause, self.when_second[0].requests)
        # Some replies differ even without a write, such as those to TTL and SRANDMEMBER.
        return [read for read in reads if changed_keys.intersection(read.keys)]

    @property
    def stale_keys(self) -> set[bytes]:
        """The keys that this call read before the pause, with replies that the other call made outdated."""
        return keys_of(self.stale_reads)

    def fresh_replies(self, read: SentRequest) -> list[Value]:
        """Return the replies that this read gets in the runs in which the other call has finished first."""
        return replies_to(read, self.call.requests, [call.requests for call in self.when_second])

    def crashes_only_when_overlapped(self, call: Call) -> bool:
        """Return whether `call` has crashed, although neither call does when they run one after the other."""
        serial_runs = [run for repetitions in self.overlap.serial for run in repetitions]
        serial_calls = [serial_call for run in serial_runs for serial_call in run.calls]
        return call.has_crashed and not any(serial_call.has_crashed for serial_call in serial_calls)
