"""A protocol that early releases offered in `testing.pool`. `Pool` now lends only a `ServerGroup`."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any, Protocol


class Lendable(Protocol):
    """Servers that can be started, reset and stopped, as every `ServerGroup` can."""

    def start(self) -> Coroutine[Any, Any, None]:
        """Start the servers."""

    def reset(self) -> Coroutine[Any, Any, None]:
        """Return to the state after `start`."""

    def stop(self) -> Coroutine[Any, Any, None]:
        """Stop the servers."""
