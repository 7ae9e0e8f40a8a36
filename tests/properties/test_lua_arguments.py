"""All functions that scripts can call, with valid and invalid arguments, compared with a real server."""

from __future__ import annotations

import itertools
import re

import pytest

from tests.properties.commands import Servers

pytestmark = [pytest.mark.level(3), pytest.mark.real_server]

FUNCTIONS = b"""
local names = {}
for name, value in pairs(_G) do
    if type(value) == 'function' then names[#names + 1] = name end
    if type(value) == 'table' and name ~= '_G' then
        for key, field in pairs(value) do
            if type(field) == 'function' then names[#names + 1] = name .. '.' .. key end
        end
    end
end
table.sort(names)
return names
"""

SKIPPED = {
    # Not tested: the results depend on time, memory or earlier calls.
    "collectgarbage", "gcinfo", "math.random", "math.randomseed", "coroutine.wrap",
    # Not tested: these change the log, or the effects of later calls.
    "redis.log", "redis.setresp", "redis.set_repl",
    # Not tested: these end the process of Redis 7.2 if the error is a table without text, or use a gigabyte
    # of memory.
    "error", "__redis__err__handler", "string.rep",
}  # fmt: skip

VALUES = ("nil", "0", "1", "-1", "1.5", "'x'", "'5'", "true", "{}", "type")
OTHERS = [
    "", "2", "3", "5, {}", "3, {}", "1, 2, 3", "'a', 1, 1", "'abc', 'b', 'c'", "{1, 2}, 1, 2", "'x', {}, {}",
    "type, type, type", "{}, 1, nil", "cjson.encode", "redis.call", "function() error(1) end, 1",
    "function() return {} end", "setmetatable({}, {__index = error})", "newproxy(true)",
]  # fmt: skip
ARGUMENTS = [*OTHERS, *VALUES, *map(", ".join, itertools.product(VALUES, repeat=2))]

# An address has another length in each build, and so has the string that shows it.
_varies = re.compile(rb"^\$\d+(?=\r\n\w+: 0x)|0x[0-9a-f]+|[0-9a-f]{40}")


def test_functions_with_any_arguments(started: Servers) -> None:
    clients = (started.real, started.ours)
    listed, ours = ([item.value for item in client.ask("EVAL", FUNCTIONS, 0).items] for client in clients)
    assert ours == listed
    names = [name.decode() for name in listed if isinstance(name, bytes) and name.decode() not in SKIPPED]
    assert len(names) > 100
    for name in names:
        scripts = [
            f"return {name}({arguments})"
            for arguments in ARGUMENTS
            # Leave out `setfenv(0, {…})`: on Redis 7.2 it removes the globals of all later scripts.
            if not (name == "setfenv" and arguments.startswith("0, {"))
        ]
        expected, found = (
            [
                _varies.sub(b"", reply)
                for reply in client.pipeline([("EVAL", script, 0) for script in scripts])
            ]
            for client in clients
        )
        assert list(zip(scripts, found, strict=True)) == list(zip(scripts, expected, strict=True))
