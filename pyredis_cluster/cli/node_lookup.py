"""Finds the node that a command line refers to: by address, by URL, or by the name of a detached cluster."""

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
from pyredis_cluster.cli.up.background.messages import (
    explain_os_errors,
    not_running_message,
    starting_or_stopping_message,
)
from pyredis_cluster.cli.up.background.selection import ClusterSelector, list_running
from pyredis_cluster.cli.up.background.state_directory import StateDirectory, is_valid_name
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

    They may be an address, a port, a URL, or the name of a detached cluster. Without arguments, the node
    belongs to the `up` of the current directory, or else it is 127.0.0.1:7000. A password or TLS options in
    `given` override those of a URL or a detached cluster. Raises UsageError and UpError.
    """
    if len(words) == 1 and "://" in words[0]:
        return Target(*_parse_node_url(words[0], given))
    if len(words) == 1 and is_valid_name(words[0]) and not _HOST_OR_PORT.fullmatch(words[0]):
        return find_detached_node(ClusterSelector(words[0]), given)
    # Look for a detached cluster first. This fails, and the words are then read as an address, if they have
    # a colon (no cluster name does), or if the directory of detached clusters is missing or unreadable.
    with contextlib.suppress(UpError, OSError):
        if len(words) <= 1 and (view := _find_default_deployment("".join(words))) is not None:
            return _target_of(view, given)
    if len(words) == 1 and words[0].isdecimal():
        return _find_by_port(words[0], given)
    return Target(address_of(words or [f"127.0.0.1:{FIRST_PORT}"]), given)


def _find_by_port(port: str, given: Credentials) -> Target:
    """Return the one running deployment that has a node on `port`, or else that port of 127.0.0.1."""
    address = address_of(["127.0.0.1", port])
    with contextlib.suppress(UpError, OSError):
        views = look_at_all().values()
        owners = [view for view in views if any(node.port == address.port for node in view.nodes)]
        if len(owners) == 1:
            return _target_of(owners[0], given)
    return Target(address, given)


def find_detached_node(selector: ClusterSelector, given: Credentials) -> Target:
    """Return the address and credentials of a node of the detached cluster that `selector` chooses.

    Raises UpError if that cluster is not running, or is starting or stopping.
    """
    with explain_os_errors():
        state_directory = selector.home()
        if state_directory is None or not state_directory.is_occupied():
            raise UpError(not_running_message(selector))
        cluster = state_directory.find()
        if cluster is None:
            raise UpError(starting_or_stopping_message(state_directory))
        return _target_of(look_at(state_directory, cluster), given)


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


def _find_default_deployment(name: str) -> View | None:
    """Look at the detached cluster `name`, or without a name at any unnamed `up` of this directory."""
    state_dir = StateDirectory.for_name(name)
    if (cluster := state_dir.find()) is not None:
        return look_at(state_dir, cluster)
    for state_dir, cluster in list_running().items():
        if not (name or state_dir.is_detached) and state_dir.belongs_to_current_directory():
            return look_at(state_dir, cluster)
    return None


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
