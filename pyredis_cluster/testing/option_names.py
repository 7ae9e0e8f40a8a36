"""Rejects unknown options of the test servers, and suggests the option that was probably meant."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Collection
from typing import ParamSpec

from pyredis_cluster.config.directives import find
from pyredis_cluster.diagnosis.wording import did_you_mean

_P = ParamSpec("_P")


def describe_unknown_option(name: str, accepted: Collection[str]) -> str:
    """Return the error message for an option that is not among the `accepted` ones."""
    message = f"there is no option {name!r}; choose from {', '.join(accepted)}"
    if suggestion := did_you_mean(name, accepted):
        return message + suggestion
    directive = "requirepass" if name == "password" else name.replace("_", "-")
    if find(directive.encode()) is not None:
        return f"{message}. To set the Redis directive, pass config={{{directive!r}: ...}}"
    return message


def checks_option_names(init: Callable[_P, None]) -> Callable[_P, None]:
    """Decorate a constructor, so that its TypeError for an unknown keyword lists the accepted ones."""
    _self, *accepted = inspect.signature(init).parameters

    @functools.wraps(init)
    def checked_init(*args: _P.args, **options: _P.kwargs) -> None:
        __tracebackhide__ = True
        for name in options:
            if name not in accepted:
                raise TypeError(f"{type(args[0]).__name__}: {describe_unknown_option(name, accepted)}")
        init(*args, **options)

    return checked_init
