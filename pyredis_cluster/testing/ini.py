"""The ini options of the pytest plugin: defaults for the fixtures, and the variables for an application."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    import pytest

FIXTURES: Final = ("redis_server", "redis_cluster", "redis_sentinel")
_VERSIONS: Final = ("redis_version", "valkey_version")
_TEXTS: Final = (*_VERSIONS, "modules", "master_name")
_SWITCHES: Final = ("tls",)
_TRUTHS: Final = dict.fromkeys(("yes", "on", "true", "1"), True) | dict.fromkeys(
    ("no", "off", "false", "0"), False
)
_BEFORE_COMMENT: Final = re.compile(
    r"""(?: [^\s=]++ \s*+ =?+ \s*+ [#;](?=\S) )?     # the start of a value, as in `requirepass #1`
        (?: "(?:\\.|[^"\\])*+" | '[^']*+'           # quotes
          | \#[0-9a-f]{64} | (?<=\S)[#;] | [^#;]    # the hash of a password, or within a word
        )*+""",
    re.VERBOSE,
)
_QUOTED: Final = re.compile(r"""\"[^"]*\"|'[^']*'""")


def add_ini_options(parser: pytest.Parser) -> None:
    """Declare the options."""
    for fixture in FIXTURES:
        parser.addini(
            f"{fixture}_env",
            f"environment variables that lead to the servers of {fixture}, which then run for the whole"
            " session: on each line NAME, or NAME=TEMPLATE with fields such as {url}, {host} and {port}",
            "linelist",
        )
        parser.addini(
            f"{fixture}_options", f"defaults for the marker {fixture}: on each line NAME=VALUE", "linelist"
        )
    parser.addini(
        "redis_config", "directives for the servers of all fixtures: on each line NAME VALUE", "linelist"
    )
    parser.addini("redis_version", "the version of Redis that the fixtures emulate")
    parser.addini("valkey_version", "the version of Valkey that the fixtures emulate")


def options_of(config: pytest.Config, fixture: str, marked: Mapping[str, Any]) -> dict[str, Any]:
    """The options for the servers of a fixture: the ini file's, overridden by those of a marker.

    Raises ValueError for a line that cannot be read.
    """
    options: dict[str, Any] = {
        name: _unquoted(line) for name in _VERSIONS if (line := _without_comment(str(config.getini(name))))
    }
    if directives := _directives(_lines(config, "redis_config")):
        options["config"] = directives
    for line in _lines(config, f"{fixture}_options"):
        name, equals, value = line.partition("=")
        if not equals:
            raise ValueError(f"{fixture}_options: {line!r} is not NAME=VALUE")
        options = _overridden(options, {name.strip(): _value(name.strip(), value.strip())})
    return _overridden(options, marked)


def assignments_of(config: pytest.Config, fixture: str) -> list[str]:
    """The lines of an option such as `redis_server_env`, without comments and quotes."""
    parts = [_unquoted(line).partition("=") for line in _lines(config, f"{fixture}_env")]
    return [name + equals + _unquoted(value.strip()) for name, equals, value in parts]


def _lines(config: pytest.Config, name: str) -> list[str]:
    return [text for line in config.getini(name) if (text := _without_comment(line))]


def _without_comment(line: str) -> str:
    """A line up to a `#` or `;` that begins a word. pytest removes only comments that fill a line."""
    found = None if line.startswith(("#", ";")) else _BEFORE_COMMENT.match(line)
    return found[0].strip() if found else ""


def _unquoted(text: str) -> str:
    return text[1:-1] if _QUOTED.fullmatch(text) else text


def _overridden(options: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Directives are merged. A version replaces the earlier one, even that of the other product."""
    directives = changes.get("config") or {}
    names = {name.replace("-", "_") for name in (*changes, *directives)}
    result = {
        name: value for name, value in options.items() if name not in _VERSIONS or names.isdisjoint(_VERSIONS)
    }
    result |= changes
    if "config" in options:
        result["config"] = {**options["config"], **directives}
    return result


def _directives(lines: list[str]) -> dict[str, str | list[str]]:
    """The directives in lines such as those of redis.conf; a list for one that has several lines."""
    from pyredis_cluster.protocol.words import UnbalancedQuotes, split_words

    values: dict[str, list[str]] = {}
    for line in lines:
        try:
            name, *words = [word.decode("utf-8", "surrogateescape") for word in split_words(line.encode())]
        except UnbalancedQuotes:
            raise ValueError(f"redis_config: {line!r} has unbalanced quotes") from None
        if words[:1] == ["="] and words[1:]:
            raise ValueError(f"redis_config: {name} must be followed by its value, without `=`")
        values.setdefault(name, []).append(words[0] if len(words) == 1 else line.removeprefix(name).strip())
    return {name: each[0] if len(each) == 1 else each for name, each in values.items()}


def _value(name: str, text: str) -> Any:
    """The value of an option: a truth value, a text, or a Python literal. Raises ValueError."""
    if name in _SWITCHES:
        if (truth := _TRUTHS.get(_unquoted(text).lower())) is None:
            raise ValueError(f"{name} must be yes or no, not {text!r}")
        return truth
    if name in _TEXTS:
        return None if text == "None" else _unquoted(text)
    try:
        return ast.literal_eval(_unquoted(text))
    except (ValueError, SyntaxError):
        raise ValueError(f"{name}: {text!r} is not a number or another Python literal") from None
