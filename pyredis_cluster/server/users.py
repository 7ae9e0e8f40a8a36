"""The users of a server at its start, from the `user` lines of its configuration or from its `aclfile`.

Source: ACLLoadUsersAtStartup of Redis 7.2.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.execution.acl.errors import RuleError
from pyredis_cluster.server.errors import StartError

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.interfaces.host import Host
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.server.log import Log


def load_users(state: ServerState, host: Host, log: Log) -> None:
    """Create the configured users. If a definition is invalid, log the reason and raise StartError."""
    lines = state.config.users
    path = state.config.text("aclfile")
    if path and lines:
        log.warning(
            "Users are defined in the configuration file, and aclfile names another file with users. Use "
            "only one of them."
        )
        raise StartError
    try:
        names = [line[0] for line in lines]
        if len(set(names)) < len(names):
            raise RuleError("Duplicate user found. A user can only be defined once in config files")
        if path:
            state.users.load_file(_read(host, path), path)
        else:
            state.users.load_lines(lines)
    except RuleError as error:
        reason = (
            "Aborting Redis startup because of ACL errors" if path else "Critical error while loading ACLs"
        )
        log.warning(f"{reason}: {error}")
        raise StartError from None
    state.users.remember()
    _report_token_users(state.config, log)
    for name in names:
        user = state.users.get(name)
        if user is not None and not user.is_enabled:
            log.notice(
                f"The user '{name.decode('utf-8', 'replace')}' is disabled (there is no 'on' modifier in the "
                "user description). Make sure this is not a configuration error."
            )


def _report_token_users(config: Config, log: Log) -> None:
    if names := config.words("token-user"):
        log.notice(
            f"These users log in with tokens: {', '.join(names)}. Signatures are not checked, so tokens are"
            " accepted only from loopback and Unix sockets."
        )
    elif config.real("token-lifetime") or config.real("token-connection-lifetime"):
        log.warning("token-lifetime and token-connection-lifetime need a token-user.")
        raise StartError


def _read(host: Host, path: str) -> bytes:
    try:
        return host.read_acl_file()
    except OSError as error:
        raise RuleError(f"Error loading ACLs, opening file '{path}': {error.strerror or error}") from None
