"""Reads from a stack how the application uses scripts in a pipeline of redis-py or valkey-py.

A server cannot see that: it gets the same requests from a pipeline and from single calls.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from pyredis_cluster.finders.project import package_of
from pyredis_cluster.finders.stacks import Stack

_LIBRARIES: Final = ("redis", "valkey")


class Pipeline(NamedTuple):
    """The pipeline of a single server's client that has sent a request.

    `script_digests` are the SHA-1 digests of the registered scripts that were called with it.
    `script_methods` has `eval` or `evalsha` if the function that runs the pipeline calls that method.
    `cluster_refuses_evalsha` says whether the cluster pipeline of the same library refuses `evalsha()`.
    """

    is_async: bool
    script_digests: Sequence[str]
    script_methods: Sequence[str]
    cluster_refuses_evalsha: bool


def find_pipeline(stack: Stack, calling_frames: Stack) -> Pipeline | None:
    """Return the pipeline that is sending in this stack, or None. That of a cluster client does not count.

    `calling_frames` are those of the application's functions that run the pipeline.
    """
    for frame in stack:
        library = package_of(frame)
        if library not in _LIBRARIES or not frame.f_code.co_qualname.startswith("Pipeline."):
            continue
        pipeline: Any = frame.f_locals.get("self")
        if not hasattr(pipeline, "scripts"):
            continue
        refused = getattr(sys.modules.get(f"{library}.cluster"), "PIPELINE_BLOCKED_COMMANDS", ())
        return Pipeline(
            is_async=".asyncio." in frame.f_globals["__name__"],
            script_digests=tuple(script.sha for script in list(pipeline.scripts)),
            script_methods=tuple(_script_methods(calling_frames)),
            cluster_refuses_evalsha="EVALSHA" in refused,
        )
    return None


def _script_methods(calling_frames: Stack) -> list[str]:
    """Return which of `eval` and `evalsha` the functions of these frames call.

    A pipeline does not record which method has queued a request, so this looks at the names in the code. If
    they include `execute_command`, which a cluster pipeline accepts, the result is empty.
    """
    names = {name for frame in calling_frames for name in frame.f_code.co_names}
    if "execute_command" in names:
        return []
    return [method for method in ("eval", "evalsha") if method in names]
