"""Handles the directives on the command line that `up` sets itself, such as `--cluster-enabled`.

A value that agrees with the deployment is accepted, and one that contradicts its shape is refused. Any other
value is ignored with a note.
"""

from __future__ import annotations

from pyredis_cluster.cli.up.config.directives import directive_name
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.directives import IGNORED, find
from pyredis_cluster.config.layers import select_lines
from pyredis_cluster.config.loader import load_text
from pyredis_cluster.deployment.configuration.shared_file import PER_NODE
from pyredis_cluster.deployment.options.shape import Shape

_USE_ANNOUNCE = "each node announces its own port. For forwarded ports, use --announce HOST:PORT"
_ONLY_TCP = "the nodes listen only on TCP ports"
_WHY_IGNORED = {
    "daemonize": "only `up --detach` runs the nodes in the background",
    "supervised": "the nodes do not notify a service manager",
    "pidfile": "`up --json` prints the process ids",
    "logfile": "the nodes log to standard error, or with --dir to their own folders",
    "unixsocket": _ONLY_TCP,
    "unixsocketperm": _ONLY_TCP,
    "cluster-announce-port": _USE_ANNOUNCE,
    "cluster-announce-tls-port": _USE_ANNOUNCE,
    "cluster-announce-bus-port": _USE_ANNOUNCE,
    "replica-announce-port": _USE_ANNOUNCE,
}


def require_fitting_shape(lines: bytes, shape: Shape, *, tls: bool) -> None:
    """Raise UpError if one of the valid configuration `lines` asks for another kind of deployment."""
    names = set(map(directive_name, lines.split(b"\n")))
    if names.isdisjoint(PER_NODE):
        return
    for name in ("port", "cluster-port", "bind", "dir"):
        if name in names:
            raise UpError(f"--{name} has to come before `--`.")
    if "cluster-enabled" in names:
        wants_cluster = _load_only("cluster-enabled", lines).flag("cluster-enabled")
        if wants_cluster and not shape.is_cluster:
            raise UpError(
                "`--cluster-enabled yes` conflicts with an option that turns cluster mode off,"
                " such as --standalone or --sentinels. For a cluster of one node, give --primaries"
                " 1 --replicas 0."
            )
        if shape.is_cluster and not wants_cluster:
            raise UpError(
                "`--cluster-enabled no` cannot be used with a cluster. For a server without"
                " cluster mode, use --standalone."
            )
    if _load_only("replicaof", lines).replica_of is not None:
        raise UpError(
            "--replicaof is not supported here: the nodes replicate only each other. Use --replicas N to"
            " add replicas."
        )
    if "tls-port" in names:
        actual_port = shape.port if tls else 0
        if _load_only("tls-port", lines).integer("tls-port") != actual_port:
            raise UpError(
                "--tls-port is not supported here: each node has only one port for clients. For TLS, give"
                " --tls --port PORT."
            )


def ignored_option_notes(lines: bytes) -> list[str]:
    """Return a note for each directive in the valid configuration `lines` that has no effect."""
    notes = []
    for name in sorted(set(map(directive_name, lines.split(b"\n")))):
        directive = find(name.encode())
        if name in IGNORED:
            notes.append(f"--{name} is ignored: it is obsolete in Redis, too.")
        elif name in _WHY_IGNORED:
            config = _load_only(name, lines)
            if config.value(name) != config.default(name):
                notes.append(f"--{name} is ignored: {_WHY_IGNORED[name]}.")
        elif directive is not None and not directive.acts:
            notes.append(
                f"--{name} has no effect: pyredis-cluster accepts this setting, but does not implement it."
            )
    return notes


def drop_overridden(lines: bytes) -> bytes:
    """Return the configuration `lines` without the directives that `up` sets itself."""
    return b"\n".join(line for line in lines.split(b"\n") if directive_name(line) not in PER_NODE)


def _load_only(name: str, lines: bytes) -> Config:
    return load_text(select_lines(lines, [name]))
