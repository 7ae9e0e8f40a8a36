"""Detects code whose effects the other watches cannot observe.

That is compiled code, an unknown audit event, or a library that the rehearsal has not entered. Python reports
the calls of built-in functions, but not those of classes, Cython, ctypes or cffi. So a function counts as
using all compiled code that it can reach by its names, or that another function returns to it.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Collection
from types import BuiltinFunctionType, CodeType, FrameType, ModuleType
from typing import Any, Final

from pyredis_cluster.finders.guard import harmless
from pyredis_cluster.finders.guard.boundary import Phase, SideEffectPolicy, is_called_by, is_called_by_runner
from pyredis_cluster.finders.guard.origins import compiled_modules_behind, defining_module
from pyredis_cluster.finders.guard.references import reachable_from
from pyredis_cluster.finders.guard.sql import is_driver
from pyredis_cluster.finders.inject.stage import ScheduledCall
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record.gates import GATE
from pyredis_cluster.finders.senders import frames_from

_WATCHED_LOOPS: Final = frozenset({"uvloop", "_overlapped"})
"""`loops.py` watches the effects of these modules."""
_CALLED_BY_PYTHON: Final = ("__del__", "find_spec")
"""Python runs the finalizers and import hooks of any library, although the call does not use it."""
_ORMS: Final = ("django.db", "sqlalchemy")
_MOCK_IT: Final = "Replace it with a mock in the test, or check them with try_interleavings."


class UnseenWatch:
    """Reports the use of code whose side effects cannot be observed, such as C extensions.

    `packages` are exempt, because the user has declared them harmless.
    """

    def __init__(self, boundary: SideEffectPolicy, packages: Collection[str]) -> None:
        self._boundary = boundary
        self._declared = frozenset(packages)
        self._harmless = harmless.PACKAGES | harmless.STANDARD_MODULES | _WATCHED_LOOPS | self._declared
        self._cleared: dict[int, CodeType] = {}
        """The functions of libraries that need no second look, by their ids."""
        self._cleared_built_ins: dict[tuple[int, str], object] = {}
        """The module or class of each harmless built-in function, by its id and the function's name."""

    def check_built_in_call(self, function: Any, caller: FrameType) -> None:
        """Report the call of a compiled function as a side effect, unless it is known to be harmless."""
        owner = function.__self__
        kind = type(owner)
        module_or_class = owner if kind is ModuleType or issubclass(kind, type) else kind
        key = (id(module_or_class), function.__name__)
        if key in self._cleared_built_ins:
            return
        # Static methods and the functions of pybind11 have an owner that does not tell where they are from.
        is_cacheable = kind is ModuleType or (owner is not None and not function.__module__)
        if self._check_built_in(function, caller) and is_cacheable:
            self._cleared_built_ins[key] = module_or_class

    def _check_built_in(self, function: Any, caller: FrameType) -> bool:
        """Report the call of a built-in function, unless it is harmless. Returns whether it is."""
        origin, name = defining_module(function), function.__name__
        if origin not in harmless.STANDARD_FUNCTIONS:
            return self._check_module(origin, caller)
        is_method = type(function.__self__) is not ModuleType
        is_helper = is_method or name.startswith(("_path_", "_get", "_is", "_find"))
        if is_helper or name in harmless.STANDARD_FUNCTIONS[origin]:
            return True
        return self._check_module(origin, caller, f"{origin}.{name}")

    def check_python_call(self, frame: FrameType, code: CodeType) -> None:
        """Report a starting Python function if it can reach compiled code that may have side effects.

        A repeated call is also reported if it enters a library that the rehearsal did not use.
        """
        if id(code) in self._cleared:
            return
        file = PROJECT.file_of(frame)
        if file.role in (Role.MACHINERY, Role.CLIENT):
            self._cleared[id(code)] = code
            return
        is_known = file.is_project_code or self._check_library(frame)
        values = [*reachable_from(frame, with_items=file.is_project_code), asyncio._get_running_loop()]
        are_harmless = [self._check_value(value, frame) for value in values]
        if is_known and not file.is_project_code and all(are_harmless):
            self._cleared[id(code)] = code

    def check_return_value(self, value: object, frame: FrameType) -> None:
        """Report a value that is returned to the project's code, if it comes from unknown compiled code."""
        caller = frame.f_back
        if caller is not None and PROJECT.file_of(caller).is_project_code:
            self._check_value(value, caller)

    def check_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Report an audit event that no other watch handles, unless it is known to be harmless."""
        package, _, _ = event.partition(".")
        if event in harmless.AUDIT_EVENTS or package in harmless.AUDIT_EVENTS or package in self._declared:
            return
        caller = sys._getframe(1)
        if event != "import":
            self._report(
                package, caller, f"their tests cause the audit event {event}, which may have effects"
            )
        elif arguments[1] is not None and not _is_standard(arguments[0]):  # An extension is being loaded.
            self._check_module(arguments[0], caller)

    def _check_library(self, frame: FrameType) -> bool:
        """Return whether a frame's library is harmless, or was used in the rehearsal.

        The rehearsal records each library. If a call that the search repeats enters another one, report that
        as a side effect, since the test may have no mock for it.
        """
        package = package_of(frame)
        libraries = self._boundary.rehearsed.libraries
        if self._boundary.is_rehearsal:
            libraries.add(package)
        if package in libraries or package in self._harmless:
            return True
        is_in_extra_call = self._boundary.phase is Phase.EXTRA_CALLS and isinstance(GATE.get(), ScheduledCall)
        if is_in_extra_call and not _is_called_by_python(frame) and not _is_needed_by_orm(package):
            self._boundary.report_effect(
                Obstacle(
                    f"an extra call would enter {package}, which their tests do not use",
                    f"Let the test reach that branch, or mock {package}. {_harmless_package_hint(package)}",
                )
            )
        return False

    def _check_value(self, value: object, frame: FrameType) -> bool:
        """Report each compiled module that implements `value` and may have side effects.

        Return True if there is no such module.
        """
        is_harmless = True
        for origin in compiled_modules_behind(value):
            # `check_built_in_call` sees the use of these, and knows more about them.
            if origin in harmless.STANDARD_FUNCTIONS or (
                type(value) is BuiltinFunctionType and _is_standard(origin)
            ):
                continue
            is_harmless &= self._check_module(origin, frame)
        return is_harmless

    def _check_module(self, origin: str, frame: FrameType, name: str = "") -> bool:
        """Report the use of a compiled module, unless it is harmless. Returns whether it is."""
        package, _, _ = origin.partition(".")
        if package in self._harmless or origin == "os":  # `os` only has the classes of results.
            return True
        # An ORM shows the statements that it gives to its driver.
        if not is_called_by(*_ORMS):
            self._report(
                package, frame, f"their tests use {name or package}, whose compiled code cannot be watched"
            )
        return False

    def _report(self, package: str, frame: FrameType, reason: str) -> None:
        """Report an unwatchable effect, unless pytest or pyredis-cluster causes it."""
        if is_called_by_runner(frame):
            return
        advice = _MOCK_IT if _is_standard(package) else f"{_MOCK_IT} {_harmless_package_hint(package)}"
        self._boundary.report_effect(Obstacle(reason, advice))


def _is_called_by_python(frame: FrameType) -> bool:
    """Return whether a frame runs inside a finalizer or an import hook, which Python calls by itself."""
    return any(outer.f_code.co_name in _CALLED_BY_PYTHON for outer in frames_from(frame))


def _is_needed_by_orm(package: str) -> bool:
    """Return whether an ORM is using this package to connect, as it may in an extra call's thread."""
    return (is_driver(package) or package == "asgiref") and is_called_by(*_ORMS)


def _is_standard(module: str) -> bool:
    return module.partition(".")[0] in sys.stdlib_module_names


def _harmless_package_hint(package: str) -> str:
    return f"If it only computes, pass --redis-harmless-packages={package}."
