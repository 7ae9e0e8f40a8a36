"""The members of handles whose use tells what a test does with its servers."""

from __future__ import annotations

from typing import Final

REACHING: Final = frozenset((
    "client", "sentinel_client", "run", "snapshot",
    "url", "port", "address", "addresses", "endpoint", "startup_nodes", "sentinel_addresses",
))  # fmt: skip
"""With these, a test can reach the data of its servers."""

INSPECTING: Final = frozenset(("is_up", "is_paused", "is_replica", "slots", "events", "story"))
"""With these, a test can check the servers themselves."""

DISTURBING: Final = frozenset((
    "kill", "stop", "restart", "pause", "replace", "faults", "clock", "partition", "fail_over",
    "remove_node", "replace_node", "move_slots", "half_migrate",
))  # fmt: skip
"""With these, a test causes something that an application has to survive."""
