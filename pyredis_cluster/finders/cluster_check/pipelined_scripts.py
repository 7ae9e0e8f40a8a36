"""Finds scripts in pipelines that fail with the cluster client of redis-py or valkey-py.

The pipeline of a single server loads its registered scripts, with SCRIPT EXISTS and SCRIPT LOAD. A cluster
pipeline, with or without MULTI, differs:

1. Before redis-py 8.2, and in valkey-py, it refuses `evalsha()`, and so each registered script.
2. From 8.2 on, it sends EVALSHA, but loads nothing. The application must have loaded the script.
3. Its `eval()` raises an error, except with asyncio.

It accepts FCALL, and EVAL and EVALSHA from `execute_command`.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from pyredis_cluster.finders.cluster_check.rules import PIPELINED_SCRIPT, Rule

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.finders.callers import Caller
    from pyredis_cluster.finders.pipelines import Pipeline

_QUEUE_EVAL: Final = 'pipeline.execute_command("EVAL", source, len(keys), *keys, *args)'
_EVALSHA_REFUSED: Final = replace(
    PIPELINED_SCRIPT,
    problem="runs a script in a pipeline, which the cluster client of valkey-py, and of redis-py before 8.2, "
    'refuses: "Calling pipelined function evalsha is blocked"',
    advice=f"Call the script outside of the pipeline, or queue it with {_QUEUE_EVAL}.",
)
_NOT_LOADED: Final = replace(
    PIPELINED_SCRIPT,
    problem="runs a script that only its pipeline has loaded. A cluster pipeline does not load scripts, so "
    "it fails with NOSCRIPT",
    advice=f"Queue it with {_QUEUE_EVAL}. Or call client.script_load(source) first, and again after "
    "NOSCRIPT, which a failover can cause.",
)
_EVAL_REFUSED: Final = replace(
    PIPELINED_SCRIPT,
    problem="comes from pipeline.eval(), which raises an error in the synchronous cluster client",
    advice=f"Queue it with {_QUEUE_EVAL}.",
)
_MAX_VAIN_LOOKUPS: Final = 32
"""Finding a caller is slow, so a script is no longer checked after this many harmless calls in one test."""


class PipelinedScripts:
    """Follows how scripts are loaded and called. `find_caller` returns the sender of a session's request."""

    def __init__(self, find_caller: Callable[[Session], Caller]) -> None:
        self._find_caller = find_caller
        self._loaded_by_pipelines: set[bytes] = set()
        """The digests of the scripts that a cluster would lack, because only a pipeline has loaded them."""
        self._vain_lookups: Counter[bytes] = Counter()

    def begin_test(self) -> None:
        """Check all scripts again."""
        self._vain_lookups.clear()

    def find_broken_rule(self, session: Session, command: str, argv: Request) -> Rule | None:
        """Return the variant of `PIPELINED_SCRIPT` that a request breaks, or None. Call it for each one."""
        if command == "script|load":
            self._note_load(session, digest_of(argv[2]))
        elif command == "script|exists":
            self._note_question(session, [digest.lower() for digest in argv[2:]])
        elif command == "evalsha":
            return self._check_call(session, command, argv[1].lower())
        elif command == "eval":
            return self._check_call(session, command, digest_of(argv[1]))
        return None

    def _note_load(self, session: Session, digest: bytes) -> None:
        if self._find_caller(session).pipeline is None:
            self._loaded_by_pipelines.discard(digest)
        else:
            self._loaded_by_pipelines.add(digest)

    def _note_question(self, session: Session, digests: list[bytes]) -> None:
        """Handle SCRIPT EXISTS. An application that sends it itself would load the missing scripts."""
        if self._find_caller(session).pipeline is None:
            self._loaded_by_pipelines.difference_update(digests)
            return
        for digest in digests:
            del self._vain_lookups[digest]

    def _check_call(self, session: Session, command: str, digest: bytes) -> Rule | None:
        if self._vain_lookups[digest] >= _MAX_VAIN_LOOKUPS:
            return None
        pipeline = self._find_caller(session).pipeline
        rule = None
        if pipeline is not None:
            rule = self._rule_in_pipeline(pipeline, command, digest)
        elif command == "evalsha":
            # On a cluster, this call would get NOSCRIPT, and then load the script on all primaries.
            self._loaded_by_pipelines.discard(digest)
        if rule is None:
            self._vain_lookups[digest] += 1
        return rule

    def _rule_in_pipeline(self, pipeline: Pipeline, command: str, digest: bytes) -> Rule | None:
        if command == "eval":
            if "eval" in pipeline.script_methods and not pipeline.is_async:
                return _EVAL_REFUSED
            return None
        is_registered = digest.decode("latin-1") in pipeline.script_digests
        if pipeline.cluster_refuses_evalsha and (is_registered or "evalsha" in pipeline.script_methods):
            return _EVALSHA_REFUSED
        if digest in self._loaded_by_pipelines:
            return _NOT_LOADED
        return None


def digest_of(script: bytes) -> bytes:
    """Return the name of a script for EVALSHA."""
    return hashlib.sha1(script, usedforsecurity=False).hexdigest().encode()
