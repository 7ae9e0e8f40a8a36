"""Finds the compiled module behind a function, a class or an object, without running its code."""

from __future__ import annotations

import sys
from functools import lru_cache, partial
from importlib.machinery import EXTENSION_SUFFIXES
from types import BuiltinFunctionType, MethodDescriptorType, MethodType, ModuleType, WrapperDescriptorType
from typing import Any, Final

_IS_HEAP_TYPE: Final = 1 << 9
_IS_IMMUTABLE_TYPE: Final = 1 << 8
"""Bits of `type.__flags__`. A heap type is a class that was created at run time."""
_WRAPPER_MODULES: Final = (
    "ctypes",
    "shelve",
    "multiprocessing.shared_memory",
    "multiprocessing.sharedctypes",
)
"""Python modules that count as compiled: their objects run C code in operators, which we cannot see."""
_COMPILED_FUNCTION_TYPES: Final = (
    "cython_function_or_method",
    "fused_cython_function",
    "nb_func",
    "nb_method",
)
"""The names of the function types of Cython and nanobind."""


def compiled_modules_behind(value: Any) -> tuple[str, ...]:
    """Return the names of the compiled modules whose code may run when a value is used."""
    cls = type(value)
    if cls is BuiltinFunctionType:
        return (defining_module(value),)
    if cls is MethodType:
        return compiled_modules_behind(value.__func__)
    if cls is partial:
        return compiled_modules_behind(value.func)
    if cls is memoryview:
        return _modules_behind_view(value)
    if cls.__name__ in _COMPILED_FUNCTION_TYPES:
        return (str(value.__module__),)
    return _modules_behind_class(value if issubclass(cls, type) else cls)


def defining_module(function: Any) -> str:
    """Return the name of the module that defines a built-in function or method."""
    owner = function.__self__
    cls = type(owner)
    if cls is ModuleType:
        return _importable_name(owner)
    if function.__module__:
        return str(function.__module__)
    return _module_defining_method(owner if issubclass(cls, type) else cls, function.__name__)


@lru_cache(maxsize=1024)
def _importable_name(module: ModuleType) -> str:
    """Return the name under which a module can be imported.

    PyO3 gives its submodules names that cannot be imported. For these, return the name of the extension that
    contains them. An extension may also misspell its own name, as that of websockets does.
    """
    if sys.modules.get(module.__name__) is not module:
        for name, extension in list(sys.modules.items()):
            if extension is module or (
                _is_extension(extension) and _is_unimportable_submodule(extension, module)
            ):
                return name
    return module.__name__


def _is_unimportable_submodule(outer: ModuleType, module: ModuleType) -> bool:
    """Return whether `module` is a submodule of `outer` that cannot be imported by its own name."""
    children = [
        value for value in vars(outer).values() if type(value) is ModuleType and value.__spec__ is None
    ]
    if module in children:
        return True
    grandchildren = (member for child in children for member in vars(child).values())
    return any(member is module for member in grandchildren)


def _modules_behind_view(view: memoryview) -> tuple[str, ...]:
    """Return the compiled modules of the object whose memory a view exposes, such as an `mmap`."""
    try:
        return compiled_modules_behind(view.obj)
    except ValueError:  # It was released.
        return ()


def _module_defining_method(cls: type, name: str) -> str:
    """Return the name of the compiled module whose class gives `cls` the method `name`, or "builtins"."""
    for base in cls.__mro__:
        if name in vars(base) and (module_name := _find_compiled_module(_ClassKey(base))):
            return module_name
    return "builtins"


def _modules_behind_class(cls: type) -> tuple[str, ...]:
    return _modules_behind_bases(_ClassKey(cls))


class _ClassKey:
    """Wraps a class as a cache key that compares by identity. A metaclass may make a class unhashable."""

    __slots__ = ("cls",)

    def __init__(self, cls: type) -> None:
        self.cls = cls

    def __hash__(self) -> int:
        return id(self.cls)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _ClassKey) and other.cls is self.cls


@lru_cache(maxsize=4096)
def _modules_behind_bases(key: _ClassKey) -> tuple[str, ...]:
    """Return the compiled modules that define a class or its bases."""
    module_names = (_find_compiled_module(_ClassKey(base)) for base in key.cls.__mro__)
    # The common base of pybind11's classes does nothing by itself.
    return tuple(
        module_name
        for module_name in module_names
        if module_name not in ("", "builtins", "pybind11_builtins")
    )


@lru_cache(maxsize=4096)
def _find_compiled_module(key: _ClassKey) -> str:
    """Return the name of the extension module that defines a class, or "" for a Python class.

    `__module__` alone is not enough, because some binding tools leave it out or shorten it.
    """
    cls = key.cls
    name = vars(cls).get("__module__")
    if not isinstance(name, str):
        is_heap_type = bool(cls.__flags__ & _IS_HEAP_TYPE)
        name = "" if is_heap_type else vars(type)["__module__"].__get__(cls)
    if name in _WRAPPER_MODULES or _is_extension(sys.modules.get(name)):
        return "" if issubclass(cls, BaseException) else name
    if not _has_compiled_methods(cls):
        return ""
    is_mutable_heap_type = cls.__flags__ & _IS_HEAP_TYPE and not cls.__flags__ & _IS_IMMUTABLE_TYPE
    is_unnamed = name == "builtins" and is_mutable_heap_type
    if is_unnamed or not name:  # as with PyO3
        return _find_exporting_extension(cls)
    return name if name in sys.modules else _full_name(name, cls)


def _full_name(name: str, cls: type) -> str:
    """Expand a class's short module name, such as `_core`, to its import name, such as `package._core`.

    Return `name` unchanged if no such extension exports the class.
    """
    for full_name, module in list(sys.modules.items()):
        if full_name.endswith(f".{name}") and _exports(module, cls):
            return full_name
    return name


def _has_compiled_methods(cls: type) -> bool:
    """Return whether a class has a compiled method or constructor of its own."""
    for member in list(vars(cls).values()):
        if type(member) in (MethodDescriptorType, WrapperDescriptorType) and member.__objclass__ is cls:
            return True
        if type(member) is BuiltinFunctionType and member.__self__ is cls:
            return True
        if type(member).__name__ == "instancemethod":  # of pybind11
            return True
    return False


def _is_extension(module: object) -> bool:
    if type(module) is not ModuleType:
        return False
    return str(vars(module).get("__file__")).endswith(tuple(EXTENSION_SUFFIXES))


def _find_exporting_extension(cls: type) -> str:
    """Return the name of the extension that exports a class, or else the name of the class."""
    for name, module in list(sys.modules.items()):
        if _exports(module, cls):
            return name
    return cls.__name__


def _exports(module: object, cls: type) -> bool:
    """Return whether `module` is a compiled extension that has this class under its own name."""
    return _is_extension(module) and vars(module).get(cls.__name__) is cls
