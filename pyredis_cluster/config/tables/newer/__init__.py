"""Directives that Redis has added or changed after 7.2, and Valkey since it was forked.

Each module covers one subject and defines a list `DIRECTIVES`. The modules are discovered automatically:

    DIRECTIVES: Declarations = [
        number("lookahead", 16, "Requests that are parsed in advance.", since="8.4.0"),
        changed("lazyfree-lazy-expire", "valkey-8.0.0", default=True),
    ]

Redis and Valkey may each have their own declaration of a name. Servers that emulate the default version or an
older one import none of these modules. So code that runs in all versions must call `Config.has` before it
reads one of these directives.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from importlib import import_module
from pkgutil import iter_modules
from typing import Any, NamedTuple

from pyredis_cluster.config.directive import Directive
from pyredis_cluster.version import Version, first_release, has, version


class Change(NamedTuple):
    """A change to the directive `name`, from the releases in `since` on.

    `fields` maps attributes of `Directive`, such as `default`, to their new values.
    """

    name: str
    since: str
    fields: Mapping[str, Any]


Declarations = list[Directive | Change]


def changed(name: str, since: str, /, **fields: Any) -> Change:
    """Declare that from the releases in `since` on, a directive has another `default`, `kind`, and so on."""
    return Change(name, since, fields)


@cache
def declarations() -> tuple[Directive | Change, ...]:
    """The declarations of all modules of this package."""
    modules = [import_module(found.name) for found in iter_modules(__path__, f"{__name__}.")]
    return tuple(each for module in modules for each in module.DIRECTIVES)


def added() -> list[Directive]:
    """The new directives of all versions."""
    return [each for each in declarations() if isinstance(each, Directive)]


def with_newer(directives: Mapping[str, Directive], of: Version) -> dict[str, Directive]:
    """`directives` with the additions and changes up to version `of`. Raises ValueError for a duplicate."""
    table = dict(directives)
    known = [each for each in declarations() if has(of, each.since)]
    known.sort(key=lambda each: (isinstance(each, Change), version(first_release(of, each.since))))
    for each in known:
        if isinstance(each, Change):
            table[each.name] = replace(table[each.name], **each.fields)
        elif table.setdefault(each.name, each) is not each:
            raise ValueError(f"{each.name} is declared twice")
    return table
