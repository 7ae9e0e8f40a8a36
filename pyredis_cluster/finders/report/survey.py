"""Lists the functions and settings that a search covers, so that the report can name the unused ones."""

from __future__ import annotations

import importlib.util
import sys
from collections.abc import Iterable, Sequence

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.plan.order import application_requests
from pyredis_cluster.finders.plan.steps import Test
from pyredis_cluster.finders.report.ignore_comments import IgnoreComments
from pyredis_cluster.finders.report.results import Results


def survey_tests(tests: Sequence[Test], caches: Caches, results: Results) -> IgnoreComments:
    """Collect what the report needs in order to list unchecked functions and unused settings.

    Adds to `results` the functions that send requests, the cache patterns and which of them match a key, and
    the ignore comments. Returns the reader of those comments.
    """
    keys: set[bytes] = set()
    lines: set[str] = set()
    for test in tests:
        for sent in application_requests(test.run):
            if sent.caller.function and not sent.caller.is_sent_by_test:
                results.functions.add(sent.caller.function)
                results.calling_functions.update(function for _, function in sent.caller.path)
        for sent in test.run.requests:
            keys.update(sent.keys)
            lines.add(sent.caller.origin)
            lines.update(line for line, _ in sent.caller.path)
    results.cache_patterns.update(caches.patterns)
    results.used_cache_patterns.update(caches.patterns_matching(keys))
    comments = IgnoreComments(results)
    comments.read_files(lines)
    return comments


def missing_packages(names: Iterable[str]) -> set[str]:
    """Return those of the top-level package `names` that cannot be found, without importing any."""
    return {name for name in names if name not in sys.modules and importlib.util.find_spec(name) is None}
