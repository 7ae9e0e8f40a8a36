"""Lists the interleavings of calls, those with the fewest interruptions first."""

from __future__ import annotations

from collections.abc import Iterator, Sequence


class OrderGenerator:
    """Generates the orders in which concurrent calls can send their requests, simplest first.

    Iterating over it yields *plans*. A plan such as `[0, 0, 1]` says which calls get the first turns to send.
    After running a plan, pass the turns of that run to `add`, which derives more plans.

    An *interruption* is a switch away from a call that could have continued. A plan has at most `bound` of
    them.
    """

    def __init__(self, bound: int) -> None:
        # At first there is only the empty plan.
        self._plans_by_interruptions: list[list[list[int]]] = [[[]]]
        """The plans for each number of interruptions. A plan lists the calls that get the first turns."""
        self._plans_by_interruptions += [[] for _ in range(bound)]
        self.interruptions = 0
        """The number of interruptions in the latest plan."""

    def __iter__(self) -> Iterator[list[int]]:
        """Yield the plans with the fewest interruptions first, including those added meanwhile."""
        for count, plans in enumerate(self._plans_by_interruptions):
            self.interruptions = count
            yield from plans

    def add(self, plan: list[int], turns: Sequence[tuple[int, Sequence[int]]]) -> None:
        """Derive new plans from a finished run of `plan`.

        Each new plan repeats that run up to one of the turns after the end of `plan`, and gives that turn to
        another call. Each item of `turns` has the number of the call that ran, and those of all calls that
        were ready at that time.
        """
        calls_in_order = [chosen_call for chosen_call, _ in turns]
        for index in range(len(plan), len(turns)):
            chosen_call, ready = turns[index]
            interruptions = self.interruptions
            if index > 0 and calls_in_order[index - 1] in ready:  # The previous call could have gone on.
                interruptions += 1
            if interruptions >= len(self._plans_by_interruptions):
                continue
            for other_call in ready:
                if other_call != chosen_call:
                    self._plans_by_interruptions[interruptions].append([*calls_in_order[:index], other_call])
