"""Container health check: `python -m pyredis_cluster.cli.health` exits with 0 if all nodes serve clients.

It needs no arguments, whatever command the container runs: the ports are those on which processes of this
program listen, and user and password are in their command line or in a file that it names. Linux only.
"""

from __future__ import annotations

import contextlib
import os
import socket
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import hiredis

from pyredis_cluster.admin.errors import UsageError
from pyredis_cluster.admin.tls import TlsOptions
from pyredis_cluster.cli.taken_ports import listening_sockets, open_targets
from pyredis_cluster.cli.up.config.login import Login, choose_login
from pyredis_cluster.protocol.command_stream import encode_requests
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

LIMIT_S: Final = 2.0
"""Seconds that a node may take to connect, and again for each reply."""

_PROGRAM: Final = "pyredis-cluster"
_NODE_MODULE: Final = "pyredis_cluster.cli.up.nodes.process_main"
_COMMANDS: Final = ("PING", "CLUSTER INFO")
"""Commands that are sent to each node."""


def check(processes: Mapping[int, Sequence[str]]) -> int:
    """Check the nodes of these processes, given as process id and arguments, and print what is wrong.

    Returns the exit code, 0 if every node serves clients.
    """
    ports = _listening_ports(processes)
    if not ports:
        print("no node listens")
        return 1
    # Use the command line of the oldest process: the other processes of `up --processes` are its children,
    # and get their options from it.
    oldest = min(processes)
    access = _find_access(oldest, processes[oldest])
    if not access.has_sentinels:
        ports = [port for port in ports if port - access.bus_offset not in ports]
    problems = [f"port {port}: {problem}" for port in ports if (problem := _check_node(port, access))]
    print("\n".join(problems) or f"ports that serve: {', '.join(map(str, ports))}")
    return 1 if problems else 0


def running_servers() -> Iterator[tuple[int, list[str]]]:
    """Yield the process id and arguments of each process on this machine that runs `pyredis-cluster`."""
    for directory in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # the process may have ended
            words = (directory / "cmdline").read_bytes().decode("utf-8", "surrogateescape").split("\0")[:-1]
            names = [os.path.basename(word) for word in words[:2]]
            if _PROGRAM in names:
                yield int(directory.name), words[names.index(_PROGRAM) + 1 :]
            elif _NODE_MODULE in words[2:4]:
                yield int(directory.name), []


def _listening_ports(process_ids: Iterable[int]) -> list[int]:
    """Return the ports on which these processes listen."""
    sockets: set[str] = set()
    for process_id in process_ids:
        with contextlib.suppress(OSError):
            sockets |= open_targets(Path(f"/proc/{process_id}"))
    ports = {port for inode, port in listening_sockets() if f"socket:[{inode}]" in sockets}
    return sorted(ports)


class _Access(NamedTuple):
    """How to connect to the nodes. `tls` has the options of TLS, or is None if no port uses TLS.

    If `tls` is set, `tls_port` is the only port that uses TLS, or 0 if all ports do.
    With `has_sentinels`, no port belongs to a cluster bus.
    """

    host: str = "127.0.0.1"
    login: Login = Login()
    tls: TlsOptions | None = None
    tls_port: int = 0
    has_sentinels: bool = False
    bus_offset: int = BUS_PORT_OFFSET


def _find_access(process_id: int, arguments: Sequence[str]) -> _Access:
    """Work out how to connect to the nodes of a process that was started with these arguments."""
    # Imported here, because the check does not need these modules while no server listens yet.
    from pyredis_cluster.cli.commands import up
    from pyredis_cluster.cli.configuration import load_config
    from pyredis_cluster.cli.up.config.layers import shared_config
    from pyredis_cluster.cli.up.directory.last_start import read_last_start
    from pyredis_cluster.cli.up.options import UpOptions
    from pyredis_cluster.cli.up.request.directives import parse_directives
    from pyredis_cluster.cli.up.request.merging import apply_bind_from_file, merge_last_start
    from pyredis_cluster.cli.up.shape import Shape, UpError
    from pyredis_cluster.config.bind import client_host
    from pyredis_cluster.config.command_line import parse_command_line

    # UpError is raised if the configuration has only a hash of the password.
    with contextlib.suppress(UpError):
        if arguments[:1] != ["up"]:
            config = load_config(parse_command_line(list(arguments)))
            host = client_host(config.words("bind"))
            return _Access(
                host, choose_login(config, _COMMANDS), _client_tls_options(config), config.integer("tls-port")
            )
        context = up.make_context("up", list(arguments[1:]))
        given = context.params
        last = read_last_start(given["directory"])
        options = UpOptions(
            last.shape if last is not None else Shape(1, 0, 0, 1),
            bind=given["bind"],
            directory=given["directory"],
            config_file=given["config_file"],
            directives=parse_directives(context.args),
            tls=given["tls"],
        )
        if last is not None:
            chosen = [name for name in ("bind", "config_file") if given[name]]
            options = merge_last_start(last, options, chosen)
        if options.tls:
            options = replace(options, certificates=_find_certificates(process_id, options.directory))
        config = shared_config(options)
        host = apply_bind_from_file(options).host
        tls = _client_tls_options(config) if options.tls else None
        has_sentinels = bool(given["sentinels"] or options.shape.sentinels)
        shape = options.shape
        if last is None and given["port"]:
            shape = replace(
                shape, port=given["port"], endpoint=given["endpoint"], cluster_port=given["cluster_port"]
            )
        login = choose_login(config, _COMMANDS)
        return _Access(host, login, tls, has_sentinels=has_sentinels, bus_offset=shape.bus_offset)
    return _Access()


def _find_certificates(process_id: int, directory: str | None) -> str:
    """Return the directory in which a process of `up --tls` has its certificates.

    `directory` is its --dir.
    """
    if directory is not None:
        return os.path.join(directory, "tls")
    # The process locks a file beside its scratch directory, unless it had to use a temporary one.
    with contextlib.suppress(OSError):
        for target in open_targets(Path(f"/proc/{process_id}")):
            certificates = os.path.join(target.removesuffix(".lock"), "tls")
            if target.endswith(".lock") and os.path.isdir(certificates):
                return certificates
    found = Path(tempfile.gettempdir()).glob("pyredis-cluster-*/tls")
    return str(max(found, key=lambda path: path.stat().st_mtime, default=""))


def _client_tls_options(config: Config) -> TlsOptions | None:
    """Client TLS options that use the server's own certificate; None if the server has no certificate.

    The server also accepts its own certificate from clients.
    """
    if not config.text("tls-cert-file"):
        return None
    return TlsOptions(
        ca_file=config.path("tls-ca-cert-file") or None,
        ca_directory=config.path("tls-ca-cert-dir") or None,
        certificate=config.path("tls-cert-file"),
        key=config.path("tls-key-file"),
    )


def _check_node(port: int, access: _Access) -> str:
    """Return why the node on `port` does not serve clients, or an empty text if it does."""
    user, password = access.login
    sign_in = []
    if user:
        sign_in = [["AUTH", user, password]]
    elif password:
        sign_in = [["AUTH", password]]
    tls = access.tls if access.tls_port in (0, port) else None
    try:
        with socket.create_connection((access.host, port), LIMIT_S) as plain:
            link = plain if tls is None else tls.wrap(plain)
            replies = _send_requests(link, sign_in, *[command.split() for command in _COMMANDS])
            link.close()
    except (OSError, UsageError) as error:
        return getattr(error, "strerror", None) or str(error)
    ping, info = replies[-2:]
    if isinstance(ping, hiredis.ReplyError):
        # NOAUTH or NOPERM means that the password was changed after the start, or that a sentinel has its
        # own. The node does answer, so count it as healthy, although the state of a cluster stays unknown.
        return "" if str(ping).startswith(("NOAUTH", "NOPERM")) else str(ping)
    if isinstance(info, bytes) and b"cluster_state:ok" not in info:
        return "the cluster is down"
    return ""


def _send_requests(link: socket.socket, sign_in: list[list[str]], *requests: list[str]) -> list[Any]:
    """Send `sign_in` (an AUTH request, or nothing) and then `requests`, and return the replies to all.

    Error replies are returned as `hiredis.ReplyError` values. Raises OSError.
    """
    everything = [*sign_in, *requests]
    link.sendall(
        encode_requests([[word.encode("utf-8", "surrogateescape") for word in each] for each in everything])
    )
    reader = hiredis.Reader()
    replies: list[Any] = []
    while len(replies) < len(everything):
        data = link.recv(1 << 16)
        if not data:
            raise ConnectionError("the node closed the connection")
        reader.feed(data)
        while (reply := reader.gets()) is not False:
            replies.append(reply)
    return replies


if __name__ == "__main__":
    sys.exit(check(dict(running_servers())))
