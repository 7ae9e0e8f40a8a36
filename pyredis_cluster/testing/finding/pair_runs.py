"""Makes the runs of `concurrent_call`, with the tests of pytest."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

import pytest
from _pytest.debugging import post_mortem

from pyredis_cluster.finders.engine import Trial
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.plan.choice import Choice
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.interleavings import race_text
from pyredis_cluster.finders.report.texts import quoted
from pyredis_cluster.testing.finding.attempts import Attempt
from pyredis_cluster.testing.finding.concurrent_calls import PairTracer


class PairRuns:
    """`attempt` runs a test once."""

    def __init__(self, attempt: Callable[[pytest.Item, Attempt], Attempt], caches: Caches) -> None:
        self._attempt = attempt
        self._caches = caches
        self._has_debugged = False

    def run(self, item: pytest.Item, trial: Trial) -> Run:
        """Make the run of a `concurrent_call`. Whether the test passes afterwards does not matter."""
        keeps_stack = bool(getattr(item.config.option, "usepdb", False)) and not self._has_debugged
        pair, passwords = (
            PairTracer(trial.calls, self._caches, keeps_stack=keeps_stack),
            trial.test.run.passwords,
        )

        @contextlib.contextmanager
        def watching(*_: object) -> Iterator[None]:
            with pair.tracing():
                yield
            if pair.stopped:
                (race, stop), self._has_debugged = pair.stopped, True
                _debug(item.config, quoted(trial.test.run, race_text(race)), stop)

        duration_s = self._attempt(item, Attempt(None, trial.limit_s, Choice(), watching)).run.duration_s
        if pair.own_error is not None:
            raise pair.own_error
        injection = Injection(
            trial.point,
            None if pair.obstacle and not pair.overlaps else trial.calls[0].requests[0],
            pair.obstacle,
        )
        return Run(
            injection=injection,
            duration_s=duration_s,
            passwords=passwords,
            overlaps=pair.overlaps,
        )


def _debug(config: pytest.Config, text: str, stopped: BaseException) -> None:
    """Open the debugger in the paused call, at its last frame outside the client."""
    last = entry = stopped.__traceback__
    while entry is not None:
        last = entry if Role.MACHINERY < PROJECT.role_of(entry.tb_frame) < Role.CLIENT else last
        entry = entry.tb_next
    assert last is not None
    assert stopped.__traceback__ is not None
    last.tb_next = None
    capture = config.pluginmanager.get_plugin("capturemanager")
    with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
        config.get_terminal_writer().line(f"\n{text}\n\nB has run, and A is about to go on:")
    post_mortem(stopped.__traceback__)
