"""An error lives no longer than its reply, since its traceback holds the variables of all callers."""

import gc
import subprocess
import sys
import weakref

import pytest

from tests.support.inprocess import Harness

PRINT_ERRORS_AFTER_IMPORTS = """
import contextlib, gc, importlib, pkgutil
import pyredis_cluster

for module in pkgutil.walk_packages(pyredis_cluster.__path__, "pyredis_cluster."):
    if not module.name.endswith("__main__"):
        with contextlib.suppress(ImportError):  # It needs an optional package.
            importlib.import_module(module.name)
print([each for each in gc.get_objects() if isinstance(each, pyredis_cluster.CommandError)])
"""


@pytest.mark.level(2)
def test_no_module_class_or_table_holds_an_error():
    assert subprocess.check_output([sys.executable, "-c", PRINT_ERRORS_AFTER_IMPORTS], text=True) == "[]\n"


class Caller:
    """An object of an application, in whose thread the commands run."""

    def send(self, harness, lines):
        return [repr(harness.run(line)) for line in lines.split("; ")]


@pytest.fixture
def without_collector():
    gc.disable()
    yield
    gc.enable()


@pytest.mark.usefixtures("without_collector")
@pytest.mark.parametrize(
    "lines",
    [
        "SET key value; LPUSH key element",
        "CLIENT NO-TOUCH ON; SET key value WHAT",
        "MULTI; SET key value; INCR key; EXEC",
        "CONFIG SET maxmemory much",
        "TS.CREATE key; TS.MADD key never 1",
    ],
)
def test_a_failed_command_does_not_keep_its_caller_alive(lines):
    caller = Caller()
    reference = weakref.ref(caller)
    assert "ReplyError" in caller.send(Harness(modules="all"), lines)[-1]
    del caller
    assert reference() is None
