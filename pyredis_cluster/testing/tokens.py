"""Tokens for the users that the option `token_user` names."""

from __future__ import annotations

import math
import time

from pyredis_cluster.execution.tokens.formats import ENTRA_LIFETIME_S, build_entra_token


def entra_token(user: str, *, lifetime_s: float = ENTRA_LIFETIME_S) -> str:
    """Return a token of Microsoft Entra for `user`, which only these servers accept.

    It is valid for `lifetime_s` whole seconds, from the start of the present second of `time.time`.
    Raises ValueError if that is not a positive number.
    """
    if not isinstance(user, str):
        raise TypeError(f"`user` must be a str, not {user!r}")
    if not 0 < lifetime_s < math.inf:
        raise ValueError(f"`lifetime_s` must be a finite number above 0, not {lifetime_s}")
    return build_entra_token(user, time.time(), lifetime_s)
