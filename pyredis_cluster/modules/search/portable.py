"""Encodes the result of a shard for the node that has asked for it, as JSON with marks for other types."""

from __future__ import annotations

import json
from typing import Any

from pyredis_cluster.modules.search.pipeline.values import Several


def encoded(value: Any) -> bytes:
    """Bytes, texts, numbers, lists, tuples, dicts and `Several`. Other tuples are decoded as lists."""
    return json.dumps(_marked(value)).encode()


def decoded(data: bytes) -> Any:
    """The value that `encoded` was given. Raises ValueError."""
    return json.loads(data, object_hook=_unmarked)


def _marked(value: Any) -> Any:
    if isinstance(value, bytes):
        return {"bytes": value.decode("latin-1")}
    if isinstance(value, Several):
        return {"several": list(map(_marked, value))}
    if isinstance(value, dict):
        return {"pairs": [[_marked(key), _marked(each)] for key, each in value.items()]}
    return list(map(_marked, value)) if isinstance(value, list | tuple) else value


def _unmarked(marked: dict[str, Any]) -> Any:
    match marked:
        case {"bytes": str(text)}:
            return text.encode("latin-1")
        case {"several": [first, shown]}:
            return Several(first, shown)
        case {"pairs": list(pairs)}:
            return dict(pairs)
    raise ValueError("unknown mark")
