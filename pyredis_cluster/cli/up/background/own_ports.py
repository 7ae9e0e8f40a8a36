"""Explains taken ports that belong to another run of this program, and how to stop that without a loss."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from urllib.parse import urlsplit

from pyredis_cluster.cli.taken_ports import own_program, owner_of
from pyredis_cluster.cli.up.background.detaching import down_command
from pyredis_cluster.cli.up.background.home import Detached, all_detached
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET


def describe_own(ports: Iterable[int]) -> tuple[list[str], list[int]]:
    """Return a text for each of our clusters that has some of these taken ports, and the other ports."""
    detached = []
    with contextlib.suppress(OSError):
        detached = all_detached()
    by_holder: dict[tuple[str, str], list[int]] = {}
    others = []
    for port in ports:
        if (holder := _holder_of(port, detached)) is None:
            others.append(port)
        else:
            by_holder.setdefault(holder, []).append(port)
    texts = []
    for (name, advice), (first, *more) in by_holder.items():
        also = f", along with {len(more)} more of the ports" if more else ""
        texts.append(f"Port {first} is taken by {name}{also}.\n{advice}")
    return texts, others


def _holder_of(port: int, detached: Sequence[Detached]) -> tuple[str, str] | None:
    """The name of our cluster that has this port, and how to stop it. None for another program."""
    owner = owner_of(port)
    if owner is None:
        return next((_describe(each) for each in detached if port in _ports_of(each)), None)
    program = own_program(owner.pid)
    pid = owner.pid if program is None else program.pid
    for cluster in detached:
        if cluster.pid == pid:
            return _describe(cluster)
    if program is None:
        return None
    return str(program), f"To stop it cleanly, press Ctrl-C in its terminal, or send SIGTERM: `kill {pid}`."


def _describe(cluster: Detached) -> tuple[str, str]:
    command = down_command(cluster.name)
    if cluster.name:
        return f"the detached cluster {cluster.name}", f"`{command}` stops it."
    return (
        f"the cluster that was detached in {cluster.started_in}",
        f"`{command}` in that directory stops it.",
    )


def _ports_of(cluster: Detached) -> set[int | None]:
    """The ports that the cluster had at its start."""
    told = cluster.told
    ports = {node["port"] for node in told["nodes"] + told.get("sentinels", [])}
    ports |= {node.get("bus_port", node["port"] + BUS_PORT_OFFSET) for node in told["nodes"] if node["id"]}
    return ports | {urlsplit(told["url"]).port}
