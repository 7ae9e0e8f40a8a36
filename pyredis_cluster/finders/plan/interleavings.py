"""Lists the interleavings of calls, those with the fewest interruptions first."""

from __future__ import annotations

from collections.abc import Iterator, Sequence


class OrderGenerator:
    """Generates the orders in which concurrent calls can send their requests, simplest first.

    Iterate over it to get the plans, and pass the turns of each finished run to `add`, which derives more
    plans. An *interruption* is a switch away from a call that could have continued. A plan has at most
    `bound` of them.
    """

    def __init__(self, bound: int) -> None:
        self._levels: list[list[list[int]]] = [[[]]]  # At first there is only the empty plan.
        """The plans for each number of interruptions. A plan lists the calls that get the first turns."""
        self._levels += [[] for _ in range(bound)]
        self.interruptions = 0
        """The number of interruptions in the latest plan."""

    def __iter__(self) -> Iterator[list[int]]:
        """Yield the plans with the fewest interruptions first, including those added meanwhile."""
        for count, plans in enumerate(self._levels):
            self.interruptions = count
            yield from plans

    def add(self, plan: list[int], turns: Sequence[tuple[int, Sequence[int]]]) -> None:
        """Derive new plans from a finished run, by letting another call go at one of the turns after `plan`.

        Each item of `turns` has the call that ran, and all calls that were ready at that time.
        """
        actors = [actor for actor, _ in turns]
        for index in range(len(plan), len(turns)):
            actor, ready = turns[index]
            interruptions = self.interruptions
            if index > 0 and actors[index - 1] in ready:  # The previous call could have gone on.
                interruptions += 1
            if interruptions >= len(self._levels):
                continue
            for other in ready:
                if other != actor:
                    self._levels[interruptions].append([*actors[:index], other])
