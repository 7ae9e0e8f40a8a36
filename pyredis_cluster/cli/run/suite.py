"""Starts the nodes of `pyredis-cluster run`, runs the command, and ends them."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass

from pyredis_cluster.cli.run.command import Command, end_as
from pyredis_cluster.cli.up.hosting import Nodes, with_nodes
from pyredis_cluster.cli.up.options import Wanted
from pyredis_cluster.cli.up.report import endpoints_of


@dataclass(frozen=True, slots=True)
class Suite:
    """A command, the nodes that are ready for it, and the environment in which it finds them."""

    command: Command
    nodes: Nodes
    environment: Mapping[str, str]


async def run_once(suite: Suite) -> int:
    """Run the command. Returns its exit code."""
    return await suite.command.run(suite.environment)


def run_suite(
    wanted: Wanted,
    words: Sequence[str],
    templates: Mapping[str, str],
    use: Callable[[Suite], Awaitable[int]] = run_once,
) -> int:
    """Start the nodes, await `use` in their event loop, and end them. Returns the exit code of `use`.

    `words` is the command, and `templates` are those of further variables. If the exit code is -N, this
    process ends by signal N.
    """
    command = Command(words)

    async def with_started(nodes: Nodes) -> int:
        command.pass_on_signals(otherwise=nodes.stop)
        await nodes.start()
        try:
            if command.interrupted_by:
                return -command.interrupted_by
            endpoints = endpoints_of(nodes.options, nodes.fleet.reports())
            return await use(Suite(command, nodes, endpoints.environment(os.environ, templates)))
        finally:
            await nodes.end()

    return end_as(with_nodes(wanted, with_started))
