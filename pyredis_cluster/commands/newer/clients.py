"""Changes to CLIENT."""

from __future__ import annotations

from pyredis_cluster.commands.client_control import KILL_FILTERS, ClientFilter, kill_clients, kill_filter
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.help import with_help
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import Reply

clients = Additions("connection")

_BAD_AGE = CommandError("ERR maxage is not an integer or out of range")
_AGE_NOT_POSITIVE = CommandError("ERR maxage should be greater than 0")
_FILTERS = f"{KILL_FILTERS} | [MAXAGE maxage:integer@7.4.0,valkey-8.0.0]"


@clients.since(
    "7.4.0,valkey-8.0.0",
    "CLIENT KILL",
    syntax=f"filter=<old-format~ip:port@-2.8.12 | new-format=<{_FILTERS}> ...>",
    history="`MAXAGE` is a filter.",
)
def client_kill(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT KILL with the filter `MAXAGE seconds`, which matches connections of at least that age."""
    return kill_clients(call, argv, _filter_or_age)


def _filter_or_age(call: Call, option: bytes, value: bytes) -> ClientFilter:
    """A filter of CLIENT KILL in Redis 7.4: MAXAGE, or one that older versions also know."""
    if option != b"MAXAGE":
        return kill_filter(call, option, value)
    age_s = integer(value, _BAD_AGE)
    if age_s <= 0:
        raise _AGE_NOT_POSITIVE
    now_s = call.now_ms // 1000
    return lambda session: now_s - session.created_ms // 1000 >= age_s


_MORE_FILTERS = """
    * ID <client-id>
      Kill connections by client id.
    * MAXAGE <maxage>
      Kill connections older than the specified age.
"""
clients.since(
    "7.4.0,valkey-8.0.0",
    "CLIENT HELP",
    wrap=with_help("      Skip killing current connection (default: yes).", _MORE_FILTERS),
)
