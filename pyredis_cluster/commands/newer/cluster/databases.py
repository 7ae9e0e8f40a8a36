"""Valkey 9 has numbered databases in a cluster. A slot spans all of them."""

from __future__ import annotations

from pyredis_cluster.commands.database_index import database_at, database_index
from pyredis_cluster.commands.generic import move_in_any_mode
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.reply import OK, Reply

databases = Additions("cluster")
databases.since("valkey-9.0.0", "MOVE")(move_in_any_mode)


@databases.since("valkey-9.0.0", "SELECT")
def select(call: Call, argv: list[bytes]) -> Reply:
    """SELECT index

    `OK`: this connection now uses that database. Raises an error if there is no such database.
    """
    call.db = database_at(call.keyspace, database_index(argv[1]))
    return OK
