"""Finds the node that a command line refers to: by address, by URL, or by the name of a detached cluster."""

from __future__ import annotations

import contextlib
import re
import socket
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pyredis_cluster.admin.address import Address, address_of
from pyredis_cluster.admin.errors import UsageError
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.cli.up.background.state_directory import ClusterSelector, StateDirectory, is_valid_name
from pyredis_cluster.cli.up.request.arguments import FIRST_PORT
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.cli.urls import split_url
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

_DEFAULT_URL_PORT = 6379
_CONNECT_TIMEOUT_S = 1.0
_HOST_OR_PORT = re.compile(r"localhost|[\d.]+")
"""Matches a host without a port, or a port without a host.

Such a word is treated as an incomplete address, except if a running cluster has that name.
"""


def find_node(words: Sequence[str], given: Credentials) -> tuple[Address, Credentials]:
    """Return the address and credentials of the node that the command-line arguments `words` refer to.

    They may be an address, a URL, or the name of a detached cluster. Without arguments, the node belongs to
    the detached cluster of the current directory, or else it is 127.0.0.1:7000. A password or TLS options in
    `given` override those of a URL or a detached cluster. Raises UsageError and UpError.
    """
    if len(words) == 1 and "://" in words[0]:
        return _parse_node_url(words[0], given)
    if len(words) == 1 and is_valid_name(words[0]) and not _HOST_OR_PORT.fullmatch(words[0]):
        return find_detached_node(ClusterSelector(words[0]), given)
    # Look for a detached cluster first. This fails, and the words are then read as an address, if they have
    # a colon (no cluster name does), or if the directory of detached clusters is missing or unreadable.
    with contextlib.suppress(UpError, OSError):
        if len(words) <= 1 and (cluster := StateDirectory.for_name("".join(words)).find()) is not None:
            return _first_listening_node(cluster.details, given)
    return address_of(words or [f"127.0.0.1:{FIRST_PORT}"]), given


def find_detached_node(selector: ClusterSelector, given: Credentials) -> tuple[Address, Credentials]:
    """Return the address and credentials of a node of the detached cluster that `selector` chooses.

    Raises UpError if that cluster is not running, or is starting or stopping.
    """
    from pyredis_cluster.cli.up.background.detaching import explain_os_errors, not_running_message

    with explain_os_errors():
        state_directory = selector.home()
        if state_directory is None or not state_directory.is_occupied():
            raise UpError(not_running_message(selector))
        cluster = state_directory.find()
        if cluster is None:
            raise UpError(f"The cluster is starting or stopping. Its output is in {state_directory.log}.")
    return _first_listening_node(cluster.details, given)


def _parse_node_url(url: str, given: Credentials) -> tuple[Address, Credentials]:
    """Return the address and the credentials in a URL. A password or TLS options in `given` take priority."""
    try:
        parts = split_url(url)
    except ValueError:
        parts = None
    if parts is None or not parts.host:
        raise UsageError("A URL is redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss://… for TLS.")
    user = parts.login[0] if parts.login else ""
    password = parts.login[1] if len(parts.login) == 2 else ""
    port = parts.port or _DEFAULT_URL_PORT
    if given.password is None and (user or password):
        given = replace(given, user=given.user or user or None, password=password)
    if given.tls is None and parts.is_tls:
        given = replace(given, tls=TlsOptions())
    return Address(parts.host, port, port + BUS_PORT_OFFSET), given


def _first_listening_node(details: dict[str, Any], given: Credentials) -> tuple[Address, Credentials]:
    """Return the address and credentials of a detached cluster's first node that accepts connections.

    If no node does, use the cluster's main URL. `details` is the cluster's output of `up --json`.
    """
    if given.tls is None and (files := details.get("tls")):
        given = replace(
            given, tls=TlsOptions(ca_file=files["ca"], certificate=files["cert"], key=files["key"])
        )
    for node in details["nodes"]:
        if _is_listening(node):
            return _parse_node_url(node["url"], given)
    return _parse_node_url(details["url"], given)


def _is_listening(node: dict[str, Any]) -> bool:
    with (
        contextlib.suppress(OSError),
        socket.create_connection((node["host"], node["port"]), _CONNECT_TIMEOUT_S),
    ):
        return True
    return False
