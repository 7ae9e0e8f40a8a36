"""Makes a client of a single cluster node raise `MovedError` and `AskError` for redirections."""

from __future__ import annotations

from typing import Any


def raise_cluster_errors(client: Any, parser: type[Any] | None) -> None:
    """Have a redis-py client raise `AskError`, `MovedError` and so on instead of `ResponseError`.

    Since version 6 of redis-py, every client does so. In older versions this needs `parser`, the parser class
    of cluster clients.
    """
    if parser is not None:
        client.connection_pool.connection_kwargs.setdefault("parser_class", parser)
