"""What commands need from a server's snapshot file; `server.storage.snapshots` implements it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class Snapshots(Protocol):
    """Saves all data to `dbfilename` and loads it."""

    last_save_s: int
    """The unix time of the last successful save, or of the start of the server."""

    last_method: str
    """The `current_method` of the last background save."""

    @property
    def current_method(self) -> str:
        """How Valkey would run the present background save: `fork`, `forkless` or `none`."""

    def estimate_forkless_save_s(self) -> int:
        """How long the running forkless save will take at its present speed; -1 if that is unknown."""

    @property
    def is_saving(self) -> bool:
        """Whether an RDB snapshot is being written in the background, for the file or for replicas."""

    @property
    def is_busy(self) -> bool:
        """Whether a background job is running, so that no other can start."""

    def save(self) -> bool:
        """Save now. Returns whether that succeeded; the log has the error."""

    def save_on_request(self) -> None:
        """Start the background save of BGSAVE.

        Must only be called while no other background job is running. INFO and the log show the result.
        """

    def schedule_save(self) -> None:
        """Save in the background as soon as no other job is running."""

    def cancel_save(self) -> bool:
        """End the running background save, or else drop the scheduled one. Returns whether there was one."""

    def all_flushed(self) -> None:
        """Save after FLUSHALL, if there are save points, so that a restart does not load the old data."""

    def reload(
        self, *, save: bool, flush: bool, replaces: bool, add_library: Callable[[bytes], None]
    ) -> None:
        """Load the snapshot file (DEBUG RELOAD).

        Before that, write all data to the file if `save`, and remove all data from memory if `flush`.

        With `replaces`, the values of the file replace those of existing keys. With `flush`, the function
        libraries of the file replace all others. Without it, `add_library` is called with the source of each,
        and raises CommandError if it cannot add the library.

        Raises CommandError if the data cannot be saved or loaded.
        """
