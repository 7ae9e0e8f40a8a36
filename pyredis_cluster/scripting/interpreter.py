"""One Lua interpreter: the sandbox, its limits, and calls into it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from importlib import import_module
from typing import Any, NoReturn

from pyredis_cluster.c_locale import find_locale_switch
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.scripting.api import LuaApi
from pyredis_cluster.scripting.libraries import install
from pyredis_cluster.scripting.lua_files import run_file

NOT_INSTALLED = (
    "ERR Lua scripts need the Python package lupa: run 'pip install lupa', "
    "or without a C compiler use CPython 3.11 to 3.15, for which it has wheels"
)
_NO_MEMORY = "ERR not enough memory"
_COMPILED_SIZE = 8
"""Memory needed to compile a script, as a multiple of the size of its source."""
HAS_C_LIBRARY_OF_LINUX = (
    rb"return ('%d %f'):format(2^40, '-nan') == '1099511627776 -nan' and not ('\160\195'):find('[%w%s]')"
)
"""Lua code that tells whether scripts get the same results as in Redis without `portable.lua`."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The memory limits of one interpreter, and how often it checks a running script."""

    memory_bytes: int = 1 << 30
    """The memory of the virtual machine. Allocations of scripts beyond this limit fail."""
    reserve_bytes: int = 1 << 28
    """The part of `memory_bytes` that must still be free when Python passes a value to Lua.

    lupa allocates memory for such values outside of any protected call, where a failure would end the
    process.
    """
    hook_interval: int = 10_000
    """A running script is checked whenever it has executed this number of instructions.

    Redis has 100,000, but a loop of so many with `redis.call` would hold up the other servers of the process.
    """


def _deny(*_: object) -> NoReturn:
    raise AttributeError("scripts cannot look into objects of Python")


class Interpreter:
    """A Lua virtual machine that runs scripts in the sandbox.

    `extension` is the Lua file that runs after `sandbox.lua`, and `constants` are fields of the table
    `redis`. Raises CommandError if the package lupa is missing.
    """

    def __init__(
        self,
        extension: str,
        api: LuaApi,
        constants: Mapping[str, Any],
        limits: Limits,
    ) -> None:
        try:
            lua51 = import_module("lupa.lua51")
        except ImportError:
            raise CommandError(NOT_INSTALLED) from None
        runtime = self._runtime = lua51.LuaRuntime(
            encoding=None,
            source_encoding="latin-1",
            attribute_handlers=(_deny, _deny),
            register_eval=False,
            register_builtins=False,
            unpack_returned_tuples=True,
            max_memory=0,
        )
        self.api = api
        self._features = api.features()
        self._c_locale = find_locale_switch()
        self.table_from: Callable[..., Any] = runtime.table_from
        parts, self._load_library = self._c_locale.call(self._set_up, extension, constants, limits)
        self._compile = parts[b"compile"]
        self.run_script = parts[b"run_script"]
        self.run_function = parts[b"run_function"]
        self._set_client_resp = parts[b"set_client_resp"]
        self.client_resp = 2
        """The protocol version of the client that gets the replies; see `reply_with`."""
        self._watch = parts[b"watch"]
        self._collect = parts[b"collect"]
        self._reset = parts[b"reset"]
        parts[b"close"]()
        self._limits = limits
        self.used_now: Callable[[], int] = runtime.get_memory_used
        """Returns the number of bytes that the Lua interpreter currently uses."""
        self.most_bytes = limits.memory_bytes - limits.reserve_bytes
        """The memory use above which Python refuses to pass values to Lua: the limit minus the reserve."""
        api.attach(runtime.table_from, runtime.get_memory_used, self.most_bytes)
        self.limit_memory()

    def _set_up(self, extension: str, constants: Mapping[str, Any], limits: Limits) -> tuple[Any, Any]:
        """Run our Lua files. Returns the results of `sandbox.lua` and of `extension`."""
        runtime = self._runtime
        runtime.execute(b"collectgarbage('stop')")  # The set-up makes little garbage.
        needs_portable = not runtime.execute(HAS_C_LIBRARY_OF_LINUX)
        parts = run_file(
            runtime,
            "sandbox.lua",
            install(runtime, self._table(self._features)),
            self._table(self.api.functions()),
            self._table(constants),
            limits.hook_interval,
        )
        run_file(runtime, "guards.lua", parts[b"inside"])
        if needs_portable:
            run_file(runtime, "portable.lua", parts[b"inside"])
        extended = run_file(runtime, extension, parts[b"inside"])
        parts[b"collect"](b"restart")
        return parts, extended

    def compile(self, source: bytes) -> Any:
        """Compile a script to a Lua function.

        Raises CommandError if the script is invalid or memory is short.
        """
        if not self.make_room_for(_COMPILED_SIZE * len(source)):
            raise CommandError(_NO_MEMORY)
        compiled = self._c_locale.call(self._compile, source, b"@user_script")
        if type(compiled) is tuple:
            raise CommandError(b"ERR Error compiling script (new function): " + compiled[1])
        return compiled

    def load_library(self, code: bytes) -> Any:
        """Run the code of a function library. Returns the table of functions that it registers.

        Raises CommandError if the code fails or memory is short.
        """
        if not self.make_room_for(_COMPILED_SIZE * len(code)):
            raise CommandError(_NO_MEMORY)
        registered = self._c_locale.call(self._load_library, code)
        if type(registered) is tuple:
            raise CommandError(b"ERR " + registered[1])
        return registered

    def reply_with(self, resp: int) -> None:
        """Encode the replies of scripts with protocol version `resp` from now on."""
        self.client_resp = resp
        self._set_client_resp(resp)

    def _table(self, fields: Mapping[str, Any]) -> Any:
        return self.table_from({name.encode(): value for name, value in fields.items()})

    def limit_memory(self) -> None:
        """Make allocations of scripts fail beyond the memory limit, until `lift_limit` is called."""
        self._runtime.set_max_memory(self._limits.memory_bytes)

    def lift_limit(self) -> None:
        """Remove the memory limit.

        Call this only when no script runs, or when the running one is being ended.
        """
        self._runtime.set_max_memory(0)

    def room_bytes(self) -> int:
        """How many bytes Python may still pass to Lua."""
        return self.most_bytes - self.used_now()

    def make_room_for(self, size_bytes: int) -> bool:
        """Whether Python may pass `size_bytes` to Lua. Collects garbage first if that is necessary."""
        if size_bytes <= self.room_bytes():
            return True
        self.clean_up()
        return size_bytes <= self.room_bytes()

    def reset(self) -> bool:
        """Forget what scripts have done. Return whether a new interpreter could not be told from this one."""
        return bool(self._reset())

    @property
    def has_current_features(self) -> bool:
        """Whether the server's configuration still gives Lua the features that this interpreter has."""
        return self._features == self.api.features()

    def clean_up(self) -> None:
        """Collect the garbage of scripts. Restore the memory limit and the hook that checks running scripts.

        Both are changed when a script is ended by force.
        """
        self.lift_limit()
        self._collect()
        self.limit_memory()
        self._watch()

    @property
    def used_bytes(self) -> int:
        """How many bytes of memory the virtual machine takes."""
        used: int = self._runtime.get_memory_used(total=True)
        return used
