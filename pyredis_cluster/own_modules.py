"""Imports each of our modules only once, and without the import hook of pytest.

`patch.dict(sys.modules)` and pytest's `pytester` drop whatever was imported meanwhile, and we import many
modules at their first use. A second copy would declare its commands again, and its classes would not be those
of the values that servers already hold.

pytest would rewrite the assertions of all our modules, since we have a plugin. That takes seconds in each
fresh environment. The modules that pytest loads itself, or sees before this one, say PYTEST_DONT_REWRITE.

The time of each import is recorded as warm-up, so that it does not count for the command that needs it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

from pyredis_cluster.warm_up import warming_up

_WITH_REDIS_PY = "pyredis_cluster.testing.clients"
"""This package is imported again, so that clients raise the errors of the redis-py that the test now has."""


class _WarmUpLoader(SourceFileLoader):
    """Loads a module as usual, and records the time as warm-up."""

    def exec_module(self, module: ModuleType) -> None:
        with warming_up():
            super().exec_module(module)


class OwnModules:
    """Finds the modules of `package`. It must come first in `sys.meta_path`."""

    def __init__(self, package: ModuleType) -> None:
        self._package = package

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Describe a module of the package. A `target` means a reload, which is not prevented."""
        if fullname.partition(".")[0] != self._package.__name__:
            return None
        if target is None and (module := self._imported(fullname)) is not None:
            return ModuleSpec(fullname, self, loader_state=module)  # type: ignore[arg-type]  # no `Loader`
        if path is None:
            return None
        with warming_up():
            spec = PathFinder.find_spec(fullname, path)
        if spec is not None and type(spec.loader) is SourceFileLoader:
            spec.loader = _WarmUpLoader(fullname, spec.loader.path)
        return spec

    def _imported(self, fullname: str) -> ModuleType | None:
        if fullname.startswith(_WITH_REDIS_PY):
            return None
        module = self._package
        for name in fullname.split(".")[1:]:
            # A dropped module is still an attribute of its package.
            inner = vars(module).get(name)
            if not isinstance(inner, ModuleType):
                return None
            module = inner
        return module if module.__name__ == fullname else None

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        """Return None, so that Python creates a module object, which `exec_module` then replaces."""
        return None

    def exec_module(self, module: ModuleType) -> None:
        """Put the dropped module back."""
        assert module.__spec__ is not None
        sys.modules[module.__name__] = module.__spec__.loader_state


def put_first() -> None:
    """Move the finder in front of later import hooks. Each session of pytest adds one."""
    sys.meta_path[:] = sorted(sys.meta_path, key=lambda finder: not isinstance(finder, OwnModules))


def lazy_exports(package: str, modules: Mapping[str, str]) -> Callable[[str], object]:
    """Return a `__getattr__` for `package`, which imports each name from its entry in `modules`."""

    def get(name: str) -> object:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return getattr(import_module(f"pyredis_cluster.{modules[name]}"), name)

    return get
