"""Finds the files that a configuration names by relative paths, such as `aclfile users.acl`.

Redis looks for such files in its `dir`. But each node of a deployment has a directory of its own, and the
user's files are not in there.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

INPUT_FILES = (
    "aclfile",
    *("tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file"),
    *("tls-ca-cert-file", "tls-ca-cert-dir", "tls-dh-params-file"),
)
"""The directives that name a file which a node reads."""


def current_directory() -> str:
    """Return the working directory, or the root directory if the working directory was deleted.

    The fallback lets a node restart in that case. The node does not depend on it, as it has its own `dir`.
    """
    try:
        return os.getcwd()
    except FileNotFoundError:
        return os.sep


def locate_files(config: Config, config_files: Sequence[str]) -> None:
    """Replace the paths of the `INPUT_FILES` in `config` by absolute paths.

    Each file is looked for in the `dir` of the configuration, then in the current directory, and then next to
    the `config_files`. The first path that exists is used.
    """
    places = [config.text("dir"), current_directory()]
    for config_file in config_files:
        places.append(os.path.dirname(os.path.abspath(config_file)))
    for name in filter(config.text, INPUT_FILES):
        paths = [os.path.abspath(os.path.join(place, config.text(name))) for place in places]
        config.put(name, next(filter(os.path.exists, paths), paths[0]))


def share_files(shared: Config, node: Config) -> None:
    """Copy the paths of the `INPUT_FILES` from the `shared` configuration to that of a `node`.

    A file that exists in the node's own directory takes precedence, so its path is left as it is.
    """
    for name in filter(shared.text, INPUT_FILES):
        if not os.path.exists(node.path(name)):
            node.put(name, shared.text(name))


def with_absolute_paths(directives: Mapping[str, Any]) -> dict[str, Any]:
    """Return `directives` with an absolute `dir`. Without one, make the paths of input files absolute."""
    names = ["dir"] if "dir" in directives else filter(directives.get, INPUT_FILES)
    return {**directives, **{name: os.path.abspath(str(directives[name])) for name in names}}
