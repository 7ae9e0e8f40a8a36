"""A node's share of the partitions of its deployment, which outlasts restarts of its server."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.execution.faults.wire import WireTrouble
    from pyredis_cluster.server.server import Server


class Cuts:
    """The network faults that separate a node from its peers. Each lasts until it is healed."""

    def __init__(self) -> None:
        self.troubles: list[WireTrouble] = []
        self.on_healed: Callable[[WireTrouble], object] = lambda trouble: None
        """Called when one of the faults is healed on the server, as by FAULT HEAL."""
        self._server: Server | None = None
        self._fault_numbers: dict[WireTrouble, int] = {}
        """The faults that are active on `_server`."""

    def apply(self, server: Server) -> None:
        """Begin and end faults on the node's server, so that it has those in `troubles`."""
        faults = server.state.faults
        if faults is None:
            return
        if server is not self._server:
            self._server = server
            self._fault_numbers.clear()
        for trouble, number in list(self._fault_numbers.items()):
            if trouble not in self.troubles:
                faults.heal(number)
        for trouble in self.troubles:
            if trouble not in self._fault_numbers:
                number = self._fault_numbers[trouble] = faults.begin(faults.wire_fault(trouble), "partition")
                faults.on_end[number] = partial(self.discard, trouble)

    def discard(self, trouble: WireTrouble) -> None:
        """Forget a fault that was healed, so that a restart does not bring it back."""
        self._fault_numbers.pop(trouble, None)
        self.troubles = [other for other in self.troubles if other != trouble]
        self.on_healed(trouble)
