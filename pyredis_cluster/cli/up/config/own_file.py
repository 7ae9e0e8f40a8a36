"""The redis.conf in the directory of a node of `up`, which CONFIG REWRITE writes.

It has only the settings that differ from those that the node inherits from the options of `up`. A complete
copy would hide all later changes to the user's `--config` file, and to options such as `--announce`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.config.plain_text import as_utf8
from pyredis_cluster.config.rewrite import rewritten
from pyredis_cluster.protocol.words import split_words

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_HEADING: Final = b"# The settings of this node that differ from the options of `pyredis-cluster up`."


def keep_only_changes(content: bytes, config: Config, users: Sequence[bytes], inherited: Config) -> bytes:
    """Return the `content` from CONFIG REWRITE without the settings that the node inherits anyway.

    `config` is the node's current configuration, and `users` has the configuration lines of its ACL users.
    `inherited` is the configuration that the node would have without its own file.
    """
    # Imported here, because it needs all commands, which a server otherwise imports on first use.
    from pyredis_cluster.commands.acl.user_lines import configured_users

    unchanged = {user.describe() for user in configured_users(inherited, skip_invalid=True).values()}
    changed_users = [line for line in users if b" ".join(split_words(line)) not in unchanged]
    content = rewritten(content, config, changed_users, inherited=inherited)
    return content if _HEADING in content else _HEADING + b"\n" + content


def has_only_changes(path: str) -> bool:
    """Whether this redis.conf has only the settings that differ from the inherited ones. Raises OSError.

    That is so if `keep_only_changes` wrote it. Earlier versions of `up` saved all settings.
    """
    with open(path, "rb") as file:
        return _HEADING in file.read()


def read_role_lines(path: str) -> list[bytes]:
    """Return the lines of this redis.conf that name the node's primary. Raises OSError."""
    with open(path, "rb") as file:
        lines = as_utf8(file.read()).splitlines()
    return [line for line in lines if line.lower().split()[:1] in ([b"replicaof"], [b"slaveof"])]
