"""Each test of the suite belongs to exactly one level."""

import re

import pytest

from tests.support import levels

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

CONFTEST = """
from tests.support.levels import Levels, add_options as pytest_addoption

def pytest_configure(config):
    config.addinivalue_line("markers", "level")
    config.pluginmanager.register(Levels(config))
"""
MARKED = """
import pytest

pytestmark = pytest.mark.level(2)

def test_module(): pass

@pytest.mark.level(3)
class TestClass:
    def test_class(self): pass

    @pytest.mark.level(1)
    @pytest.mark.parametrize("case", ["plain", pytest.param("marked", marks=pytest.mark.level(2))])
    def test_own(self, case): pass
"""


@pytest.fixture
def collect(pytester, monkeypatch):
    def run(files, *options):
        pytester.makepyfile(conftest=CONFTEST, **files)
        return pytester.runpytest_inprocess("-q", "--collect-only", *options)

    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(levels, "_TESTS", pytester.path)
    return run


@pytest.mark.parametrize(
    ("level", "expected"),
    [(1, {"unit", "own[plain]"}), (2, {"unlisted", "module", "own[marked]"}), (3, {"simulation", "class"})],
)
def test_the_closest_marker_overrides_the_default_of_the_directory(collect, level, expected):
    files = {f"{name}/test_{name}": f"def test_{name}(): pass" for name in ("unit", "unlisted", "simulation")}
    files["integration/test_marked"] = MARKED
    result = collect(files, f"--level={level}")
    assert set(re.findall(r"::test_(.*)", result.stdout.str())) == expected


def test_level_1_does_not_import_the_files_of_other_levels(collect):
    files = {
        "unit/test_quick": "def test(): pass",
        "unit/test_slow": "import pytest\npytestmark = pytest.mark.level(2)\nraise ImportError",
        "integration/test_long": "raise ImportError",
    }
    result = collect(files)
    assert result.ret == pytest.ExitCode.OK


@pytest.mark.parametrize("marker", ["level", "level(4)", "level('2')", "level(ONE)"])
def test_a_marker_that_no_level_would_select_is_an_error(collect, marker):
    source = f"import pytest\nONE = 1\n@pytest.mark.{marker}\ndef test(): pass"
    result = collect({"integration/test_lost": source}, "--level=2")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*test_lost.py::test: *level(1)*"])
