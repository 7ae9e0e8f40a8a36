"""aiohttp's client, as used with its test server."""

from __future__ import annotations

from typing import Any

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, http_outcome


class Aiohttp(Framework):
    """The adapter for aiohttp's client.

    `client.post` returns a wrapper around the request's coroutine. The tracer skips the wrapper's methods.
    """

    packages = ("aiohttp",)
    result_class = "ClientResponse"
    transparent = ("_BaseRequestContextManager.__aenter__", "_BaseRequestContextManager.send")

    def read_outcome(self, result: Any) -> CallOutcome:
        body = result._body
        if not body:  # The test has not read the body yet, so it must stay in the buffer.
            body = b"".join(getattr(result.content, "_buffer", ()))
        return http_outcome(result.status, result.headers, body)
