"""Lets a repeated test start from the data of its first run, where no reset comes between tests."""

from __future__ import annotations

from collections.abc import Generator, Hashable
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from pyredis_cluster.deployment.data.shelf import Shelf
from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.servers.interception import EVERYWHERE

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data.undo_log import Copies
    from pyredis_cluster.testing.finding.item_runner import ItemRunner
    from pyredis_cluster.testing.servers.base import Hosted


class FirstData:
    """The plugin for `--redis-keep-data` and `--redis-replace-fakeredis`.

    A test's data is recorded after its fixtures of wider scopes. Such a fixture may be set up again, too. It
    then starts from the data of its first setup, and keeps what it writes differently, such as a random id.
    """

    def __init__(self, config: pytest.Config, runner: ItemRunner) -> None:
        self._runner = runner
        self._checkpoints: dict[Hosted[Any], dict[Hashable, Checkpoint]] = {}
        """The data of each group of servers at some moments: the start of a test, or a fixture's setup."""
        self._differences: dict[Hashable, dict[Hosted[Any], Copies]] = {}
        """For each active fixture that was set up again, the keys that differ from its first setup."""
        self._seen: set[pytest.Item] = set()
        self._reported: pytest.Item | None = None
        """The test at which the suite is. None during the search, which follows the suite."""
        self._starting: pytest.Item | None = None
        self._running: pytest.Item | None = None
        self._is_repeated = self._will_undo = False
        self._shelf = Shelf()
        config.add_cleanup(self._shelf.close)
        EVERYWHERE.on_start.append(self._started)
        config.add_cleanup(partial(EVERYWHERE.on_start.remove, self._started))
        config.add_cleanup(self._checkpoints.clear)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Note where the suite is."""
        self._reported = item
        yield
        self._reported = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Begin a run, at the latest after its fixtures."""
        self._starting, self._running = item, None
        self._is_repeated = item in self._seen and self._runner.current is not None
        self._seen.add(item)
        if (yield).excinfo is None:
            self._begin_test()
        self._starting = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Generator[None, Any, None]:
        """Record or restore the data before a wider fixture, and before the test's first own fixture."""
        if request.scope == "function":
            self._begin_test()
        if self._starting is None:
            yield
            return
        setup = fixturedef, request.node, request.param_index
        self._begin(("before", setup), request.session)
        yield
        if self._is_repeated:
            earlier = self._at(("after", setup)).items()
            self._differences[setup] = {group: SHARED.call(data.differences) for group, data in earlier}
            request.addfinalizer(partial(self._differences.pop, setup, None))
        else:
            self._record(("after", setup))

    def _begin_test(self) -> None:
        if (item := self._starting) is not None:
            self._starting, self._running = None, item
            self._begin(item, item.session)

    def _begin(self, moment: Hashable, session: pytest.Session) -> None:
        if not self._is_repeated:
            self._record(moment)
            return
        if not self._will_undo:  # Later tests and the last teardowns need the data of the normal runs.
            self._will_undo = True
            self._record("latest")
            (self._reported or session).addfinalizer(self._undo)
        self._restore(moment)

    def _undo(self) -> None:
        self._will_undo = False
        self._restore("latest")

    def _groups(self) -> dict[Hosted[Any], dict[Hashable, Checkpoint]]:
        running = [each for each in list(EVERYWHERE.groups) if SHARED.runs(each.surroundings.real_loop)]
        for ended in self._checkpoints.keys() - running:
            del self._checkpoints[ended]
        return {group: self._checkpoints.setdefault(group, {}) for group in running}

    def _at(self, moment: Hashable) -> dict[Hosted[Any], Checkpoint]:
        return {group: known[moment] for group, known in self._groups().items() if moment in known}

    def _record(self, moment: Hashable) -> None:
        for group, known in self._groups().items():
            known[moment] = SHARED.call(Checkpoint, group.deployment)
            SHARED.call(known[moment].shelve, self._shelf)

    def _started(self, group: Hosted[Any]) -> None:
        self._checkpoints.pop(group, None)
        if self._running is not None and SHARED.runs(group.surroundings.real_loop):
            self._checkpoints[group] = {self._running: Checkpoint(group.deployment)}

    def _restore(self, moment: Hashable) -> None:
        def restore(group: Hosted[Any], known: dict[Hashable, Checkpoint]) -> None:
            if moment not in known:  # These servers were started later.
                known[moment] = Checkpoint(group.deployment)
            known[moment].restore()
            known[moment].shelve(self._shelf)
            known[moment].load_scripts()
            for differences in self._differences.values():
                known[moment].write(differences.get(group, {}))

        for each in self._groups().items():
            SHARED.call(restore, *each)
