"""The options of `pyredis-cluster up` and `run`, and the port and directory of each node to start."""

from __future__ import annotations

import os
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from pyredis_cluster.config.bind import ALL_ADDRESSES, are_loopback, client_host
from pyredis_cluster.deployment.configuration.directive_paths import included_files, replace_paths
from pyredis_cluster.deployment.directory.layout import SENTINEL_CONF, SERVER_CONF
from pyredis_cluster.deployment.options.shape import Monitoring, Shape
from pyredis_cluster.deployment.options.up_spec import UpSpec
from pyredis_cluster.server.net.sockets import loopback_addresses

if TYPE_CHECKING:
    from pyredis_cluster.system import Locate

READY_S = 60.0
"""How many seconds a start may make no progress before it fails. Callers add one second per node."""


@dataclass(frozen=True, slots=True)
class UpOptions:
    """The options of `up` and `run` that say which nodes to start, and how to configure them."""

    shape: Shape
    """The number of nodes of each kind, and their ports."""
    bind: tuple[str, ...] = ()
    """The addresses of --bind. If this is empty, only clients on this host can connect."""
    directory: str | None = None
    """The value of --dir. If this is None, no data is kept after the nodes stop."""
    config_file: str | None = None
    directives: bytes = b""
    """Configuration lines for all nodes. They override `config_file`."""
    announce: str = ""
    """The host that the nodes tell remote clients to connect to, from --announce."""
    announce_port: int = 0
    """The first port as remote clients see it, or 0 if it is the real one."""
    tls: bool = False
    """Whether the nodes accept only TLS connections."""
    certificates: str = ""
    """The directory of the TLS certificates."""
    allows_faults: bool = False
    """Whether the command FAULT is enabled for clients on this host. A directive can override this."""
    is_temporary: bool = False
    """Whether the user has chosen temporary data, with `run` or `up --temporary`."""
    check_for: str = ""
    """The profile that --check-for names. The nodes get the additional commands of that managed service."""
    monitoring: Monitoring = field(default_factory=Monitoring)
    load: tuple[str, ...] = ()
    """The files with the initial data, from --load."""
    spec: UpSpec = field(default_factory=UpSpec)
    """The options as the user has given them. The fields above also depend on the last start in --dir."""

    @property
    def config_files(self) -> list[str]:
        """The paths of --config and --include. The latter can be patterns."""
        included = included_files(self.directives)
        return [self.config_file, *included] if self.config_file else included

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses on which the nodes listen."""
        return self.bind or loopback_addresses()

    @property
    def is_local(self) -> bool:
        """Whether only clients on this host can connect."""
        return are_loopback(self.addresses)

    @property
    def is_for_all_addresses(self) -> bool:
        """Whether the nodes listen on every address of this host."""
        return any(address.removeprefix("-") in ALL_ADDRESSES for address in self.addresses)

    @property
    def host(self) -> str:
        """An address at which clients on this host reach the nodes."""
        return client_host(self.addresses)

    @property
    def own_host(self) -> str:
        """The address that each node must announce to the other nodes, or "" if the address is 127.0.0.1.

        127.0.0.1 need not be announced: other nodes see it as the source of every loopback connection,
        whichever loopback address the connecting node listens on.
        """
        return "" if self.host == "127.0.0.1" else self.host


@dataclass(frozen=True, slots=True)
class UpRequest:
    """What the user has asked of `up` or `run`, before it is merged with the last start in --dir."""

    options: UpOptions
    given: Collection[str] = ()
    """The options that the user has set. The others are taken from the last start."""
    from_project: tuple[str, ...] | None = None
    """The options and directives that the project file has set. None if no such file was read."""


@dataclass(frozen=True, slots=True)
class NodePlan:
    """Describes one node to start: its port, its directory, and whether it is a sentinel.

    `log_file` is empty if the node logs to the terminal.
    """

    port: int
    directory: str
    log_file: str
    is_sentinel: bool = False
    tls: bool = False

    @property
    def conf_file(self) -> str:
        """The path of the node's own configuration file. Outside a cluster, it also stores the role."""
        return os.path.join(self.directory, SENTINEL_CONF if self.is_sentinel else SERVER_CONF)


def relocate_options(options: UpOptions, locate: Locate) -> UpOptions:
    """Return `options` with the present paths of its files. Relative paths follow the working directory."""
    return replace(
        options,
        directory=options.directory and locate(options.directory),
        config_file=options.config_file and locate(options.config_file),
        directives=replace_paths(options.directives, locate),
        certificates=locate(options.certificates),
    )


def relocate_paths(options: UpOptions, node: NodePlan, locate: Locate) -> tuple[UpOptions, NodePlan]:
    """Return copies of `options` and `node` whose paths are valid even if their directory was renamed.

    `locate` translates a path from before the renaming into the current path.
    """
    return (
        relocate_options(options, locate),
        replace(node, directory=locate(node.directory), log_file=locate(node.log_file)),
    )
