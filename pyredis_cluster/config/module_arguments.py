"""Reads the arguments of `loadmodule`, which set the same values as the directives of Redis 8's modules."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.config.errors import ConfigFileError
from pyredis_cluster.config.kinds import LLONG_MAX, BadValue, Number
from pyredis_cluster.module_finder import file_name

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.config.directive import Directive


def take_arguments(config: Config) -> None:
    """Apply the arguments of all `loadmodule` lines, but let directives prevail. Raises ConfigFileError."""
    for path, *words in config.modules:
        for module in (each for each in config.optional_modules if each.file == file_name(path)):
            try:
                values = module.read_arguments(words, config)
            except BadValue as error:
                raise ConfigFileError(f"loadmodule {module.file}: {error}", of=config.version) from None
            config.module_values.update(values)
            for name, value in values.items():
                if config.has(name) and not config.is_set(name):
                    config.put(name, value)


def read_pairs(
    words: Sequence[bytes], known: Mapping[bytes, Directive], config: Config, *, skips_unknown: bool = False
) -> Iterator[tuple[str, object]]:
    """The directive's name and the value for each pair of an option and its value. Raises BadValue."""
    rest = enumerate(words, 1)
    for number, word in rest:
        directive, option = known.get(word.upper()), word.decode("utf-8", "replace")
        if directive is None:
            if not skips_unknown:
                raise BadValue(f"{option}: no such option")
            # The word is not shown, since it may be a password.
            config.warnings.append(f"WARNING: argument {number} of a loadmodule line is unknown, and ignored")
            continue
        if number == len(words):
            raise BadValue(f"{option}: the value is missing")
        kind = directive.kind
        if type(kind) is Number and not config.has(directive.name):  # Upper limits came with the directives.
            kind = Number(kind.low, LLONG_MAX)
        try:
            yield directive.name, kind.parse([next(rest)[1]], directive.default)
        except BadValue as error:
            raise BadValue(f"{option}: {error}") from None
