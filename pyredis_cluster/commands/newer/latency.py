"""Changes to LATENCY."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.protocol.reply import Reply, Verbatim

latency = Additions("server")

_MANUAL = b"redis.io/docs/latest/operate/oss_and_stack/management/optimization/"


def _with_new_link(handler: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        return Verbatim(handler(call, argv).text.replace(b"redis.io/topics/", _MANUAL))

    return run


latency.since("8.0.0", "LATENCY DOCTOR", wrap=_with_new_link)
