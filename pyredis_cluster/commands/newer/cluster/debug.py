"""Valkey's subcommands of DEBUG that switch parts of the cluster bus off, for tests."""

from __future__ import annotations

from pyredis_cluster.commands.newer.cluster import newer_node
from pyredis_cluster.commands.newer.debug import with_subcommands
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import OK, Reply

debug = Additions("server")


def _switch(since: str, name: str, setting: str, summary: str) -> None:
    """Declare `DEBUG name <0|1>`, which sets a field of `ClusterSettings`."""

    def run(older: Handler, call: Call, argv: list[bytes]) -> Reply:
        if len(argv) != 3 or argv[1].upper() != name.encode():
            return older(call, argv)
        if call.server.cluster is not None:
            newer_node(call).set_debug_switch(setting, bool(integer_or_none(argv[2])))
        return OK

    debug.since(since, "DEBUG", wrap=with_subcommands(run, f"{name} <0|1>\n    {summary}"))


_switch(
    "valkey-8.0.0",
    "CLOSE-CLUSTER-LINK-ON-PACKET-DROP",
    "closes_link_on_drop",
    "Close a link when DROP-CLUSTER-PACKET-FILTER drops a message on it.",
)
_switch(
    "valkey-8.1.0",
    "DISABLE-CLUSTER-RANDOM-PING",
    "skips_random_pings",
    "Do not ping a random node each second.",
)
_switch(
    "valkey-9.0.0",
    "DISABLE-CLUSTER-RECONNECTION",
    "skips_reconnecting",
    "Do not open links to other nodes.",
)
