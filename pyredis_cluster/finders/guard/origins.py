"""Finds the compiled module behind a function, a class or an object, without running its code."""

from __future__ import annotations

import sys
from functools import lru_cache, partial
from importlib.machinery import EXTENSION_SUFFIXES
from types import BuiltinFunctionType, MethodDescriptorType, MethodType, ModuleType, WrapperDescriptorType
from typing import Any, Final

_IS_HEAP_TYPE: Final = 1 << 9
_IS_IMMUTABLE_TYPE: Final = 1 << 8
_FRONTS: Final = ("ctypes", "shelve", "multiprocessing.shared_memory", "multiprocessing.sharedctypes")
"""Modules in Python whose objects reach compiled code through operators, which are not reported as calls."""
_FUNCTION_CLASSES: Final = ("cython_function_or_method", "fused_cython_function", "nb_func", "nb_method")


def compiled_modules_behind(value: Any) -> tuple[str, ...]:
    """Return the names of the compiled modules whose code may run when a value is used."""
    kind = type(value)
    if kind is BuiltinFunctionType:
        return (defining_module(value),)
    if kind is MethodType:
        return compiled_modules_behind(value.__func__)
    if kind is partial:
        return compiled_modules_behind(value.func)
    if kind is memoryview:
        return _modules_behind_view(value)
    if kind.__name__ in _FUNCTION_CLASSES:
        return (str(value.__module__),)
    return _modules_behind_class(value if issubclass(kind, type) else kind)


def defining_module(function: Any) -> str:
    """Return the name of the module that defines a built-in function or method."""
    owner = function.__self__
    kind = type(owner)
    if kind is ModuleType:
        return _importable_name(owner)
    if function.__module__:
        return str(function.__module__)
    return _module_defining_method(owner if issubclass(kind, type) else kind, function.__name__)


@lru_cache(maxsize=1024)
def _importable_name(module: ModuleType) -> str:
    """Return the name of a module, or of the extension that contains it. PyO3 gives submodules bare names."""
    if sys.modules.get(module.__name__) is not module:
        for name, extension in list(sys.modules.items()):
            if _is_extension(extension) and _is_unimportable_submodule(extension, module):
                return name
    return module.__name__


def _is_unimportable_submodule(outer: ModuleType, module: ModuleType) -> bool:
    """Return whether `module` is a submodule of `outer` that cannot be imported by its own name."""
    inner = [each for each in vars(outer).values() if type(each) is ModuleType and each.__spec__ is None]
    return module in inner or any(member is module for each in inner for member in vars(each).values())


def _modules_behind_view(view: memoryview) -> tuple[str, ...]:
    """Return the compiled modules of the object whose memory a view exposes, such as an `mmap`."""
    try:
        return compiled_modules_behind(view.obj)
    except ValueError:  # It was released.
        return ()


def _module_defining_method(kind: type, name: str) -> str:
    """Return the module of the first compiled base that has this method."""
    for base in kind.__mro__:
        if name in vars(base) and (origin := _find_compiled_module(_ById(base))):
            return origin
    return "builtins"


def _modules_behind_class(kind: type) -> tuple[str, ...]:
    return _modules_behind_bases(_ById(kind))


class _ById:
    """Wraps a class as a cache key that compares by identity. A metaclass may make a class unhashable."""

    __slots__ = ("kind",)

    def __init__(self, kind: type) -> None:
        self.kind = kind

    def __hash__(self) -> int:
        return id(self.kind)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _ById) and other.kind is self.kind


@lru_cache(maxsize=4096)
def _modules_behind_bases(key: _ById) -> tuple[str, ...]:
    """Return the compiled modules that define a class or its bases."""
    origins = (_find_compiled_module(_ById(base)) for base in key.kind.__mro__)
    # The common base of pybind11's classes does nothing by itself.
    return tuple(origin for origin in origins if origin not in ("", "builtins", "pybind11_builtins"))


@lru_cache(maxsize=4096)
def _find_compiled_module(key: _ById) -> str:
    """Return the name of the extension module that defines a class, or "" for a Python class.

    `__module__` alone is not enough, because some binding tools leave it out or shorten it.
    """
    kind = key.kind
    name = vars(kind).get("__module__")
    if not isinstance(name, str):
        is_heap_type = bool(kind.__flags__ & _IS_HEAP_TYPE)
        name = "" if is_heap_type else vars(type)["__module__"].__get__(kind)
    if name in _FRONTS or _is_extension(sys.modules.get(name)):
        return "" if issubclass(kind, BaseException) else name
    if not _has_compiled_methods(kind):
        return ""
    is_mutable_heap_type = kind.__flags__ & _IS_HEAP_TYPE and not kind.__flags__ & _IS_IMMUTABLE_TYPE
    is_unnamed = name == "builtins" and is_mutable_heap_type
    if is_unnamed or not name:  # as with PyO3
        return _find_exporting_extension(kind)
    return name if name in sys.modules else _full_name(name, kind)


def _full_name(name: str, kind: type) -> str:
    """Return the import name of the extension that exports a class. Some classes leave its package out."""
    for full_name, module in list(sys.modules.items()):
        if full_name.endswith(f".{name}") and _exports(module, kind):
            return full_name
    return name


def _has_compiled_methods(kind: type) -> bool:
    """Return whether a class has a compiled method or constructor of its own."""
    for member in list(vars(kind).values()):
        if type(member) in (MethodDescriptorType, WrapperDescriptorType) and member.__objclass__ is kind:
            return True
        if type(member) is BuiltinFunctionType and member.__self__ is kind:
            return True
        if type(member).__name__ == "instancemethod":  # of pybind11
            return True
    return False


def _is_extension(module: object) -> bool:
    if type(module) is not ModuleType:
        return False
    return str(vars(module).get("__file__")).endswith(tuple(EXTENSION_SUFFIXES))


def _find_exporting_extension(kind: type) -> str:
    """Return the name of the extension that exports a class, or else the name of the class."""
    for name, module in list(sys.modules.items()):
        if _exports(module, kind):
            return name
    return kind.__name__


def _exports(module: object, kind: type) -> bool:
    """Return whether `module` is a compiled extension that has this class under its own name."""
    return _is_extension(module) and vars(module).get(kind.__name__) is kind
