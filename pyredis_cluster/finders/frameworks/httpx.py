"""httpx's clients, which include the `TestClient` of Starlette and FastAPI, and those of requests."""

from __future__ import annotations

import copy
from typing import Any

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, http_outcome


class Httpx(Framework):
    """The adapter for httpx and requests, and for the `TestClient` of Starlette and FastAPI."""

    packages = ("httpx", "httpx2", "requests")
    result_class = "Response"
    client_class = "BaseClient"

    def read_outcome(self, result: Any) -> CallOutcome:
        return http_outcome(result.status_code or 0, result.headers, vars(result).get("_content"))

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        client_copy = copy.copy(client)
        client_copy.cookies = client.cookies  # The setter makes a copy.
        # Inside `with`, a `TestClient` runs all requests in one event loop, its `portal`. Blocking requests
        # cannot overlap there, so give each its own loop, as separate worker processes would.
        if blocks_loop and getattr(client, "portal", None):
            client_copy.portal = None
            client_copy._transport = copy.copy(client._transport)
            client_copy._transport.portal_factory = client_copy._portal_factory
        return client_copy
