"""Formats requests, values and faults for the reports of both the bug search and the strict mode."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from pyredis_cluster.deployment.events.request_texts import request_text, word_text
from pyredis_cluster.execution.faults.replies import NO_TRUE_BLACK_HOLE
from pyredis_cluster.finders.faults import Fault, Requirement, Trait, kinds_with
from pyredis_cluster.finders.record.runs import Listener, Run, SentRequest
from pyredis_cluster.finders.record.secrets import sanitize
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


def sanitize_for_report(run: Run, text: str) -> str:
    """Mask the run's passwords in a text, and remove its terminal escape sequences."""
    return sanitize(text, run.passwords)


def sent_text(sent: SentRequest) -> str:
    """Format a request in one line. For EXEC, format its whole transaction."""
    return request_text(*map(list, sent.words))


def listener_text(listener: Listener) -> str:
    """Return a line that says whether a subscribed or blocked client resumed waiting after the fault."""
    verb = "did not come" if listener.is_absent else "came"
    return f"the client that waited in `{request_text(list(listener.request))}` {verb} back"


def reply_text(reply: Value) -> str:
    """Format a server's reply in one line, such as `[a b nil]`."""
    if isinstance(reply, tuple):
        return f"[{' '.join(map(reply_text, reply))}]"
    if isinstance(reply, bytes):
        return word_text(reply)
    if reply is None:
        return "nil"
    return result_text(reply)


def result_text(value: Value) -> str:
    """Return the result of a call in one line, much as Python would show it."""
    match value:
        case tuple():
            return "[" + ", ".join(map(result_text, value)) + "]"
        case Composite("dict", fields):
            items = [f"{result_text(key)}: {result_text(item)}" for key, item in fields]
            return "{" + ", ".join(items) + "}"
        case Composite("set", fields):
            members = [result_text(member) for member, _ in fields]
            return "{" + ", ".join(members) + "}"
        case Composite(kind, fields):
            attributes = [f"{name!s}={result_text(attribute)}" for name, attribute in fields]
            return f"{kind}({', '.join(attributes)})"
        case Response(status, body):
            words = body.decode(errors="replace").split() if isinstance(body, bytes) else ()
            return " ".join([str(status), *words])
        case Digest(size):
            return f"({size} bytes)"
        case ErrorReply(code):
            return code
        case int() if value.bit_length() > 1000:  # Python limits the length of decimal numbers.
            return hex(value)
        case _:
            return repr(value)


def describe_fault(run: Run, *, with_line: bool = True) -> str:
    """Describe a run's fault, as in "when the reply to request 4, `INCR n`, is lost"."""
    point = run.injection.point
    faulted_request = run.faulted_request
    if point is None or faulted_request is None:
        return f"although the fault {point} was not injected"
    request = f"request {faulted_request.number}, `{sent_text(faulted_request)}`"
    if with_line and faulted_request.caller.line:
        request += f" ({faulted_request.caller.line})"
    clause = point.fault.text.format(f"{request},", when=run.injection.when.value)
    return "when " + clause.removesuffix(",")  # The request may end the clause.


def untried_kinds_notes(chosen: Collection[str], possible: Collection[str], *, for_run: bool) -> list[str]:
    """Return notes on the `chosen` kinds of faults that applied to no request, and on how to enable them.

    `possible` has the kinds that did apply. With `for_run`, the notes name options of `pyredis-cluster run`
    instead of fixtures. A further note says if this system cannot really drop packets.
    """
    lines = []
    for need, kinds in unmet_requirements(chosen, possible).items():
        line = f"Not tried: {', '.join(kinds)}. Requires {need.what}."
        option = need.for_run if for_run else need.for_python
        if option:
            line += f" Use {option}."
        lines.append(line)
    if not CAN_DROP and any(kind in possible for kind in kinds_with(Trait.SILENT)):
        lines.append(NO_TRUE_BLACK_HOLE)
    return lines


def unmet_requirements(chosen: Collection[str], possible: Collection[str]) -> dict[Requirement, list[str]]:
    """Return the chosen kinds of faults that applied to no request, grouped by what they would need."""
    unmet: dict[Requirement, list[str]] = {}
    for fault in Fault:
        need = fault.need
        if need is None or fault.kind not in chosen or fault.kind in possible:
            continue
        # If `dead` applies, the servers can fail over, so `lost_write` can only lack a write.
        if fault is Fault.LOST_WRITE and Fault.DEAD.kind in possible:
            need = Requirement("a request that changes data")
        kinds = unmet.setdefault(need, [])
        if fault.kind not in kinds:
            kinds.append(fault.kind)
    return unmet
