"""Directives for logins with the expiring tokens of cloud providers. Redis has none of them."""

from __future__ import annotations

from pyredis_cluster.config.directive import Declarations, special
from pyredis_cluster.config.kinds import Double
from pyredis_cluster.config.specials import TokenUsers

_SECONDS = Double(lambda seconds: 0 <= seconds <= 1e9, "seconds from 0 to 1e9")

TOKENS: Declarations = [
    special(
        "token-user",
        TokenUsers(),
        (),
        "Users who log in with a token of AWS IAM or Microsoft Entra instead of a password. Lines add up."
        " Clients must then log in, unless the user `default` is configured.",
        immutable=True,
        hidden=True,
    ),
    special(
        "token-lifetime",
        _SECONDS,
        0.0,
        "Seconds after which a token expires at the latest; with 0, the token says when.",
        hidden=True,
    ),
    special(
        "token-connection-lifetime",
        _SECONDS,
        0.0,
        "Seconds after a login with a token at which its connection is closed at the latest.",
        hidden=True,
    ),
]
