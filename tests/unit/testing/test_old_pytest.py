"""With pytest 6, the tools that repeat tests are refused."""

import pytest

pytest_plugins = "pytester"


@pytest.mark.parametrize("option", ["--redis-find-bugs", "--redis-faults", "-q"])
def test_fault_options_and_the_marker_are_usage_errors_with_old_pytest(pytester, monkeypatch, option):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delattr(pytest, "version_tuple")
    marker = "@pytest.mark.redis_faults" * (option == "-q")
    pytester.makepyfile(f"import pytest\n{marker}\ndef test_it(): pass")
    result = pytester.runpytest_inprocess("-p", "pyredis_cluster.testing.plugin", option)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*need pytest 7 or later*"])
