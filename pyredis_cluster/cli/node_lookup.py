"""Finds the node that a command line refers to: by address, by URL, or as a deployment of `up`."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from pyredis_cluster.admin.address import Address, address_of
from pyredis_cluster.admin.errors import UsageError
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.admin.roster import Roster
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.cli.up.background.messages import explain_os_errors
from pyredis_cluster.cli.up.background.selection import ClusterSelector, NotRunningError, find_started
from pyredis_cluster.cli.up.background.state_directory import is_valid_name
from pyredis_cluster.cli.up.background.view import View, look_at, look_at_all
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.urls import split_url
from pyredis_cluster.deployment.options.spec import FIRST_PORT
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

_DEFAULT_URL_PORT = 6379
_HOST_OR_PORT = re.compile(r"localhost|[\d.]+")
"""Matches a host without a port, or a port without a host.

Such a word is read as an address, except if a running cluster has that name.
"""


class Target(NamedTuple):
    """The node to ask first. For a deployment of `up`, `roster` has all nodes."""

    address: Address
    credentials: Credentials
    roster: Roster | None = None


def find_node(words: Sequence[str], given: Credentials) -> Target:
    """Return the address and credentials of the node that the command-line arguments `words` refer to.

    They may be an address, a port, a URL, or the name of a deployment. Without arguments, the node belongs to
    the project's deployment. A password or TLS options in `given` override those of a URL or a deployment.
    Raises UsageError and UpError.
    """
    if not words:
        return _find_in_project(given)
    word = words[0]
    if len(words) == 1 and "://" in word:
        return Target(*_parse_node_url(word, given))
    if len(words) == 1 and is_valid_name(word):
        if not _HOST_OR_PORT.fullmatch(word):
            return find_deployment(ClusterSelector(word), given)
        with contextlib.suppress(UpError):
            return find_deployment(ClusterSelector(word), given)
    if len(words) == 1 and word.isdecimal():
        address = address_of(["127.0.0.1", word])
        owners = _list_owners(address.port)
        return _target_of(owners[0], given) if len(owners) == 1 else Target(address, given)
    return Target(address_of(words), given)


def _find_in_project(given: Credentials) -> Target:
    """Return the project's deployment, or else its port, where a server may have been started by hand."""
    selector = ClusterSelector()
    port = selector.project.settings.options.get("port", FIRST_PORT)
    try:
        return find_deployment(selector, given)
    except NotRunningError:
        if not port or _list_owners(port):  # The port is `auto`, or another project has it.
            raise
    return Target(address_of(["127.0.0.1", str(port)]), given)


def _list_owners(port: int) -> list[View]:
    """Return the running deployments that have a node on `port`."""
    try:
        views = look_at_all().values()
    except (UpError, OSError):
        return []
    return [view for view in views if any(node.port == port for node in view.nodes)]


@explain_os_errors()
def find_deployment(selector: ClusterSelector, given: Credentials) -> Target:
    """Return the address and credentials of a node of the deployment that `selector` chooses.

    Raises UpError if that deployment is not running, or is starting or stopping.
    """
    return _target_of(look_at(*find_started(selector)), given)


def _parse_node_url(url: str, given: Credentials) -> tuple[Address, Credentials]:
    """Return the address and the credentials in a URL. A password or TLS options in `given` take priority."""
    try:
        parts = split_url(url)
    except ValueError:
        parts = None
    if parts is None or not parts.host:
        raise UsageError("Invalid URL. Use redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss://… for TLS.")
    user = parts.login[0] if parts.login else ""
    password = parts.login[1] if len(parts.login) == 2 else ""
    port = parts.port or _DEFAULT_URL_PORT
    if given.password is None and (user or password):
        given = replace(given, user=given.user or user or None, password=password)
    if given.tls is None and parts.is_tls:
        given = replace(given, tls=TlsOptions())
    return Address(parts.host, port, port + BUS_PORT_OFFSET), given


def _target_of(view: View, given: Credentials) -> Target:
    """Return all nodes of a deployment, with the address of one that runs, and their present credentials."""
    details = view.cluster.details
    if given.tls is None and (files := details.get("tls")):
        given = replace(
            given, tls=TlsOptions(ca_file=files["ca"], certificate=files["cert"], key=files["key"])
        )
    if given.password is None and (details["user"] or details["password"]):
        given = replace(given, user=given.user or details["user"], password=details["password"] or "")
    member_ports = {node["port"] for node in details["nodes"]}  # A node may have left its cluster.
    nodes = sorted(view.nodes, key=lambda node: (node.state != "running", node.port not in member_ports))
    servers = [Address(node.host, node.port, 0) for node in nodes if node.role != "sentinel"]
    sentinels = [Address(node.host, node.port, 0) for node in view.nodes if node.role == "sentinel"]
    roster = Roster(
        servers,
        sentinels,
        Credentials(None, details.get("sentinel_password"), given.tls),
        is_cluster=view.shape == "cluster",
        has_managed_failover="endpoint" in details and view.shape == "replicas",
    )
    return Target(servers[0], given, roster)
