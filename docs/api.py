"""The reference of the testing API, made from its signatures and docstrings."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from docs.markup import table
from pyredis_cluster import (
    Cluster,
    ClusterCheck,
    SentinelGroup,
    Server,
    SimulatedWorld,
    async_try_interleavings,
    entra_token,
    try_faults,
    try_interleavings,
    virtual_time,
)
from pyredis_cluster.deployment.events.timeline import Event
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.options.declaration import list_options, omit
from pyredis_cluster.deployment.options.spec import PythonSpec
from pyredis_cluster.deployment.time.clock import Clock
from pyredis_cluster.diagnosis.event_kinds import KINDS
from pyredis_cluster.testing import TrafficLine, TrafficRecording, plugin
from pyredis_cluster.testing.fixtures.ini import SPECS
from pyredis_cluster.testing.handles import (
    awaitable,
    blocking,
)
from pyredis_cluster.testing.handles.remote import RemoteNode
from pyredis_cluster.testing.simulation.world import ConfiguredHost

_ABOUT = """\
What tests in Python can call. [The manual](../index.md) shows it in use.

Inside a running event loop, use `async with` and `await`. Elsewhere, use `with`: the same methods then return
when they are done, without `await`. Fixtures give blocking objects unless their name begins with `async_`.
Blocking objects make blocking clients of redis-py, and the others asynchronous clients.

Import the functions, classes and [exceptions](#exceptions) from `pyredis_cluster`. For annotations,
`pyredis_cluster.testing` has the types that fixtures give,
such as `BlockingServer`, `BlockingCluster` and `AwaitableCluster`."""

_ABOUT_EXCEPTIONS = """\
Import the first four from `pyredis_cluster`. The last four are Python's own. `except redis.RedisError`
catches none of these."""

_EXCEPTIONS = {
    "StartError": "Servers cannot start, for example because a port is taken, or initial data is malformed."
    " The message names the cause. A fixture fails its test with that message.",
    "CommandError": "A node refuses an operation, such as a failover or the move of a slot. The message is"
    " its error reply, and `code` is the first word of that, as bytes.",
    "DeadlockError": "A test in virtual time waits for something that never happens, or exceeds its time"
    " limit. The message says where each task waits. It is a `RuntimeError`.",
    "ConfigFileError": "`SimulatedWorld.configured_host` gets an invalid configuration file.",
    "hiredis.ReplyError": "A command that `run` has sent gets an error reply. Clients from `client()` raise"
    " the errors of redis-py.",
    "ValueError": "An option or argument is wrong, or does not fit these servers or their version.",
    "LookupError": "No running node fits, for example as the owner of a slot. Tracebacks show its"
    " subclass `MissingError`.",
    "RuntimeError": "An operation is not possible now, for example on a node that is down.",
    "TimeoutError": "The nodes have not reached the awaited state in time.",
}

_HANDLES: dict[str, tuple[type, type]] = {
    "Server": (blocking.BlockingServer, awaitable.AwaitableServer),
    "Cluster": (blocking.BlockingCluster, awaitable.AwaitableCluster),
    "SentinelGroup": (blocking.BlockingSentinelGroup, awaitable.AwaitableSentinelGroup),
    "Node": (blocking.BlockingNode, awaitable.AwaitableNode),
    "ClusterNode": (blocking.BlockingClusterNode, awaitable.AwaitableClusterNode),
    "NodeFaults": (NodeFaults, NodeFaults),
    "SlotMigration": (blocking.BlockingSlotMigration, awaitable.AwaitableSlotMigration),
    "Clock": (blocking.BlockingClock, awaitable.AwaitableClock),
}
"""The sections of the page, each with the types that blocking and asynchronous fixtures give."""

_MADE_BY_USERS = {each.__name__: each for each in (Server, Cluster, SentinelGroup)}

_SHARED_OPTIONS = list_options(PythonSpec)
"""The options that all classes of `_MADE_BY_USERS` have."""
_OPTIONS = list_options(*SPECS.values())

_LINE_LENGTH = 88

_TEXTS = {
    "Node": """\
One server in the test's own process. The object stays valid when the server is killed and started again. Its
files are kept in memory, even while it is down, unless `config` has `dir`.""",
    "ClusterNode": "A node of a cluster.",
    "Clock": inspect.getdoc(Clock),
}

_ATTRIBUTES = {
    "SentinelGroup": {"master_name": "The name under which the sentinels know the primary."},
    "Node": {
        "address": "The address for clients, as `host:port`.",
        "host": "The host for clients.",
        "port": "The port for clients.",
    },
    "SlotMigration": {
        "slot": "The number of the slot.",
        "source": "The node that the slot leaves.",
        "target": "The node that gets the slot.",
    },
}
"""The members that have no docstring, because they are plain attributes."""


def reference() -> str:
    """Return the text of docs/reference/api.md, the reference of the testing API."""
    parts = ["# Testing API", _ABOUT, "## Fixtures", _fixtures()]
    parts += ["## Shared options", *_shared_options()]
    parts += ["## `virtual_time`", _signature(virtual_time, "virtual_time"), _text(virtual_time)]
    for function in (try_faults, try_interleavings, async_try_interleavings, entra_token):
        signature = _signature(function, function.__name__, is_awaited=inspect.iscoroutinefunction(function))
        parts += [f"## `{function.__name__}`", signature, _text(function)]
    parts += ["## `ClusterCheck`", _signature(ClusterCheck, "ClusterCheck"), _text(ClusterCheck)]
    parts += _members("ClusterCheck", ClusterCheck, "report")
    for title, types in _HANDLES.items():
        parts += _section(title, *types)
    parts += ["## `Event`", _text(Event), _event_kinds()]
    parts += ["## `TrafficRecording`", _text(TrafficRecording)]
    parts += _members("TrafficRecording", TrafficRecording, "commands", "lines", "round_trips")
    parts += ["## `TrafficLine`", _text(TrafficLine)]
    parts += _simulated_world()
    rows = ((f"`{name}`", text) for name, text in _EXCEPTIONS.items())
    parts += ["## Exceptions", _ABOUT_EXCEPTIONS, table(("exception", "when it is raised"), rows)]
    return "\n\n".join(parts) + "\n"


def _event_kinds() -> str:
    rows = (
        f"| `{kind}` | `{text.replace(':g}', '}')}` | {meaning} |" for kind, (text, meaning) in KINDS.items()
    )
    about = (
        "The names in braces are the fields. Those in square brackets may be missing. Nodes are `host:port`."
    )
    return "\n".join((about, "", "| kind | text | meaning |", "|---|---|---|", *rows))


def _fixtures() -> str:
    return "\n".join(
        f"* `{name}`: {' '.join(_text(value).split())}"
        for name, value in vars(plugin).items()
        if type(value).__name__ == "FixtureFunctionDefinition" and name[0] != "_"
    )


def _simulated_world() -> Iterator[str]:
    yield "## `SimulatedWorld`"
    yield _signature(SimulatedWorld, "SimulatedWorld")
    yield f"{_text(SimulatedWorld)} See [the example](../tasks/time.md#a-simulated-world)."
    yield from _members("SimulatedWorld", SimulatedWorld, "close", "configured_host", "host", "run", "until")
    yield "## `ConfiguredHost`"
    yield "A machine of a `SimulatedWorld`. It has `config_text` only if `configured_host` has made it."
    yield from _members(
        "ConfiguredHost", ConfiguredHost, "config_text", "kill", "lose_power", "start", "stop"
    )


def _members(title: str, kind: type, *names: str) -> Iterator[str]:
    for name in names:
        member = getattr(kind, name)
        yield _member(title, name, member, is_awaited=inspect.iscoroutinefunction(member))


def _member(title: str, name: str, member: object, *, is_awaited: bool) -> str:
    """Return a heading that can be linked to, the signature or type, and the whole docstring."""
    parts = [f"### `{title}.{name}`"]
    if inspect.isfunction(member):
        parts.append(_signature(member, name, is_awaited=is_awaited))
    elif isinstance(member, property):
        parts.append(_code_block(f"{name}: {member.fget.__annotations__['return']}"))
    return "\n\n".join([*parts, _ATTRIBUTES.get(title, {}).get(name) or _text(member)])


def _section(title: str, handle: type, asynchronous: type) -> Iterator[str]:
    yield f"## `{title}`"
    if made := _MADE_BY_USERS.get(title):
        yield _text(made)
        yield _option_table(made, omit(inspect.signature(made).parameters, _SHARED_OPTIONS))
        yield "See also the [shared options](#shared-options)."
    else:
        yield _TEXTS.get(title) or _text(handle)
    left_out = {"behind"}
    if issubclass(handle, RemoteNode) and title != "Node":
        yield "It has all members of [`Node`](#node), and these:"
        left_out = set(dir(blocking.BlockingNode))
    members = dict.fromkeys(_ATTRIBUTES.get(title, ())) | {
        name: member
        for name, member in inspect.getmembers_static(handle)
        if name[0] != "_" and name not in left_out
    }
    yield ", ".join(f"[`{name}`](#{title.lower()}{name})" for name in sorted(members))
    for name in sorted(members):
        is_awaited = inspect.iscoroutinefunction(getattr(asynchronous, name, None))
        yield _member(title, name, members[name], is_awaited=is_awaited)


def _shared_options() -> Iterator[str]:
    yield "`Server`, `Cluster` and `SentinelGroup` accept these keyword arguments, and so do their markers."
    yield _option_table(Server, _SHARED_OPTIONS)


def _option_table(kind: type, names: Iterable[str]) -> str:
    options = [inspect.signature(kind).parameters[name] for name in names]
    rows = [(f"`{o.name}`", f"`{o.annotation}`", f"`{o.default!r}`", _OPTIONS[o.name].help) for o in options]
    return table(("option", "type", "default", "meaning"), rows)


def _signature(function: Callable[..., Any], name: str, *, is_awaited: bool = False) -> str:
    """Return a code block with the signature. If that is long, each parameter gets a line."""
    signature = inspect.signature(function)
    words = []
    is_after_star = False
    for parameter in signature.parameters.values():
        if parameter.name == "self":
            continue
        if parameter.kind is parameter.KEYWORD_ONLY and not is_after_star:
            words.append("*")
        is_after_star = parameter.kind in (parameter.KEYWORD_ONLY, parameter.VAR_POSITIONAL)
        # Remove the quotes around annotations, which come from `from __future__ import annotations`.
        words.append(re.sub(r": '([^']*)'", r": \1", str(parameter)))
    start = f"await {name}(" if is_awaited else f"{name}("
    end = ")" if inspect.isclass(function) else f") -> {signature.return_annotation}"
    code = start + ", ".join(words) + end
    if len(_public_types(code)) > _LINE_LENGTH:
        code = "\n".join([start, *(f"    {word}," for word in words), end])
    return _code_block(code)


def _code_block(code: str) -> str:
    return f"```python\n{_public_types(code)}\n```"


def _public_types(code: str) -> str:
    """Name the types of handles as the headings of the page do."""
    return code.replace("Blocking", "").replace("_ClusterNodeT", "ClusterNode").replace("_NodeT", "Node")


def _text(value: object) -> str:
    return inspect.getdoc(value) or ""
