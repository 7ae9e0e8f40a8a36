"""The options of `pyredis-cluster up` and `run`, and the plan for one node."""

from __future__ import annotations

import os
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.up.shape import Monitoring, Shape
from pyredis_cluster.config.bind import ALL_ADDRESSES, client_host
from pyredis_cluster.deployment.initial_data.choices import LoadChoices
from pyredis_cluster.server.net.sockets import loopback_addresses

if TYPE_CHECKING:
    from pyredis_cluster.system import Locate

HIGHEST_PORT = 65535
READY_S = 60.0
"""How many seconds a start may go on without advancing. Callers add one second per node."""

LOG_FILE = "server.log"
_LOOPBACK = ("127.", "localhost")


@dataclass(frozen=True, slots=True)
class UpOptions:
    """The options of `up`. Without a directory no data is kept; without `bind` only this host can connect.

    `directives` are configuration lines for all nodes, which override `config_file`. With `tls`, the
    nodes accept only TLS connections, and `certificates` is the directory of their certificates. With
    `allows_faults`, the nodes have the command FAULT unless a directive says otherwise. They also have
    the commands of the profile `check_for`. `load` has the files with their first data.
    """

    shape: Shape
    bind: tuple[str, ...] = ()
    directory: str | None = None
    config_file: str | None = None
    directives: bytes = b""
    announce: str = ""
    announce_port: int = 0
    tls: bool = False
    certificates: str = ""
    allows_faults: bool = False
    check_for: str = ""
    monitoring: Monitoring = field(default_factory=Monitoring)
    load: tuple[str, ...] = ()
    load_choices: LoadChoices = field(default_factory=LoadChoices)

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses on which the nodes listen."""
        return self.bind or loopback_addresses()

    @property
    def is_local(self) -> bool:
        """Whether only clients on this host can connect."""
        hosts = [address.removeprefix("-") for address in self.addresses]
        return all(host == "::1" or host.startswith(_LOOPBACK) for host in hosts)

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
        """The address that each node must announce to the others; empty if it is 127.0.0.1.

        127.0.0.1 needs no announcement: other nodes see it as the source of every loopback connection,
        whichever loopback address the connecting node listens on.
        """
        return "" if self.host == "127.0.0.1" else self.host


@dataclass(frozen=True, slots=True)
class UpRequest:
    """The nodes that a command line asks for. With `processes`, each gets a process of its own.

    `given` names the fields of `options` that the command line has set. The others are taken from the last
    start with the same directory. `has_page` asks for the live page.
    """

    options: UpOptions
    processes: bool = False
    given: Collection[str] = ()
    has_page: bool = False


@dataclass(frozen=True, slots=True)
class NodePlan:
    """The port, directory and kind of one node to start. `log_file` is empty if it logs to the terminal."""

    port: int
    directory: str
    log_file: str
    is_sentinel: bool = False
    tls: bool = False

    @property
    def conf_file(self) -> str:
        """The path of the file in which the node keeps its own settings, and outside a cluster its role."""
        return os.path.join(self.directory, "sentinel.conf" if self.is_sentinel else "redis.conf")


def relocate_paths(options: UpOptions, node: NodePlan, locate: Locate) -> tuple[UpOptions, NodePlan]:
    """Return the options and the plan with their present paths, in case the directory was renamed."""
    return (
        replace(options, certificates=locate(options.certificates)),
        replace(node, directory=locate(node.directory), log_file=locate(node.log_file)),
    )
