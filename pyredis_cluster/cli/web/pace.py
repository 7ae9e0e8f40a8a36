"""Lets the nodes' clock stand still, or run slower or faster than real time."""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pyredis_cluster.deployment.time.clock import Clock

SPEEDS: Final = (0, 0.1, 0.25, 1, 4)
_TICK_S: Final = 0.04
_LONGEST_TICK_S: Final = 0.25
"""The most real time that one step accounts for.

If the nodes cannot keep up, their clock therefore runs slower than asked, and clients are still served.
"""


class ClockSpeed:
    """Controls how fast the nodes' clock runs.

    At any `speed` other than 1, the clock is frozen, and a task advances it in small steps.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._task: asyncio.Task[None] | None = None
        self.speed: float = 1

    def set(self, speed: float) -> None:
        """Set how many seconds pass on the nodes' clock in one real second."""
        self.speed = speed
        if speed != 1 and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        """Advance the frozen clock at each tick, and unfreeze it when the speed is 1 again."""
        last_s = time.monotonic()
        while True:
            now_s = time.monotonic()
            # The clock raises RuntimeError while FAULT CLOCK ADVANCE moves it. The next tick tries again.
            with contextlib.suppress(RuntimeError):
                if self.speed == 1:
                    self._clock.unfreeze()
                    return
                self._clock.freeze()
                if self.speed:
                    await self._clock.advance(min(now_s - last_s, _LONGEST_TICK_S) * self.speed)
            last_s = now_s
            await asyncio.sleep(_TICK_S)
