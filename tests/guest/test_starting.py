"""Starting the servers under a time limit, under eventlet, and in a debugger."""

import sys
import threading
from types import SimpleNamespace

import pytest

from pyredis_cluster import Server, StartError
from pyredis_cluster.interpreter import threads

pytest_plugins = "pytester"

FIRST_POOL_FAILS = """
import pytest
from pyredis_cluster.testing import plugin

def test_time_limit(monkeypatch, request):
    monkeypatch.setattr(plugin, "_new_pool", lambda config: pytest.fail("the time limit has struck"))
    request.getfixturevalue("redis_server")

def test_later(redis_server):
    assert redis_server.client().ping()
"""


@pytest.mark.level(2)
def test_a_time_limit_during_the_first_set_up_fails_no_later_test(pytester):
    pytester.makepyfile(FIRST_POOL_FAILS)
    pytester.runpytest_subprocess().assert_outcomes(failed=1, passed=1)


@pytest.mark.level(2)
def test_asyncio_is_imported_before_a_time_limit_can_interrupt_that(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")  # Other plugins import it, too.
    pytester.makepyfile(
        """
        import sys
        def test_first(): assert "asyncio" in sys.modules
        def test_later(redis_server): pass
        """
    )
    pytester.runpytest_subprocess("-p", "pyredis_cluster.testing.plugin").assert_outcomes(passed=2)


def test_eventlet_is_refused_with_a_way_out(monkeypatch):
    patcher = SimpleNamespace(is_monkey_patched={"thread"}.__contains__)
    monkeypatch.setitem(sys.modules, "eventlet.patcher", patcher)
    with pytest.raises(StartError, match=r"eventlet .* `pyredis-cluster run -- pytest`"), Server():
        pass


def test_our_threads_ask_a_debugger_to_leave_them_running(monkeypatch):
    def read_marks():
        thread = threading.current_thread()
        return thread.pydev_do_not_trace, thread.is_pydev_daemon_thread

    monkeypatch.setitem(sys.modules, "pydevd", SimpleNamespace())
    assert threads.call_in_thread(read_marks, "example").result(30) == (True, True)
