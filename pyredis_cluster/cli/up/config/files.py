"""Finds the files that a configuration names by relative paths, such as `aclfile users.acl`.

Redis looks for them in its `dir`. But `up` gives each node a directory of its own, which lacks them.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

INPUT_FILES = (
    "aclfile",
    *("tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file"),
    *("tls-ca-cert-file", "tls-ca-cert-dir", "tls-dh-params-file"),
)
"""The directives that name a file which a node reads."""


def current_directory() -> str:
    """Return the working directory, or the root if that was deleted.

    A node that restarts has its own `dir`.
    """
    try:
        return os.getcwd()
    except FileNotFoundError:
        return os.sep


def locate_files(config: Config, config_file: str | None) -> None:
    """Make the paths in `config` absolute.

    A file is searched in the `dir` of the configuration, in the current directory, and beside `config_file`.
    """
    places = [config.text("dir"), current_directory()]
    if config_file:
        places.append(os.path.dirname(os.path.abspath(config_file)))
    for name in filter(config.text, INPUT_FILES):
        paths = [os.path.abspath(os.path.join(place, config.text(name))) for place in places]
        config.put(name, next(filter(os.path.exists, paths), paths[0]))


def share_files(shared: Config, node: Config) -> None:
    """Point a node to the shared input files, unless its own directory has a file of the same name."""
    for name in filter(shared.text, INPUT_FILES):
        if not os.path.exists(node.path(name)):
            node.put(name, shared.text(name))
