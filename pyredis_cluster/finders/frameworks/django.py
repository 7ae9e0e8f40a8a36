"""Django's test client, and the database transaction around a test."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import (
    NO_ROW_LOCKS,
    CallOutcome,
    Framework,
    ThreadSetUp,
    http_outcome,
)
from pyredis_cluster.finders.points import NotReachedError


class Django(Framework):
    """The adapter for Django.

    A test usually runs in a transaction, whose rows only its own database connection can see. So overlapping
    calls share that connection.
    """

    packages = ("django",)
    result_class = "HttpResponseBase"
    client_class = "RequestFactory"

    def read_outcome(self, result: Any) -> CallOutcome:
        chunks = vars(result).get("_container", ())  # A streaming response has none.
        return http_outcome(result.status_code, headers=result, body=b"".join(chunks))

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        client_copy = copy.copy(client)
        client_copy.cookies = copy.deepcopy(client.cookies)
        return client_copy

    @contextlib.contextmanager
    def allow_overlap(self) -> Iterator[ThreadSetUp]:
        """Let other threads use the test's open database transactions, and roll back their writes on exit.

        Raises NotReachedError if the calls took row locks that have no effect in this setup.
        """
        is_used = "django.db.models" in sys.modules and sys.modules["django.conf"].settings.configured
        if not is_used or asyncio._get_running_loop():
            yield contextlib.nullcontext
            return
        db = sys.modules["django.db"]
        shared = [connection for connection in db.connections.all() if connection.in_atomic_block]
        with _share_and_roll_back(db, shared), _record_row_locks(db) as locking_connections:
            yield partial(_use_shared_connections, db, shared)
        for connection in locking_connections:
            # A row lock cannot separate calls that share a connection, or whose database has no such locks.
            if connection in shared or not connection.features.has_select_for_update:
                raise NotReachedError(NO_ROW_LOCKS)


@contextlib.contextmanager
def _share_and_roll_back(db: Any, connections: list[Any]) -> Iterator[None]:
    """Let any thread use these connections, and roll back their new writes on exit."""
    with contextlib.ExitStack() as cleanup:
        for connection in connections:
            connection.inc_thread_sharing()
            cleanup.callback(connection.dec_thread_sharing)
            cleanup.enter_context(db.transaction.atomic(connection.alias))
            cleanup.callback(connection.set_rollback, True)
        yield


@contextlib.contextmanager
def _record_row_locks(db: Any) -> Iterator[list[Any]]:
    """Yield a list that collects the connection of each `select_for_update` in the block."""
    connections: list[Any] = []
    original_select_for_update = db.models.QuerySet.select_for_update

    def select_for_update(query: Any, *args: Any, **options: Any) -> Any:
        connections.append(db.connections[query.db])
        return original_select_for_update(query, *args, **options)

    with patch.object(db.models.QuerySet, "select_for_update", select_for_update):
        yield connections


@contextlib.contextmanager
def _use_shared_connections(db: Any, shared: list[Any]) -> Iterator[None]:
    """Make this thread use the `shared` connections, and close its other ones on exit."""
    for connection in shared:
        db.connections[connection.alias] = connection
    yield
    for connection in set(db.connections.all()).difference(shared):
        connection.close()
