"""In compiled scripts, tail calls of library functions keep the stack frame of the calling script."""

from __future__ import annotations

import pytest

lua51 = pytest.importorskip("lupa.lua51")

from pyredis_cluster.scripting.tail_calls import keep_callers  # noqa: E402

CALLER = """
local getinfo = debug.getinfo
library = {}
function library.caller()
    local own, caller = getinfo(1, 'n'), getinfo(2, 'Sl')
    return (own.name or '?') .. ' ' .. caller.what .. ' ' .. caller.currentline
end
function caller() return (library.caller()) end
"""


@pytest.fixture(scope="module")
def run():
    runtime = lua51.LuaRuntime(encoding=None, register_eval=False)
    runtime.execute(CALLER)
    dump = runtime.eval("string.dump")

    def run(script: str):
        chunk = keep_callers(dump(runtime.compile(script, name="@user_script")))
        return runtime.compile(chunk)()

    return run


@pytest.mark.parametrize(
    ("script", "name"),
    [
        ("return library.caller()", "caller"),
        ("return library:caller()", "caller"),
        ("local f = library.caller return (function() return f() end)()", "f"),
        ("local f = library.caller return f(1, (function() return f end)())", "f"),
        ("local f; local function g() return f() end f = library.caller; return g()", "f"),
    ],
)
def test_a_library_function_sees_where_it_is_called(run, script, name):
    assert run(script) in (f"{name} Lua 1".encode(), f"{name} main 1".encode())


@pytest.mark.parametrize(
    "script",
    [
        "local function count(n) BODY count(n - 1) end return count(100000)",
        "local count; count = function(n) BODY count(n - 1) end return count(100000)",
        "local M = {} function M.count(n) BODY M.count(n - 1) end return M.count(100000)",
        "local M = {} function M:count(n) BODY self:count(n - 1) end return M:count(100000)",
        "function count(n) BODY count(n - 1) end return count(100000)",
        "local function f(n) local function g(n) BODY f(n - 1) end BODY g(n - 1) end return f(9^5)",
    ],
)
def test_recursion_of_own_functions_by_tail_calls_has_no_limit(run, script):
    assert run(script.replace("BODY", "if n == 0 then return 'done' end return")) == b"done"


def test_constants_of_all_kinds_are_passed_over(run):
    assert run("local t = {nil, true, 1.5, 'x', [7] = false} return select('#', unpack(t, 1, 4))") == 4
