"""Lists the interleavings of calls, those with the fewest interruptions first."""

from __future__ import annotations

from collections.abc import Iterator, Sequence


class Exploration:
    """An iterator of plans. Pass the turns of each to `add`, which derives further plans from it.

    An *interruption* takes the turn from a call that could go on. A plan has at most `bound` of them.
    """

    def __init__(self, bound: int) -> None:
        self._levels: list[list[list[int]]] = [[[]], *([] for _ in range(bound))]
        self.interruptions = 0
        """The number of interruptions in the latest plan."""

    def __iter__(self) -> Iterator[list[int]]:
        for count, plans in enumerate(self._levels):
            self.interruptions = count
            yield from plans

    def add(self, plan: list[int], turns: Sequence[tuple[int, Sequence[int]]]) -> None:
        """Add each plan that differs at one later turn. A turn is a call, and the calls that were ready."""
        actors = [actor for actor, _ in turns]
        for at, (actor, ready) in enumerate(turns[len(plan) :], len(plan)):
            count = self.interruptions + (at > 0 and actors[at - 1] in ready)
            if count < len(self._levels):
                self._levels[count] += [[*actors[:at], each] for each in ready if each != actor]
