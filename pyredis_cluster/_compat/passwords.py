"""Functions that were released in `testing.settings`. The package itself no longer uses them."""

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
    relevant = {name: value for name, value in directives.items() if name in ("requirepass", "user")}
    return password_in(_configure(relevant).build())


def set_password_of_replicas(directives: dict[str, object]) -> None:
    """Add `masteruser` and `masterauth` to the directives of servers. Raises ValueError."""
    logins = import_module("pyredis_cluster.deployment.configuration.node_logins")
    directives.update(logins.add_replica_login(_configure(directives), has_replicas=False).directives)


def _configure(directives: Mapping[str, object]) -> Any:
    module = import_module("pyredis_cluster.deployment.configuration.node_configuration")
    return module.NodeConfiguration(directives=directives)
