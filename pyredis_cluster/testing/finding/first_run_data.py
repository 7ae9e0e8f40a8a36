"""Lets a repeated test start from the data of its first run, where no reset comes between tests."""

from __future__ import annotations

from collections.abc import Generator, Hashable
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from pyredis_cluster.deployment.data.shelf import SpillFile
from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.servers.interception import EVERYWHERE

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data.undo_log import Copies
    from pyredis_cluster.testing.finding.item_runner import ItemRunner
    from pyredis_cluster.testing.servers.base import ServerGroup


class FirstRunData:
    """The plugin that gives a repeated test the same Redis data as it had in its first run.

    It is needed with `--redis-keep-data` and `--redis-replace-fakeredis`, where servers are not reset between
    tests. The data is saved after the setup of class, module and session fixtures. If such a fixture is set
    up again, it also starts from its original data, and whatever it writes differently, such as a random id,
    is kept.
    """

    def __init__(self, config: pytest.Config, runner: ItemRunner) -> None:
        self._runner = runner
        self._checkpoints: dict[ServerGroup[Any], dict[Hashable, Checkpoint]] = {}
        """The saved data of each group of servers, by label: a test, a fixture's setup, or "latest"."""
        self._differences: dict[Hashable, dict[ServerGroup[Any], Copies]] = {}
        """For each active fixture that was set up again, the keys that differ from its first setup."""
        self._seen: set[pytest.Item] = set()
        self._reported: pytest.Item | None = None
        """The test at which the suite is. None during the search, which follows the suite."""
        self._starting: pytest.Item | None = None
        """The test whose fixtures of wider scopes are being set up."""
        self._running: pytest.Item | None = None
        """The test that is past those fixtures."""
        self._is_repeated = False
        self._will_undo = False
        self._shelf = SpillFile()
        config.add_cleanup(self._shelf.close)
        EVERYWHERE.on_start.append(self._record_new_servers)
        config.add_cleanup(partial(EVERYWHERE.on_start.remove, self._record_new_servers))
        config.add_cleanup(self._checkpoints.clear)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Note which test the suite is running."""
        self._reported = item
        yield
        self._reported = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Note whether this run is a repetition, and record or restore its data after the setup."""
        self._starting = item
        self._running = None
        self._is_repeated = item in self._seen and self._runner.current is not None
        self._seen.add(item)
        outcome = yield
        if outcome.excinfo is None:
            self._begin_test()
        self._starting = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Generator[None, Any, None]:
        """Save the servers' data around a fixture's setup in a first run, and restore it in a repeated run.

        For a class, module or session fixture, also note which keys a repeated setup writes differently. The
        first function-scoped fixture marks the start of the test's own data.
        """
        if request.scope == "function":
            self._begin_test()
        if self._starting is None:
            yield
            return
        setup = fixturedef, request.node, request.param_index
        self._record_or_restore(("before", setup), request.session)
        yield
        if self._is_repeated:
            earlier = self._checkpoints_at(("after", setup)).items()
            self._differences[setup] = {group: SHARED.call(data.differences) for group, data in earlier}
            request.addfinalizer(partial(self._differences.pop, setup, None))
        else:
            self._record(("after", setup))

    def _begin_test(self) -> None:
        """Record or restore the data with which the starting test begins, unless that has been done."""
        item = self._starting
        if item is None:
            return
        self._starting = None
        self._running = item
        self._record_or_restore(item, item.session)

    def _record_or_restore(self, label: Hashable, session: pytest.Session) -> None:
        """Save the servers' data under `label` in a test's first run, and restore it in a repeated run.

        Before the first restore, also save the current data, which later tests get back.
        """
        if not self._is_repeated:
            self._record(label)
            return
        if not self._will_undo:  # Later tests and the last teardowns need the data of the normal runs.
            self._will_undo = True
            self._record("latest")
            scope = session if self._reported is None else self._reported
            scope.addfinalizer(self._restore_latest)
        self._restore(label)

    def _restore_latest(self) -> None:
        """Restore the data that the servers had before the repeated runs."""
        self._will_undo = False
        self._restore("latest")

    def _checkpoints_by_group(self) -> dict[ServerGroup[Any], dict[Hashable, Checkpoint]]:
        """Return the checkpoints, by label, of each group of servers that runs in the background thread.

        The checkpoints of groups that have stopped are discarded.
        """
        running = [group for group in list(EVERYWHERE.groups) if SHARED.runs(group.surroundings.real_loop)]
        for ended in self._checkpoints.keys() - running:
            del self._checkpoints[ended]
        return {group: self._checkpoints.setdefault(group, {}) for group in running}

    def _checkpoints_at(self, label: Hashable) -> dict[ServerGroup[Any], Checkpoint]:
        """Return the checkpoint with this label for each group of servers that has one."""
        return {
            group: checkpoints[label]
            for group, checkpoints in self._checkpoints_by_group().items()
            if label in checkpoints
        }

    def _record(self, label: Hashable) -> None:
        """Save the current data of all servers under this label."""
        for group, checkpoints in self._checkpoints_by_group().items():
            checkpoints[label] = SHARED.call(Checkpoint, group.deployment)
            SHARED.call(checkpoints[label].shelve, self._shelf)

    def _record_new_servers(self, group: ServerGroup[Any]) -> None:
        """Save the data of servers that the running test has just started, for the test's repetitions."""
        self._checkpoints.pop(group, None)
        if self._running is not None and SHARED.runs(group.surroundings.real_loop):
            self._checkpoints[group] = {self._running: Checkpoint(group.deployment)}

    def _restore(self, label: Hashable) -> None:
        """Restore the data that all servers had when it was saved under this label."""
        for group, checkpoints in self._checkpoints_by_group().items():
            SHARED.call(self._restore_group, group, checkpoints, label)

    def _restore_group(
        self, group: ServerGroup[Any], checkpoints: dict[Hashable, Checkpoint], label: Hashable
    ) -> None:
        """Restore the data and scripts of one group of servers from its checkpoint with this label.

        Then write the keys that a fixture has set differently when it was set up again, such as a random id.
        If the group has no such checkpoint, its current data becomes that checkpoint.
        """
        if label not in checkpoints:  # These servers were started later.
            checkpoints[label] = Checkpoint(group.deployment)
        checkpoint = checkpoints[label]
        checkpoint.restore()
        checkpoint.shelve(self._shelf)
        checkpoint.load_scripts()
        for differences in self._differences.values():
            checkpoint.write(differences.get(group, {}))
