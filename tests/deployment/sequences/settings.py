"""The settings that a sequence draws for its deployment."""

import os
from dataclasses import dataclass

from hypothesis import strategies as st

from tests.deployment.drivers import version_arguments

SEQUENCES = int(os.environ.get("PYREDIS_TEST_SEQUENCES", "2"))
CONFIG = {
    "maint-notifications": "yes",  # for `replace_node`
    "save": "3600 1",
    "cluster-migration-barrier": "99",  # Replicas do not change their shard by themselves.
}
"""The directives on which the model relies."""

_VERSIONS = ["7.2", "6.2", "7.0", "7.4", "8.6", "8.8", "valkey-8.0", "valkey-9.1"]
_PASSWORD = "p@ss/word"
_SENTINEL_PASSWORD = "watchword"
_USERS = [
    "default off",
    f"admin on >{_PASSWORD} ~* &* +@all",
    "reader on >read-only ~* +@read +@connection +acl",
]
_RENAMED = [f"{name} HIDDEN-{name}" for name in ("CONFIG", "SLAVEOF", "REPLICAOF")]
_DISABLED = [f"{name} ''" for name in ("FLUSHALL", "FLUSHDB", "DEBUG", "SHUTDOWN", "MIGRATE", "FAILOVER")]


@dataclass(frozen=True)
class Settings:
    login: str
    """`none`, `password`, or `users` for ACL users with the default one off."""
    tls: bool
    aof: bool
    announces_names: bool
    renames_commands: bool
    version: str
    is_async: bool

    @property
    def users(self):
        """The users that can log in to the servers. The first has all permissions."""
        return ["admin", "reader"] if self.login == "users" else ["default"]

    @property
    def logins(self):
        """A user and a password for the servers, and for the sentinels."""
        if self.login == "none":
            return []
        return [(self.users[0], _PASSWORD), ("default", _SENTINEL_PASSWORD)]

    def cluster_options(self):
        options = self._shared_options()
        if self.announces_names and self.version != "6.2":
            options["config"]["cluster-announce-hostname"] = "localhost"
            options["config"]["cluster-preferred-endpoint-type"] = "hostname"
        return options

    def group_options(self):
        config = {}
        if self.login != "none":
            config["requirepass"] = _SENTINEL_PASSWORD
        if self.announces_names:
            config |= {"resolve-hostnames": True, "announce-hostnames": True}
        if self.renames_commands:
            config["sentinel rename-command"] = _RENAMED
        return {**self._shared_options(), "sentinel_config": config}

    def _shared_options(self):
        config = {**CONFIG, "appendonly": self.aof}
        if self.login == "password":
            config["requirepass"] = _PASSWORD
        elif self.login == "users":
            config["user"] = _USERS
        if self.announces_names:
            config |= {"replica-announce-ip": "localhost", "bind": "127.0.0.1 -::1"}
        if self.renames_commands:
            config["rename-command"] = _RENAMED + _DISABLED
        return {"config": config, "tls": self.tls, **version_arguments(self.version), "modules": "none"}


SETTINGS = st.builds(
    Settings,
    login=st.sampled_from(["none", "password", "users"]),
    version=st.sampled_from(_VERSIONS),
    tls=st.sampled_from([False] * 9 + [True]),  # A sequence takes many times as long with TLS.
)
