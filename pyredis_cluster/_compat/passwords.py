"""Two functions that were released in `testing.settings`. The package itself no longer uses them."""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from typing import Any


def password_in(config: Any, user: str = "default") -> str | None:
    """Return the password of `user`; None if none is needed, or if only its hash is known."""
    for name, *rules in reversed(config.users):
        if name == user.encode("utf-8", "surrogateescape"):
            passwords = [rule[1:] for rule in rules if rule.startswith(b">")]
            return passwords[-1].decode("utf-8", "surrogateescape") if passwords else None
    if user != "default":
        return None
    return config.text("requirepass") or None


def password_of(directives: Mapping[str, object]) -> str | None:
    """Return the default user's password under these directives. Raises ValueError."""
    build_config = import_module("pyredis_cluster.deployment.configuration.directives").build_config
    relevant = {name: value for name, value in directives.items() if name in ("requirepass", "user")}
    return password_in(build_config(relevant))
