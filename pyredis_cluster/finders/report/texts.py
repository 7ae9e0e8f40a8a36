"""The words for requests, values and faults, which the reports of the search and the strict mode share."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from pyredis_cluster.deployment.events.request_texts import request_text, word_text
from pyredis_cluster.execution.faults.replies import NO_TRUE_BLACK_HOLE
from pyredis_cluster.finders.faults import Fault, Need, Trait, kinds_with
from pyredis_cluster.finders.record.runs import Listener, Run, Sent
from pyredis_cluster.finders.record.secrets import quotable
from pyredis_cluster.finders.values import Composite, Digest, ErrorReply, Response, Value
from pyredis_cluster.server.faults.packets import CAN_DROP

RESENT: Final = ": the client sent it again"
CACHED_RESULTS: Final = (
    "No fault was tried. Does the test send its requests only the first time? "
    "A cache of results has that effect: `go test` needs -count=1, and Gradle --rerun."
)
NO_REQUESTS: Final = (
    "No fault was tried, because no test sent a request to a server of pyredis-cluster. Do the tests use a"
    " mock, or another Redis on a fixed port? For a fixed port, pass --redis-server-port to pytest, or"
    " --port to `run`."
)


def quoted(run: Run, text: str) -> str:
    """A text of the user, as the report of a run may show it."""
    return quotable(text, run.passwords)


def sent_text(sent: Sent) -> str:
    """A request, or for EXEC its transaction."""
    return request_text(*map(list, sent.words))


def listener_text(listener: Listener) -> str:
    """Whether a client has waited again after the fault."""
    verb = "did not come" if listener.is_absent else "came"
    return f"the client that waited in `{request_text(list(listener.request))}` {verb} back"


def reply_text(reply: Value) -> str:
    """A reply in one line."""
    if isinstance(reply, tuple):
        return f"[{' '.join(map(reply_text, reply))}]"
    return word_text(reply) if isinstance(reply, bytes) else "nil" if reply is None else result_text(reply)


def result_text(value: Value) -> str:
    """The result of a call in one line, much as Python would show it."""
    match value:
        case tuple():
            text = f"[{', '.join(map(result_text, value))}]"
        case Composite("dict", fields):
            text = f"{{{', '.join(f'{result_text(name)}: {result_text(each)}' for name, each in fields)}}}"
        case Composite("set", fields):
            text = f"{{{', '.join(result_text(member) for member, _ in fields)}}}"
        case Composite(kind, fields):
            text = f"{kind}({', '.join(f'{name!s}={result_text(each)}' for name, each in fields)})"
        case Response(status, body):
            words = body.decode(errors="replace").split() if isinstance(body, bytes) else ()
            text = " ".join([str(status), *words])
        case Digest(size):
            text = f"({size} bytes)"
        case ErrorReply(code):
            text = code
        case _:
            text = hex(value) if isinstance(value, int) and value.bit_length() > 1000 else repr(value)
    return text


def condition_of(run: Run, *, with_line: bool = True) -> str:
    """The fault of a run in words, such as "when the reply to request 4, `INCR n` (shop.py:31), is lost"."""
    point, hit = run.injection.point, run.hit
    if point is None or hit is None:
        return f"although the fault {point} has not happened"
    line = hit.caller.line if with_line else ""
    request = f"request {hit.number}, `{sent_text(hit)}`{f' ({line})' if line else ''},"
    return "when " + point.fault.text.format(request, when=run.injection.when.value).removesuffix(",")


def notes_on(chosen: Collection[str], possible: Collection[str], *, for_run: bool) -> list[str]:
    """Lines on the `chosen` kinds that were not `possible` at any request, or are weaker on this system."""
    missing: dict[Need, dict[str, None]] = {}
    for fault in Fault:
        lacks_write = fault is Fault.LOST_WRITE and Fault.DEAD.kind in possible
        need = Need("a request that changes data") if lacks_write else fault.need
        if need is not None and fault.kind in chosen and fault.kind not in possible:
            missing.setdefault(need, {})[fault.kind] = None
    lines = []
    for need, kinds in missing.items():
        option = need.for_run if for_run else need.for_python
        lines.append(f"Not tried: {', '.join(kinds)}. Requires {need.what}.{option and f' Use {option}.'}")
    is_weaker = not CAN_DROP and any(kind in possible for kind in kinds_with(Trait.SILENT))
    return lines + [NO_TRUE_BLACK_HOLE] * is_weaker
