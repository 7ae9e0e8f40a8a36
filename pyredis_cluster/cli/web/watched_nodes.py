"""The nodes that a page shows, and what it may do with them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.admin.address import Address
    from pyredis_cluster.admin.link import Credentials
    from pyredis_cluster.deployment.events.timeline import Timeline
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.deployment.time.clock import Clock


class RefusalError(Exception):
    """A request of the page cannot be carried out. The message is a sentence for the user."""


@dataclass(frozen=True, slots=True)
class WatchedNodes:
    """The nodes that the web page shows, and the ways in which it may control them.

    `members` returns those in this process. All others are polled: the `startup_addresses`, and the nodes
    that any node knows. `credentials` gives the login for an address.
    `timeline` has the events of the members and of the nodes at the startup addresses.

    Without `clock`, the nodes allow no faults or run in other processes. `add_node` starts another cluster
    node; it is None where the set of nodes is fixed. `keeps_data` forbids a reset. If `is_read_only`, nodes
    are sent nothing but the questions of `status`. `note` tells the user why actions are missing.
    """

    credentials: Callable[[str], Credentials]
    startup_addresses: Sequence[Address] = ()
    members: Callable[[], Sequence[LocalNode]] = tuple
    timeline: Timeline | None = None
    clock: Clock | None = None
    add_node: Callable[[], Awaitable[LocalNode]] | None = None
    keeps_data: bool = False
    is_read_only: bool = False
    note: str = ""
    poll_s: float = 0.5
    master_name: str = "mymaster"
