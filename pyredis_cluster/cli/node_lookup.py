"""Finds the node that a command line means: by address, by URL, or as a node of a detached cluster."""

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
from pyredis_cluster.cli.up.background.home import Choice, Home, is_valid_name
from pyredis_cluster.cli.up.request.arguments import FIRST_PORT
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.cli.urls import split_url
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

_PORT_OF_URLS = 6379
_CONNECT_S = 1.0
_HOST_OR_PORT = re.compile(r"localhost|[\d.]+")
"""Matches half an address. Unless a running cluster has such a name, the user has left out the other half."""


def find_node(words: Sequence[str], given: Credentials) -> tuple[Address, Credentials]:
    """The node that these arguments mean, and the credentials for it. Raises UsageError and UpError.

    Without arguments it is a node of this directory's detached cluster, or else the first node of `up`.
    The password and the certificates in `given` override those of a URL or a detached cluster.
    """
    if len(words) == 1 and "://" in words[0]:
        return _of_url(words[0], given)
    if len(words) == 1 and is_valid_name(words[0]) and not _HOST_OR_PORT.fullmatch(words[0]):
        return find_detached_node(Choice(words[0]), given)
    # No name of a cluster has a colon. The directory of detached clusters need not exist or be readable.
    with contextlib.suppress(UpError, OSError):
        if len(words) <= 1 and (cluster := Home.of("".join(words)).find()) is not None:
            return _of_detached(cluster.told, given)
    return address_of(words or [f"127.0.0.1:{FIRST_PORT}"]), given


def find_detached_node(choice: Choice, given: Credentials) -> tuple[Address, Credentials]:
    """Return a node of the chosen detached cluster, and its credentials. Raises UpError if it is not up."""
    from pyredis_cluster.cli.up.background.detaching import explaining, not_running

    with explaining():
        home = choice.home()
        if home is None or not home.is_occupied():
            raise UpError(not_running(choice))
        cluster = home.find()
        if cluster is None:
            raise UpError(f"The cluster is starting or stopping. Its output is in {home.log}.")
    return _of_detached(cluster.told, given)


def _of_url(url: str, given: Credentials) -> tuple[Address, Credentials]:
    try:
        parts = split_url(url)
    except ValueError:
        parts = None
    if parts is None or not parts.host:
        raise UsageError("A URL is redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss://… for TLS.")
    (user, password, *_), port = (*parts.login, "", ""), parts.port or _PORT_OF_URLS
    if given.password is None and (user or password):
        given = replace(given, user=given.user or user or None, password=password)
    if given.tls is None and parts.is_tls:
        given = replace(given, tls=TlsOptions())
    return Address(parts.host, port, port + BUS_PORT_OFFSET), given


def _of_detached(told: dict[str, Any], given: Credentials) -> tuple[Address, Credentials]:
    """The first node that still listens, of a cluster for which `up --json` has printed `told`."""
    if given.tls is None and (files := told.get("tls")):
        given = replace(
            given, tls=TlsOptions(ca_file=files["ca"], certificate=files["cert"], key=files["key"])
        )
    return _of_url(next(filter(_listens, told["nodes"]), told)["url"], given)


def _listens(node: dict[str, Any]) -> bool:
    with contextlib.suppress(OSError), socket.create_connection((node["host"], node["port"]), _CONNECT_S):
        return True
    return False
