"""Imports each of our modules only once, even if a test drops it from `sys.modules`.

`patch.dict(sys.modules)` and pytest's `pytester` drop whatever was imported meanwhile, and we import many
modules at their first use. A second copy would declare its commands again, and its classes would not be those
of the values that servers already hold.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType


class DroppedModules:
    """Finds the dropped modules of `package`. It must come first in `sys.meta_path`."""

    def __init__(self, package: ModuleType) -> None:
        self._package = package

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Describe a module that was imported before. A `target` means a reload, which is not prevented."""
        first, *rest = fullname.split(".")
        if first != self._package.__name__ or target is not None:
            return None
        module = self._package
        for name in rest:
            # A dropped module is still an attribute of its package.
            inner = vars(module).get(name)
            if not isinstance(inner, ModuleType):
                return None
            module = inner
        if module.__name__ != fullname:
            return None
        return ModuleSpec(fullname, self, loader_state=module)  # type: ignore[arg-type]  # no `Loader`

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        """Return None, so that Python creates a module object, which `exec_module` then replaces."""
        return None

    def exec_module(self, module: ModuleType) -> None:
        """Put the dropped module back."""
        assert module.__spec__ is not None
        sys.modules[module.__name__] = module.__spec__.loader_state
