"""Reads from a stack how the application uses a pipeline of redis-py or valkey-py.

A server cannot see that: it gets the same requests from a pipeline and from single calls.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from pyredis_cluster.finders.pipeline_calls import find_method_calls
from pyredis_cluster.finders.project import package_of
from pyredis_cluster.finders.stacks import Stack

_LIBRARIES: Final = ("redis", "valkey")
_MAX_FRAMES: Final = 4
"""The number of the application's innermost functions in which to look for calls of a pipeline's methods."""
_DELEGATING_METHODS: Final = {"sort_ro": "sort", "scan_iter": "scan", "client_list_iter": "client_list"}
"""Methods that call another method, and are refused if that one is."""
FOR_ONE_KEY: Final = frozenset({"delete", "unlink"})
"""Methods that a cluster pipeline refuses only for several keys."""


class Pipeline(NamedTuple):
    """The pipeline of a single server's client that has sent a request.

    `script_digests` are the SHA-1 digests of the registered scripts that were called with it.
    `refused_calls` are the methods that the application calls on it, and that a cluster pipeline refuses.
    `cluster_refuses_evalsha` says whether the cluster pipeline of the same library refuses `evalsha()`.
    """

    script_digests: Sequence[str]
    refused_calls: Sequence[str]
    cluster_refuses_evalsha: bool


def find_pipeline(stack: Stack, calling_frames: Stack) -> Pipeline | None:
    """Return the pipeline that is sending in this stack, or None. That of a cluster client does not count.

    `calling_frames` are those of the application's functions that run the pipeline, innermost first.
    """
    for frame in stack:
        library = package_of(frame)
        if library not in _LIBRARIES or not frame.f_code.co_qualname.startswith("Pipeline."):
            continue
        pipeline: Any = frame.f_locals.get("self")
        if not hasattr(pipeline, "scripts"):
            continue
        refused = _refused_methods(pipeline, library, is_async=".asyncio." in frame.f_globals["__name__"])
        queued = {arguments[0] for arguments, _ in list(pipeline.command_stack)}
        called = set()
        if pipeline.watching or not refused.isdisjoint(map(method_name, queued)):
            called = _called_methods(pipeline, stack, calling_frames)
        return Pipeline(
            script_digests=tuple(script.sha for script in list(pipeline.scripts)),
            refused_calls=sorted(called & refused),
            cluster_refuses_evalsha="evalsha" in refused,
        )
    return None


def _refused_methods(pipeline: Any, library: str, *, is_async: bool) -> set[str]:
    """Return the methods that the cluster's counterpart of a pipeline refuses. Not all are in its list."""
    refused = set(_method_names(_blocked_commands(library)))
    cluster_module = sys.modules.get(f"{library}.asyncio.cluster" if is_async else f"{library}.cluster")
    has_transactions = hasattr(cluster_module, "TransactionStrategy")
    if is_async:
        if has_transactions and not (pipeline.is_transaction or pipeline.explicit_transaction):
            refused.add("unlink")
    else:
        refused.add("eval")
        if not (has_transactions and (pipeline.transaction or pipeline.explicit_transaction)):
            refused.update(FOR_ONE_KEY)
    return refused


def find_blocked_methods() -> Sequence[str]:
    """Return the methods that the cluster pipelines of the imported libraries refuse."""
    return _method_names(_blocked_commands("redis") + _blocked_commands("valkey"))


def _blocked_commands(library: str) -> tuple[str, ...]:
    return tuple(getattr(sys.modules.get(f"{library}.cluster"), "PIPELINE_BLOCKED_COMMANDS", ()))


@lru_cache(maxsize=8)
def _method_names(commands: tuple[str, ...]) -> Sequence[str]:
    return tuple(sorted(set(map(method_name, commands))))


@lru_cache(maxsize=1024)
def method_name(command: object) -> str:
    """Return the name of the method for a command: `config_get` for `CONFIG GET` or `config|get`."""
    name = command.decode("latin-1") if isinstance(command, bytes) else str(command)
    name = name.lower().replace(" ", "_").replace("|", "_")
    return "delete" if name == "del" else name


def _called_methods(pipeline: object, stack: Stack, calling_frames: Stack) -> set[str]:
    """Return the methods that the application calls on a pipeline.

    A method is left out if the same code also passes its command to `execute_command`, which a cluster
    pipeline accepts. Such code may choose between the two by the type of its client.
    """
    # `client.transaction(function)` passes its pipeline to a function of the application.
    transactions = [frame for frame in stack if frame.f_code.co_name == "transaction"]
    methods = set()
    passed_as_commands = set()
    for frame in transactions + calling_frames[:_MAX_FRAMES]:
        for method, call in find_method_calls(frame, pipeline):
            methods.add(_DELEGATING_METHODS.get(method, method))
            if method == "execute_command" and call.args and isinstance(call.args[0], ast.Constant):
                passed_as_commands.add(method_name(call.args[0].value))
    return methods - passed_as_commands
