"""Gives a repeated test the Redis data of its first run, when servers are not reset between tests."""

from __future__ import annotations

from collections.abc import Generator, Hashable
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from pyredis_cluster.deployment.data.spill_file import SpillFile
from pyredis_cluster.finders.inject.checkpoint import Checkpoint
from pyredis_cluster.testing.fixtures.ini import FAKEREDIS_PLUGIN
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.servers.interception import EVERYWHERE

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data.undo_log import Copies
    from pyredis_cluster.testing.finding.item_runner import ItemRunner
    from pyredis_cluster.testing.servers.base import ServerGroup


class FirstRunData:
    """The plugin that gives a repeated test the same Redis data as it had in its first run.

    It is needed with `--redis-keep-data` and `--redis-replace-fakeredis`, where servers are not reset between
    tests. A test's data is saved after the setup of its class, module and session fixtures.

    A repetition may have to set such a fixture up again. The fixture then also starts from the data of its
    first setup. If it writes different values this time, such as a random id, the repeated test gets the new
    ones.
    """

    def __init__(self, config: pytest.Config, runner: ItemRunner) -> None:
        self._runner = runner
        self._adapter = config.pluginmanager.get_plugin(FAKEREDIS_PLUGIN)
        self._checkpoints: dict[ServerGroup[Any], dict[Hashable, Checkpoint]] = {}
        """The saved data of each group of servers, by label: a test, a fixture's setup, or "latest"."""
        self._changed_keys: dict[Hashable, dict[ServerGroup[Any], Copies]] = {}
        """For each active fixture that was set up again, the keys that differ from its first setup."""
        self._seen_tests: set[pytest.Item] = set()
        self._suite_test: pytest.Item | None = None
        """The test that the suite is running. None during the bug search, which comes after the suite."""
        self._starting_test: pytest.Item | None = None
        """The test whose class, module and session fixtures are being set up."""
        self._running_test: pytest.Item | None = None
        """The latest test for which those fixtures are ready."""
        self._is_repeated = False
        self._has_saved_latest = False
        """Whether the data from before the repeated runs is saved, and its restore is scheduled."""
        self._spill_file = SpillFile()
        config.add_cleanup(self._spill_file.close)
        EVERYWHERE.on_start.append(self._record_new_servers)
        config.add_cleanup(partial(EVERYWHERE.on_start.remove, self._record_new_servers))
        config.add_cleanup(self._checkpoints.clear)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Note which test the suite is running."""
        self._suite_test = item
        yield
        self._suite_test = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Note whether this run is a repetition, and record or restore its data after the setup."""
        self._starting_test = item
        self._running_test = None
        self._is_repeated = item in self._seen_tests and self._runner.current is not None
        self._seen_tests.add(item)
        outcome = yield
        if outcome.excinfo is None:
            self._begin_test()
        self._starting_test = None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Generator[None, Any, None]:
        """Save the servers' data around a fixture's setup in a first run, and restore it in a repeated run.

        For a class, module or session fixture, also note which keys a repeated setup writes differently. The
        first function-scoped fixture marks the start of the test's own data.
        """
        if request.scope == "function":
            self._begin_test()
        if self._starting_test is None:
            yield
            return
        setup = fixturedef, request.node, request.param_index
        self._record_or_restore(("before", setup), request.session)
        yield
        if self._is_repeated:
            after_first_setup = self._checkpoints_at(("after", setup))
            self._changed_keys[setup] = {
                group: SHARED.call(checkpoint.differences) for group, checkpoint in after_first_setup.items()
            }
            request.addfinalizer(partial(self._changed_keys.pop, setup, None))
        else:
            self._record(("after", setup))

    def _begin_test(self) -> None:
        """Save the test's starting data in its first run, or restore it in a repeated run.

        This is called when its class, module and session fixtures are ready. Further calls in the same run do
        nothing.
        """
        item = self._starting_test
        if item is None:
            return
        self._starting_test = None
        self._running_test = item
        self._record_or_restore(item, item.session)

    def _record_or_restore(self, label: Hashable, session: pytest.Session) -> None:
        """Save the servers' data under `label` in a test's first run, and restore it in a repeated run.

        Before the first restore, also save the current data as "latest". It is put back after the
        repetitions, because later tests and teardowns expect it.
        """
        if not self._is_repeated:
            self._record(label)
            return
        if not self._has_saved_latest:
            self._has_saved_latest = True
            self._record("latest")
            scope = session if self._suite_test is None else self._suite_test
            scope.addfinalizer(self._restore_latest)
        self._restore(label)

    def _restore_latest(self) -> None:
        """Restore the data that the servers had before the repeated runs."""
        self._has_saved_latest = False
        self._restore("latest")

    def _checkpoints_by_group(self) -> dict[ServerGroup[Any], dict[Hashable, Checkpoint]]:
        """Return the checkpoints, by label, of each group of servers that runs in the background thread.

        The checkpoints of groups that have stopped are discarded.
        """
        running = [group for group in list(EVERYWHERE.groups) if SHARED.runs(group.surroundings.real_loop)]
        for stopped_group in self._checkpoints.keys() - running:
            del self._checkpoints[stopped_group]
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
        if self._adapter is not None:
            self._adapter.servers.start_all()  # An unused one is empty now, but may not be in a repetition.
        for group, checkpoints in self._checkpoints_by_group().items():
            checkpoints[label] = SHARED.call(Checkpoint, group.deployment)
            SHARED.call(checkpoints[label].spill_large_values, self._spill_file)

    def _record_new_servers(self, group: ServerGroup[Any]) -> None:
        """Save the data of servers that the running test has just started, for the test's repetitions."""
        self._checkpoints.pop(group, None)
        if self._running_test is not None and SHARED.runs(group.surroundings.real_loop):
            self._checkpoints[group] = {self._running_test: Checkpoint(group.deployment)}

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
        checkpoint.spill_large_values(self._spill_file)
        checkpoint.load_scripts()
        for differences in self._changed_keys.values():
            checkpoint.write(differences.get(group, {}))
