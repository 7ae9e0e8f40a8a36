"""Turns the options `--DIRECTIVE VALUE` into configuration lines."""

from __future__ import annotations

import os
from collections.abc import Sequence

from pyredis_cluster.cli.up.config.directives import SET_BY_UP, directive_name, explain_config_error
from pyredis_cluster.cli.up.config.files import INPUT_FILES
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.config.command_line import parse_command_line
from pyredis_cluster.config.directives import find, names_of, similar_name
from pyredis_cluster.config.loader import ConfigFileError, load_text
from pyredis_cluster.config.plain_text import odd_option
from pyredis_cluster.protocol.words import quote_word, split_words
from pyredis_cluster.version import DEFAULT


def parse_directives(words: Sequence[str], option_names: Sequence[str] = ()) -> bytes:
    """Turn `--directive value …` into configuration lines. Raise UpError for the first invalid one.

    For a misspelled name, the error suggests a directive, or one of the command's own `option_names`.
    """
    if not words:
        return b""
    if not words[0].startswith("--"):
        raise UpError(odd_option(words[0]) or f"Got unexpected extra argument ({words[0]})")
    lines = parse_command_line(list(words)).overrides or b""
    for line in lines.split(b"\n"):
        name = (split_words(line) or [b""])[0]
        text = name.decode("utf-8", "replace")
        directive = find(name)
        if directive is None:
            similar = similar_name(text, option_names)
            suggestion = f" Did you mean --{similar}?" if similar else ""
            raise UpError(f"No such option or directive: --{text}.{suggestion}")
        if directive.name in SET_BY_UP:
            raise UpError(f"--{text}: each node needs its own value, so `up` sets it.")
    try:
        load_text(lines, source="the command line")
    except ConfigFileError as error:
        # Ignore errors about directives that the default Redis version lacks, because --config or --dir may
        # select another version. `shared_config` checks these directives later.
        if error.line is None or error.line.text.split()[0].decode().lower() in names_of(DEFAULT):
            raise UpError(explain_config_error(error)) from None
    return b"\n".join(map(_make_path_absolute, lines.split(b"\n")))


def _make_path_absolute(line: bytes) -> bytes:
    """If this configuration line names an existing input file, return it with the absolute path.

    The line is stored in --dir for the next start, which may have another working directory.
    """
    name, *values = split_words(line)
    if directive_name(line) in INPUT_FILES and len(values) == 1 and os.path.exists(values[0]):
        return b"%b %b " % (name, quote_word(os.path.abspath(values[0])))
    return line
