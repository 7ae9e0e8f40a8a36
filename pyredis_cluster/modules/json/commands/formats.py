"""Nodes as replies of their own types instead of text: for JSON.RESP, and for the option FORMAT of RESP3."""

from __future__ import annotations

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.documents import Node
from pyredis_cluster.modules.json.numbers import wrapped
from pyredis_cluster.modules.json.text import compact
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import FALSE, TRUE, Reply, Status

_NEEDS_RESP3 = "ERR FORMAT argument is not supported on RESP2"
_UNKNOWN_FORMAT = "ERR wrong reply format"


def format_in(call: Call, word: bytes, default: bytes) -> bytes:
    """The argument of FORMAT in upper case. `default` is the command's name for replies as text."""
    if call.resp != 3:
        raise CommandError(_NEEDS_RESP3)
    if word.upper() not in (default, b"EXPAND1", b"EXPAND"):
        raise CommandError(_UNKNOWN_FORMAT)
    return word.upper()


def expanded(node: Node, reply_format: bytes) -> Reply:
    """A node in the types of RESP3. With EXPAND1, strings, arrays and objects are JSON text."""
    if isinstance(node, bool):
        return TRUE if node else FALSE
    if isinstance(node, (dict, list, str)) and reply_format != b"EXPAND":
        return compact(node)
    if isinstance(node, dict):
        return {name: expanded(each, reply_format) for name, each in node.items()}
    if isinstance(node, list):
        return [expanded(each, reply_format) for each in node]
    return wrapped(node) if isinstance(node, int) else node


def flattened(node: Node) -> Reply:
    """A node as JSON.RESP returns it."""
    if isinstance(node, bool):
        return Status(compact(node))
    if isinstance(node, dict):
        return [Status(b"{"), *(part for name, each in node.items() for part in (name, flattened(each)))]
    if isinstance(node, list):
        return [Status(b"["), *map(flattened, node)]
    return wrapped(node) if isinstance(node, int) else node
