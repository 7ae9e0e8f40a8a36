"""Starts the nodes of `pyredis-cluster run`, runs the command, and ends them."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass

from pyredis_cluster.cli.run.command import Command, end_as
from pyredis_cluster.cli.up.hosting import Nodes, with_nodes
from pyredis_cluster.cli.up.options import Wanted
from pyredis_cluster.cli.up.report import complain, endpoints_of
from pyredis_cluster.deployment.events.timeline import Event

_EVENTS_SHOWN = 200


@dataclass(frozen=True, slots=True)
class Suite:
    """A command, the nodes that are ready for it, and the environment in which it finds them."""

    command: Command
    nodes: Nodes
    environment: Mapping[str, str]


async def run_once(suite: Suite) -> int:
    """Run the command, and print the story of the nodes if it fails. Returns its exit code."""
    # The timeline is emptied at each reset, but the test that failed may have been an earlier one.
    events: deque[Event] = deque(maxlen=_EVENTS_SHOWN)
    suite.nodes.fleet.timeline.listeners.append(events.append)
    exit_code = await suite.command.run(suite.environment)
    if exit_code and events and not suite.command.interrupted_by:
        which = "The last events" if len(events) == _EVENTS_SHOWN else "The events"
        complain("\n".join([f"\n{which} on the nodes:", *map(str, events)]))
    return exit_code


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
            endpoints = endpoints_of(nodes.options, nodes.fleet.reports)
            return await use(Suite(command, nodes, endpoints.environment(os.environ, templates)))
        finally:
            await nodes.end()

    return end_as(with_nodes(wanted, with_started))
