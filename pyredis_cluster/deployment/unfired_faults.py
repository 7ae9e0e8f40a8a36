"""Finds the faults that a test has injected, but that have never fired, for the summary of a run."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.printable import printable

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.deployment.node import LocalNode, Member


_LINES_SHOWN: Final = 10


def limit_lines(sentences: Sequence[str]) -> list[str]:
    """Return the first sentences of `UnfiredFaults`, and a line that counts the rest."""
    rest = len(sentences) - _LINES_SHOWN
    return [*sentences[:_LINES_SHOWN], *([f"{rest} more fault(s) never fired"] if rest > 0 else [])]


class UnfiredFaults:
    """Follows the faults of one deployment, and calls `report` with a sentence for each without a hit.

    `find_test` returns the name of the running test, which may be empty, or None to ignore its faults.
    """

    def __init__(self, report: Callable[[str], object], find_test: Callable[[], str | None] = str) -> None:
        self._report = report
        self._find_test = find_test
        self._sentences: dict[tuple[str, object], str] = {}
        """What to report for each active fault, by its node and number."""

    def note_event(self, event: Event) -> None:
        """Call this with each event of the deployment."""
        fields = event.fields
        if event.kind == "fault_ended":
            self._note_end(event.node, fields["number"], fields["hits"])
        elif event.kind == "fault_began" and fields["origin"] == "test":
            test = self._find_test()
            if test is not None:
                place = f"{event.node} in {test}" if test else event.node
                sentence = f"fault {fields['number']} never fired on {place}: {fields['fault']}"
                self._sentences[event.node, fields["number"]] = printable(sentence).replace("\n", " ")

    async def finish(self, nodes: Iterable[Member]) -> None:
        """Also judge the faults that are still active, because the tests are over."""
        for node in nodes if self._sentences else ():
            for number, hits in (await node.query(_read_hits) or {}).items():
                self._note_end(f"{node.host}:{node.port}", number, hits)

    def _note_end(self, node: str, number: object, hits: object) -> None:
        sentence = self._sentences.pop((node, number), None)
        if sentence is not None and not hits:
            self._report(sentence)


def _read_hits(node: LocalNode) -> dict[int, int]:
    faults = node.server.state.faults
    return {number: faults.count_hits(number) for number in faults.active} if faults is not None else {}
