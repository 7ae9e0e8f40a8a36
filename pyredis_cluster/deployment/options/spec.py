"""Declares each option of a deployment, once.

The constructors of the test servers, their markers, pytest's ini options, the command lines of `up` and
`run`, the project file and the generated reference all follow from these fields, and those in `up_spec.py`.
Each run of pytest creates these classes, so they generate only the methods that they need.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from functools import cached_property
from typing import TYPE_CHECKING, Final, Literal

from pyredis_cluster.deployment.options import parsers
from pyredis_cluster.deployment.options.declaration import (
    Heading,
    Scope,
    flag,
    list_options,
    option,
    parse_value,
)
from pyredis_cluster.deployment.options.parsers import integer
from pyredis_cluster.deployment.options.size import PRIMARIES, SENTINELS, Size, choose_size
from pyredis_cluster.version import DEFAULT_NAME, NAMES, VALKEY_NAMES

if TYPE_CHECKING:
    from pyredis_cluster.deployment.profiles.profile import Profile

DirectiveValue = str | int | bool | Sequence[str]
"""True and False stand for `yes` and `no`, and a list for several lines of the same directive."""
OldConnections = Literal["keep", "close"]
"""What becomes of the connections to the endpoint when it moves away from a running node."""
InitialDataFiles = str | os.PathLike[str] | Sequence[str | os.PathLike[str]]

FIRST_PORT: Final = 7000
MASTER_NAME: Final = "mymaster"
DOWN_AFTER_MS: Final = 5000
DOWN_AFTER_MS_IN_PYTHON: Final = 1000


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class DeploymentSpec:
    """The options that all interfaces have. Raises TypeError or ValueError, which names a wrong one."""

    redis_version: str | None = option(
        parsers.version("redis-version"),
        f"The version of Redis to emulate: {', '.join(NAMES)}, or a Docker image tag such as redis:7-alpine."
        f" The default is {DEFAULT_NAME}.",
        "VERSION",
        ini_name="redis_version",
        replaces=("valkey_version",),
    )
    valkey_version: str | None = option(
        parsers.version("valkey-version"),
        f"Emulate this version of Valkey instead: {', '.join(VALKEY_NAMES)}, or a Docker image tag.",
        "VERSION",
        Heading.EMULATION,
        ini_name="valkey_version",
        replaces=("redis_version",),
    )
    modules: str | Sequence[str] | None = option(
        parsers.module_names,
        "The modules to enable: `all`, `none`, or a list such as `json,search`. By default only Redis 8 has"
        " them.",
        "NAME,...",
        Heading.EMULATION,
        is_directive=True,
    )
    hosted: str | os.PathLike[str] | None = option(
        parsers.path,
        "Emulate a managed service, and reject the commands that it disables: elasticache,"
        " elasticache-serverless, azure-cache, azure-managed, azure-managed-oss or memorystore, optionally"
        " followed by @VERSION, or a .toml file that describes the service.",
        "NAME|FILE",
        Heading.EMULATION,
        replaces=("endpoint",),
    )
    endpoint: bool | str = option(
        parsers.endpoint,
        "Add one fixed address, as managed services do. It leads to the current primary, or in a cluster to"
        " any running node. After a failover, `keep` leaves existing connections on the old primary, and"
        " `close` drops them.",
        "[keep|close]",
        Heading.EMULATION,
        default=False,
        implied_value="keep",
    )
    token_user: str | Sequence[str] = option(
        parsers.token_users,
        "Let this user log in with tokens of AWS IAM or Microsoft Entra, from loopback only.",
        "NAME",
        Heading.EMULATION,
        default=(),
        is_repeatable=True,
        is_directive=True,
    )
    token_lifetime: float | None = option(
        parsers.seconds,
        "Let tokens expire after this many seconds at the latest.",
        "SECONDS",
        Heading.EMULATION,
        is_directive=True,
    )
    token_connection_lifetime: float | None = option(
        parsers.seconds,
        "Close a connection this many seconds after its last login with a token, at the latest.",
        "SECONDS",
        Heading.EMULATION,
        is_directive=True,
    )
    config_file: str | os.PathLike[str] | None = option(
        parsers.path,
        "A redis.conf for all servers, which other directives override. Per-node directives such as port and"
        " dir are ignored there.",
        "FILE",
        Heading.DATA,
        key="config",
        ini_name="redis_config_file",
        is_path=True,
    )
    load: InitialDataFiles | None = option(
        parsers.paths,
        "Start with the data in an RDB file, an AOF, a data folder or a file of commands. On the command"
        " line, `-` is standard input.",
        "PATH",
        Heading.DATA,
        Scope.DEVELOPER,
        ini_name="redis_load",
        is_repeatable=True,
        is_path=True,
    )
    load_db: int | None = option(
        integer(0),
        "Load only this database, as database 0.",
        "N",
        Heading.DATA,
        Scope.DEVELOPER,
        ini_name="redis_load_db",
    )
    load_fresh_ttls: bool = flag(
        "Give loaded keys the TTL that they had when the dump was saved.",
        Heading.DATA,
        Scope.DEVELOPER,
        ini_name="redis_load_fresh_ttls",
    )
    load_skip_errors: bool = flag(
        "If a command in a loaded file fails, report it and continue.",
        Heading.DATA,
        Scope.DEVELOPER,
        ini_name="redis_load_skip_errors",
    )
    tls: bool = flag(
        "Generate certificates, and use TLS for all connections. Needs `pip install trustme`.",
        Heading.NETWORK,
    )

    def __post_init__(self) -> None:
        for each in fields(self):
            value = parse_value(each.name, each.metadata["option"], getattr(self, each.name))
            object.__setattr__(self, each.name, each.default if value is None else value)
        if self.redis_version and self.valkey_version:
            raise ValueError("`redis_version` cannot be used with `valkey_version`")
        if self.hosted is not None and self.endpoint:
            raise ValueError("`endpoint` cannot be used with `hosted`: the service has its own endpoint")
        if not self.load and (self.load_db is not None or self.load_fresh_ttls or self.load_skip_errors):
            raise ValueError("`load_db`, `load_fresh_ttls` and `load_skip_errors` need `load`")

    @property
    def files_to_load(self) -> tuple[str, ...]:
        """The paths of `load`."""
        return parsers.paths(self.load or ())

    @cached_property
    def profile(self) -> Profile | None:
        """The description of the service that `hosted` names. Raises ValueError."""
        if self.hosted is None:
            return None
        from pyredis_cluster.config.image_tags import emulated_for
        from pyredis_cluster.deployment.profiles.loading import load_profile

        profile = load_profile(os.fspath(self.hosted))
        if self.valkey_version:  # As Valkey, a service may have other shapes.
            return profile.for_server(emulated_for("valkey-version", self.valkey_version).version)
        return profile

    @property
    def old_connections(self) -> OldConnections | None:
        """What the endpoint does with open connections after a failover; None if there is no endpoint."""
        if self.profile is not None:
            return self.profile.old_connections
        if not self.endpoint:
            return None
        return "close" if self.endpoint == "close" else "keep"

    def list_directives(self) -> dict[str, DirectiveValue]:
        """Return the directives for which options stand, apart from the version."""
        return {
            name.replace("_", "-"): value
            for name, declared in list_options(type(self)).items()
            if declared.is_directive and (value := getattr(self, name)) not in (None, "", ())
        }


@dataclass(frozen=True, kw_only=True, eq=False, repr=False, init=False)
class WithPort(DeploymentSpec):
    """The option that `Server` has in common with the command line."""

    port: int | None = option(
        parsers.port,
        "The port of the first node, or of the endpoint of `up` and `run`. Further nodes use consecutive"
        f" ports. `auto` finds free ports, which is the default except for `up`, where it is {FIRST_PORT}.",
        "PORT|auto",
        scope=Scope.DEVELOPER,
    )


@dataclass(frozen=True, kw_only=True, eq=False, repr=False, init=False)
class WithPrimaries(DeploymentSpec):
    """The option that `Cluster` has in common with the command line."""

    primaries: int | None = option(
        integer(1, 1000), f"The number of primaries. The default is {PRIMARIES}.", "N", scope=Scope.SHAPE
    )


@dataclass(frozen=True, kw_only=True, eq=False, repr=False, init=False)
class WithSentinels(DeploymentSpec):
    """The options that `SentinelGroup` has in common with the command line."""

    replicas: int | None = option(
        integer(0, 100),
        "The number of replicas for each primary. The default is 2 with sentinels, 1 in a cluster or with"
        " `hosted`, and 0 for a standalone server.",
        "N",
        scope=Scope.SHAPE,
    )
    sentinels: int | None = option(
        integer(0, 100),
        "The number of sentinels, which watch one primary and its replicas instead of a cluster.",
        "N",
        scope=Scope.SHAPE,
    )
    master_name: str = option(
        parsers.master_name,
        f"The name by which clients ask the sentinels for the primary. The default is {MASTER_NAME}.",
        "NAME",
        Heading.SENTINEL,
        Scope.SHAPE,
        default=MASTER_NAME,
    )
    quorum: int | None = option(
        integer(1, 100),
        "The number of sentinels that must agree that the primary is down. The default is a majority.",
        "N",
        Heading.SENTINEL,
        Scope.SHAPE,
    )
    down_after_ms: int | None = option(
        integer(1),
        "How long the primary may be unreachable before the sentinels or the endpoint replace it. The default"
        f" is {DOWN_AFTER_MS} on the command line, and {DOWN_AFTER_MS_IN_PYTHON} in Python.",
        "MS",
        Heading.SENTINEL,
        Scope.SHAPE,
    )
    sentinel_password: str | None = option(
        parsers.text,
        "The password that the sentinels require. The directive requirepass sets that of the servers.",
        "PASSWORD",
        Heading.SENTINEL,
        Scope.SHAPE,
    )


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class PythonSpec(DeploymentSpec):
    """The options that `Server`, `Cluster` and `SentinelGroup` have in common."""

    config: Mapping[str, DirectiveValue] | None = option(
        parsers.directives, "Directives of redis.conf for the servers."
    )
    seed: int | None = option(parsers.seed, "Random decisions inside the servers follow from it.")


@dataclass(frozen=True, kw_only=True, eq=False, repr=False, init=False)
class _WithPorts(PythonSpec):
    ports: Sequence[int] | None = option(parsers.ports, "A port for each node, in the order of `nodes`.")


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ServerSpec(WithPort, PythonSpec):
    """The options of `Server`."""

    @property
    def size(self) -> Size:
        """One server, which is a cluster if the hosted service is always one."""
        return Size(1, 0, is_cluster=self.profile is not None and "replicated" not in self.profile.shapes)


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ClusterSpec(_WithPorts, WithPrimaries):
    """The options of `Cluster`."""

    replicas_per_primary: int | None = option(
        integer(0, 100), "The number of replicas for each primary. The default is 1."
    )
    node_timeout_ms: int | None = option(
        integer(0),
        "How long a node may be silent before the others consider it failed. The default is 15 seconds.",
        replaces=("cluster_node_timeout",),
    )

    @property
    def size(self) -> Size:
        """The numbers of nodes. Raises ValueError if the hosted service has no such cluster."""
        shapes = ("cluster", "one_node_cluster")
        return choose_size(shapes, self.profile, self.primaries, self.replicas_per_primary)


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class SentinelGroupSpec(_WithPorts, WithSentinels):
    """The options of `SentinelGroup`."""

    sentinel_config: Mapping[str, DirectiveValue] | None = option(
        parsers.directives,
        "Directives for the sentinels, and options of their `sentinel` lines, such as `parallel-syncs`.",
    )

    @property
    def size(self) -> Size:
        """The numbers of nodes. Raises ValueError if the hosted service has no such group."""
        sentinels = SENTINELS if self.sentinels is None and self.hosted is None else self.sentinels
        return choose_size(["replicated"], self.profile, 1, self.replicas, sentinels)
