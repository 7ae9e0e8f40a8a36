"""Django's test client, and the database transaction around a test."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import (
    NO_ROW_LOCKS,
    Framework,
    Outcome,
    ThreadSetUp,
    http_outcome,
)
from pyredis_cluster.finders.points import NotReachedError


class Django(Framework):
    """Only the test's own database connection sees the rows of its transaction."""

    packages = ("django",)
    result_class = "HttpResponseBase"
    client_class = "RequestFactory"

    def outcome_of(self, result: Any) -> Outcome:
        return http_outcome(result.status_code, result, b"".join(vars(result).get("_container", ())))

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        twin = copy.copy(client)
        twin.cookies = copy.deepcopy(client.cookies)
        return twin

    @contextlib.contextmanager
    def overlapping(self) -> Iterator[ThreadSetUp]:
        """Share the connections that are in a transaction, and roll them back afterwards."""
        is_used = "django.db.models" in sys.modules and sys.modules["django.conf"].settings.configured
        if not is_used or asyncio._get_running_loop():
            yield contextlib.nullcontext
            return
        db = sys.modules["django.db"]
        shared = [each for each in db.connections.all() if each.in_atomic_block]

        @contextlib.contextmanager
        def connected() -> Iterator[None]:
            for each in shared:
                db.connections[each.alias] = each
            yield
            for each in set(db.connections.all()).difference(shared):
                each.close()

        queries, locked = db.models.QuerySet, []
        usual_lock = queries.select_for_update

        def lock(query: Any, *args: Any, **options: Any) -> Any:
            locked.append(db.connections[query.db])
            return usual_lock(query, *args, **options)

        with contextlib.ExitStack() as undoing, patch.object(queries, "select_for_update", lock):
            for each in shared:
                each.inc_thread_sharing()
                undoing.callback(each.dec_thread_sharing)
                undoing.enter_context(db.transaction.atomic(each.alias))
                undoing.callback(each.set_rollback, True)
            yield connected
        if any(each in shared or not each.features.has_select_for_update for each in locked):
            raise NotReachedError(NO_ROW_LOCKS)
