"""Starts the nodes of `pyredis-cluster run`, runs the command, and ends them."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.run.command import Command, exit_like_command
from pyredis_cluster.cli.up.directory.node_directories import create_node_directories
from pyredis_cluster.cli.up.hosting import PreparedNodes, host_nodes
from pyredis_cluster.cli.up.options import UpRequest
from pyredis_cluster.cli.up.report import client_endpoints, complain, not_ready_message
from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.deployment.events.timeline import Event

if TYPE_CHECKING:
    from pyredis_cluster.finders.callers import Locate

_EVENTS_SHOWN = 200


@dataclass(frozen=True, slots=True)
class Suite:
    """The user's command together with the running nodes that it uses.

    `templates` defines the extra environment variables from `--env`.
    """

    command: Command
    nodes: PreparedNodes
    templates: Mapping[str, str]

    @property
    def environment(self) -> dict[str, str]:
        """The environment in which the command finds the nodes."""
        endpoints = client_endpoints(self.nodes.options, self.nodes.fleet.reports)
        return endpoints.environment(os.environ, self.templates)


@contextlib.contextmanager
def enable_call_sites(suite: Suite) -> Iterator[tuple[Suite, Locate]]:
    """Make it possible to ask the command, if it is pytest, which line of code sent a request.

    Yields a copy of `suite` with the environment variables for that, and the function that asks.
    """
    from pyredis_cluster.finders.remote_callers import RemoteCallers

    with contextlib.closing(RemoteCallers()) as callers:
        yield replace(suite, templates={**suite.templates, **callers.variables}), callers.find_caller


@contextlib.asynccontextmanager
async def start_copies(suite: Suite, count: int) -> AsyncIterator[list[Suite]]:
    """Start `count` more sets of nodes on free ports, and yield a suite for each. Raises UpError."""
    from pyredis_cluster.cli.up.nodes.local import LocalFleet

    first = suite.nodes
    copies = []
    async with contextlib.AsyncExitStack() as running:
        for _ in range(count):
            reserved = reserve_free_ports(first.options.shape, at_random=True)
            running.callback(reserved.close)
            shape = replace(first.options.shape, port=min(reserved.ports))
            options = replace(first.options, shape=shape)
            fleet = LocalFleet(
                asyncio.get_running_loop(), options, create_node_directories(options, first.directory)
            )
            nodes = replace(first, fleet=fleet, options=options)
            await nodes.start()
            running.push_async_callback(nodes.end)
            copies.append(replace(suite, nodes=nodes))
        yield copies


async def run_once(suite: Suite) -> int:
    """Run the command, and print the timeline of the nodes if it fails. Returns its exit code."""
    # The timeline is emptied at each reset, but the test that failed may have been an earlier one.
    events: deque[Event] = deque(maxlen=_EVENTS_SHOWN)
    suite.nodes.fleet.timeline.listeners.append(events.append)
    exit_code = await suite.command.run(suite.environment)
    if exit_code and events and not suite.command.interrupted_by:
        heading = "The last events" if len(events) == _EVENTS_SHOWN else "The events"
        complain("\n".join([f"\n{heading} on the nodes:", *map(str, events)]))
    return exit_code


def run_suite(
    request: UpRequest,
    words: Sequence[str],
    templates: Mapping[str, str],
    tool: Callable[[Suite], Awaitable[int]] = run_once,
) -> int:
    """Start the nodes, await `tool` in their event loop, and end them. Returns the exit code of `tool`.

    `words` is the command, and `templates` are those of further variables. If the exit code is -N, this
    process ends by signal N.
    """
    command = Command(words)

    async def with_started(nodes: PreparedNodes) -> int:
        command.pass_on_signals(otherwise=nodes.stop)
        await nodes.start()
        try:
            if command.interrupted_by:
                return -command.interrupted_by
            if nodes.fleet.problems:
                raise UpError(
                    f"{not_ready_message(nodes.options, nodes.fleet.problems)}\nRepair it under `up`."
                )
            for note in nodes.load_notes:
                complain(note)
            return await tool(Suite(command, nodes, templates))
        finally:
            await nodes.end()

    return exit_like_command(host_nodes(request, with_started))
