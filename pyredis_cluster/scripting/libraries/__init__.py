"""The Lua libraries of Redis: `cjson`, `cmsgpack`, `struct` and `bit`.

They are written in Lua and run inside the virtual machine, so that no Python object becomes reachable from a
script, and the limits on memory and time hold for them as for the script itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pyredis_cluster.scripting.lua_files import run_file

if TYPE_CHECKING:
    from lupa.lua51 import LuaRuntime

NAMES = ("cjson", "cmsgpack", "struct", "bit")
"""The globals that `install` defines."""


def install(runtime: LuaRuntime, features: Any = None) -> Any:
    """Define the globals `cjson`, `cmsgpack`, `struct` and `bit` in a new runtime.

    Returns a table of the helper functions that they share. The runtime must have been created with
    `encoding=None`, and must still have all standard libraries of Lua, `debug` included; these may be removed
    afterwards. Errors name the line of the script that called the library if the script was changed by
    `tail_calls.keep_callers`. `features` is a Lua table of `LuaApi.features`.
    """
    support = run_file(runtime, "libraries/support.lua")
    support[b"features"] = features or runtime.table()
    names = runtime.globals()
    for name in NAMES:
        names[name.encode()] = run_file(runtime, f"libraries/{name}.lua", support)
    return support
