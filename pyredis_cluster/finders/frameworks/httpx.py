"""httpx's clients, which include the `TestClient` of Starlette and FastAPI, and those of requests."""

from __future__ import annotations

import copy
from typing import Any

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, http_outcome


class Httpx(Framework):
    """The adapter for httpx and requests. Inside `with`, a `TestClient` uses a single event loop."""

    packages = ("httpx", "httpx2", "requests")
    result_class = "Response"
    client_class = "BaseClient"

    def read_outcome(self, result: Any) -> CallOutcome:
        return http_outcome(result.status_code or 0, result.headers, vars(result).get("_content"))

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        client_copy = copy.copy(client)
        client_copy.cookies = client.cookies  # The setter makes a copy.
        if blocks_loop and getattr(client, "portal", None):  # Give each request its own loop, like a worker.
            client_copy.portal = None
            client_copy._transport = copy.copy(client._transport)
            client_copy._transport.portal_factory = client_copy._portal_factory
        return client_copy
