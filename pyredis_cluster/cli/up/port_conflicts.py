"""Refuses ports of `up` and `run` that other programs use, and says how to choose other ports."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.options import UpOptions
from pyredis_cluster.deployment.port_check import Conflict, find_conflicts


def check_ports(options: UpOptions, node_ports: Sequence[int], *, is_restart: bool) -> list[Conflict]:
    """Return the conflicts that the nodes can live with. Raises UpError if there are others."""
    shape = options.shape
    ports = set(node_ports)
    if shape.is_cluster:
        ports |= {port + shape.bus_offset for port in ports}
    if shape.endpoint:
        ports.add(shape.port)
    conflicts = find_conflicts(options.addresses, sorted(ports))
    if refused := [conflict for conflict in conflicts if conflict.prevents_start]:
        raise UpError(_explain(refused, options, is_restart))
    return conflicts


def describe_conflicts(conflicts: Sequence[Conflict]) -> list[str]:
    """Return a note on each conflict that the nodes can live with."""
    return [f"{conflict} `--port auto` avoids such ports." for conflict in conflicts]


def _explain(conflicts: Sequence[Conflict], options: UpOptions, is_restart: bool) -> str:
    """Say which programs have the ports, and which option chooses other ports."""
    # Imported here, because only a failed start needs them.
    from pyredis_cluster.cli.taken_ports import describe_taken
    from pyredis_cluster.cli.up.background.own_ports import describe_own_ports

    shape = options.shape
    ports = [conflict.port for conflict in conflicts]
    texts, foreign_ports = describe_own_ports(ports)
    for conflict in conflicts:
        if conflict.port in foreign_ports:
            texts.append(describe_taken([conflict.port], shape.bus_ports, conflict.host, shape.bus_offset))
            if conflict.bind_error is None:
                texts.append(str(conflict))
    return "\n".join([*texts, f"Nothing was started. {_advise(set(ports), options, is_restart)}"])


def _advise(ports: set[int], options: UpOptions, is_restart: bool) -> str:
    shape = options.shape
    if is_restart:
        return (
            f"The nodes in {options.directory} must use the same ports as before. Free those ports, or use"
            " another --dir."
        )
    if shape.sentinel_port and not ports.isdisjoint(shape.sentinel_ports):
        return "Use `--sentinel-port N` to choose other ports for the sentinels."
    if ports.issubset(shape.bus_ports):
        return "Use `--cluster-port N` to choose other ports for the cluster bus."
    advice = "Use `--port auto` to find free ports, or `--port N` to choose the first port."
    if shape.cluster_port and not ports.isdisjoint(shape.bus_ports):
        advice += " The cluster bus needs another `--cluster-port`, too."
    return advice
