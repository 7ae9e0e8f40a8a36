"""The one seed of a run, from which the tests with random faults make their choices."""

from __future__ import annotations

import os
import secrets
from typing import Final

SEED: Final = int(os.environ.setdefault("PYREDIS_TEST_SEED", str(secrets.randbelow(100_000))))
"""`tests/conftest.py` imports it before xdist starts its workers, which so inherit the variable."""
