"""aiohttp's client, as used with its test server."""

from __future__ import annotations

from typing import Any

from pyredis_cluster.finders.frameworks.base import Framework, Outcome, http_outcome


class Aiohttp(Framework):
    """`client.post` returns a wrapper around the coroutine that makes the request."""

    packages = ("aiohttp",)
    result_class = "ClientResponse"
    transparent = tuple(f"_BaseRequestContextManager.{name}" for name in ("__aenter__", "send"))

    def outcome_of(self, result: Any) -> Outcome:
        # The test has not read the body yet, so it must stay in the buffer.
        return http_outcome(
            result.status, result.headers, result._body or b"".join(getattr(result.content, "_buffer", ()))
        )
