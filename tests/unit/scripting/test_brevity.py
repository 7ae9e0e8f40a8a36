"""Only a script that is sure to end soon runs without the means to pause it."""

import pytest

from pyredis_cluster.scripting.brevity import is_brief

LOOP = "while true do end"


def doubling(depth):
    functions = [f"local function f{each + 1}() f{each}() f{each}() end" for each in range(depth)]
    return " ".join(["local function f0() end", *functions, f"f{depth}()"])


@pytest.mark.parametrize(
    "source",
    [
        "return redis.call('GET', KEYS[1])",
        "local payload, envelope = ARGV[1], string.format('%d', 1) return payload",
        "-- waits for a while\nreturn 1",
        "--[==[ for\n]] while ]==] return [[function]]",
        r"""return 'it\'s for' .. "a \"while\"" """,
        "local function f(a) if a then do return 1 end end end local function g() return f(1) end return g()",
        "local function f() local function g() end g() end f ()",
        doubling(5),
    ],
)
def test_brief(source):
    assert is_brief(source.encode())


@pytest.mark.parametrize(
    "source",
    [
        LOOP,
        "while(true)do end",
        "for i = 1, 1e18 do end",
        "repeat until false",
        f"loadstring('{LOOP}')()",
        f"_G['load' .. 'string']('{LOOP}')()",
        f"getfenv()['load' .. 'string']('{LOOP}')()",
        "local set = setfenv return set(1, {setfenv = set})()",
        "local function f() return f() end f()",
        "local function f() if false then end return f() end f()",
        "local function f() local function g() return f() end return g() end f()",
        "local function f(g) return g(g) end f(f)",
        "local function f(g) return g(g) end f(f --[[ ( ]])",
        "local f f = function() return f() end f()",
        "local t = {} function t.f() return t.f() end t.f()",
        "local function f() end local function f() return f() end f()",
        "return function() end",
        doubling(60),
        f"local a = '--' {LOOP}",
        f"local a = '\\\\' {LOOP} local b = ''",
        f"local a = '[[' {LOOP} local b = ']]'",
        f"-- it's\n{LOOP} -- it's",
        f"-- [[\r{LOOP} -- ]]",
        f"--[=[ ]] ' ]=] {LOOP} --'",
        f"local a = KEYS[KEYS[1]] {LOOP}",
    ],
)
def test_not_brief(source):
    assert not is_brief(source.encode())
