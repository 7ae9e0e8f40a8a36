"""The options that control how the files with the initial data are read."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LoadChoices:
    """The options `load_db`, `load_fresh_ttls` and `load_skip_errors`.

    Only the keys of database `db` are taken, and they go to database 0. With `fresh_ttls`, keys have the TTL
    that they had when their file was saved. With `skip_errors`, failing lines do not stop the start.
    """

    db: int | None = None
    fresh_ttls: bool = False
    skip_errors: bool = False
