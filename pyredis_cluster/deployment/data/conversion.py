"""Rewrites the files of a server: for another version, or for keys that it got without a command."""

from __future__ import annotations

import contextlib
import math
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import StartError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


async def wait_for_background_job(server: Server) -> None:
    """Wait until the server writes no dump and no AOF base file."""
    await until(lambda: not server.background.is_active, math.inf, "")


async def rewrite_files(server: Server) -> None:
    """Write the dump and the AOF that a server has anew, in the format of its version. Raises StartError."""
    await wait_for_background_job(server)
    path = server.config.path("dbfilename")
    if server.disk.exists(path) and not server.persistence.save():
        raise StartError(f"Cannot write {path}. The log of the server has the cause.")
    if not server.append_only.is_enabled:
        return
    with contextlib.suppress(CommandError):
        server.append_only.rewrite(in_transaction=False)
    await wait_for_background_job(server)
    if server.append_only.has_rewrite_failed:
        raise StartError(
            f"Cannot write the AOF in {server.config.text('dir')}. The log of the server has the cause."
        )
