"""The releases of Redis that changed the module, according to their documentation and release notes."""

from __future__ import annotations

from typing import Final

REDIS_8: Final = "8.0.0"
"""Queries by label check key permissions. Bugs of 1.12.2 end here, unless they are known to have lasted."""
NAN: Final = "8.6.0"
SEVERAL_AGGREGATORS: Final = "8.8.0"
ZERO_COUNTS: Final = "8.8.0"
"""A reducer that has nothing to count gives 0, not NaN."""
UNIFORM_BUCKETS: Final = "8.10.0"
"""Buckets have the same values in both directions, and EMPTY reaches the limits of the range."""
EXCLUDEEMPTY: Final = "8.10.0"
