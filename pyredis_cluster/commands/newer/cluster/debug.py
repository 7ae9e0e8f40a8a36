"""Valkey's subcommands of DEBUG that switch parts of the cluster bus off, for tests."""

from __future__ import annotations

from pyredis_cluster.commands.newer.cluster import newer_node
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import OK, Reply, Status

debug = Additions("server")


def _switch(since: str, name: bytes, setting: str, summary: bytes) -> None:
    """Declare `DEBUG name <0|1>`, which sets a field of `ClusterSettings`."""

    def wrap(older: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            if len(argv) == 3 and argv[1].upper() == name:
                if call.server.cluster is not None:
                    newer_node(call).set_debug_switch(setting, bool(integer_or_none(argv[2])))
                return OK
            reply = older(call, argv)
            if len(argv) == 2 and argv[1].lower() == b"help":
                return [*reply[:-2], Status(name + b" <0|1>"), Status(b"    " + summary), *reply[-2:]]
            return reply

        return run

    debug.since(since, "DEBUG", wrap=wrap)


_switch(
    "valkey-8.0.0",
    b"CLOSE-CLUSTER-LINK-ON-PACKET-DROP",
    "closes_link_on_drop",
    b"Close a link when DROP-CLUSTER-PACKET-FILTER drops a message on it.",
)
_switch(
    "valkey-8.1.0",
    b"DISABLE-CLUSTER-RANDOM-PING",
    "skips_random_pings",
    b"Do not ping a random node each second.",
)
_switch(
    "valkey-9.0.0",
    b"DISABLE-CLUSTER-RECONNECTION",
    "skips_reconnecting",
    b"Do not open links to other nodes.",
)
