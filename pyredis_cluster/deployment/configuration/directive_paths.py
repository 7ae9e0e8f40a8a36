"""Finds and replaces the paths of input files in configuration lines, such as `include more.conf`."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection

from pyredis_cluster.deployment.configuration.files import INPUT_FILES
from pyredis_cluster.protocol.words import quote_word, split_words


def paths_in(lines: bytes, names: Collection[str] = ("include", *INPUT_FILES)) -> list[str]:
    """Return the paths that the directives with these `names` have in `lines`."""
    paths = []
    for words in map(split_words, lines.split(b"\n")):
        if len(words) == 2 and words[1] and words[0].decode("utf-8", "replace").lower() in names:
            paths.append(os.fsdecode(words[1]))
    return paths


def included_files(lines: bytes) -> list[str]:
    """Return the paths or patterns of the `include` directives in `lines`."""
    return paths_in(lines, ["include"])


def replace_paths(lines: bytes, translate: Callable[[str], str]) -> bytes:
    """Return `lines` with `translate(path)` in place of the path of each input file."""
    return b"\n".join(_replace_path(line, translate) for line in lines.split(b"\n"))


def _replace_path(line: bytes, translate: Callable[[str], str]) -> bytes:
    paths = paths_in(line)
    if not paths:
        return line
    name = split_words(line)[0]
    return b"%b %b " % (name, quote_word(os.fsencode(translate(paths[0]))))
