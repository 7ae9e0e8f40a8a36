"""Makes a client of a single cluster node raise `MovedError` and `AskError` for redirections."""

from __future__ import annotations

from typing import Any


def raise_cluster_errors(client: Any, parser: type[Any] | None) -> None:
    """Make a redis-py client raise `AskError`, `MovedError` and so on instead of a plain `ResponseError`.

    Since redis-py 6, every client does so, and `parser` may be None. Older versions need `parser`, the parser
    class of their cluster clients.
    """
    if parser is not None:
        client.connection_pool.connection_kwargs.setdefault("parser_class", parser)
