"""The options that control how the files with the initial data are read."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class LoadChoices:
    """The options `load_db`, `load_fresh_ttls` and `load_skip_errors`.

    If `db` is set, only the keys of that database are loaded, and they go to database 0. With `fresh_ttls`,
    keys get the TTL that they had when their file was saved. With `skip_errors`, lines that fail are reported
    but do not stop the start.
    """

    db: int | None = None
    fresh_ttls: bool = False
    skip_errors: bool = False
