"""Builds the configuration of a node in layers, each of which overrides the ones before it.

1. The defaults of `up`.
2. The user's `--config` file.
3. The node's own redis.conf.
4. The directives on the command line, with the files of `--include`.
5. The directives that `up` sets itself.
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.up.config.directives import (
    RefusedLineError,
    directive_name,
    reporting_login_errors,
    select_lines,
)
from pyredis_cluster.cli.up.config.own_file import has_only_changes, read_role_lines
from pyredis_cluster.cli.up.directive_paths import included_files
from pyredis_cluster.cli.up.options import NodePlan, UpOptions
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.config.bind import ALL_ADDRESSES
from pyredis_cluster.config.loader import ConfigFileError, ConfigFileUnreadableError
from pyredis_cluster.deployment.configuration.directives import (
    VERSION_DIRECTIVES,
    current_lines,
    format_directives,
)
from pyredis_cluster.deployment.configuration.files import locate_files, share_files
from pyredis_cluster.deployment.configuration.loading import describe_line, load_for_deployment
from pyredis_cluster.deployment.configuration.login import REPLICAS, choose_node_login
from pyredis_cluster.deployment.configuration.shared_file import list_ignored, list_sentinel_directives
from pyredis_cluster.protocol.words import quote_word
from pyredis_cluster.server.storage.files import exists
from pyredis_cluster.server.tls.certificates import certificates_in

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.deployment.profiles.profile import Profile

_NO_PRIMARY = b"replicaof no one"
_DERIVED_PORT_DIRECTIVES = (
    "cluster-port",
    "cluster-announce-port",
    "cluster-announce-tls-port",
    "cluster-announce-bus-port",
    "replica-announce-port",
)
"""Directives for ports that a node derives from its client port if they are set to 0."""


def shared_config(options: UpOptions) -> Config:
    """Return the configuration that all nodes have in common. Raises UpError for the first wrong line."""
    mode = b"cluster-enabled yes" if options.shape.is_cluster else b""
    config = _load_layers(options, None, b"\n".join([options.directives, _NO_PRIMARY, mode]))
    locate_files(config, options.config_files)
    return config


def load_chosen_profile(options: UpOptions) -> Profile | None:
    """Load the profile of the managed service that --hosted or --check-for names. Raises UpError.

    If the user has chosen a Redis or Valkey version, the profile is adapted to it. Return None if neither
    option is given.
    """
    profile = replace(options.shape, hosted=options.shape.hosted or options.check_for or None).profile()
    if profile is None:
        return None
    try:
        config = _load_layers(options, None, _version_lines(options), defaults=b"")
    except RefusedLineError:
        # The --config file may be valid only for the profile's own version. If it is invalid for that
        # version too, the error is reported when the full configuration is loaded.
        return profile
    return profile.with_version_from(
        {name: config.text(name) for name in VERSION_DIRECTIVES if config.is_set(name)}
    )


def _version_lines(options: UpOptions) -> bytes:
    """Return the command line's directives that can choose the version or its modules."""
    return select_lines(options.directives, {*VERSION_DIRECTIVES, "modules", "loadmodule", "include"})


def ignored_directives(options: UpOptions) -> list[str]:
    """Return the sorted names of the directives in the user's files that `up` overrides. Raises UpError."""
    if not options.config_files:
        return []
    profile = load_chosen_profile(options)
    config = _load_layers(
        options,
        None,
        _version_lines(options),
        defaults=format_directives(profile.additions if profile else {}),
    )
    return list_ignored(config, is_cluster=options.shape.is_cluster)


def node_config(options: UpOptions, node: NodePlan) -> Config:
    """Build the configuration of a server from all layers, including its own redis.conf. Raises UpError.

    Users that the node's file does not define come from the other layers. So does the default user if
    `requirepass` is on the command line. The login for replication is then updated to match.
    """
    inherited = inherited_config(options, node)
    if not exists(node.conf_file):
        return inherited
    config = _load_for_node(options, node, node.conf_file)
    # Earlier versions of `up` saved all users and `masterauth` in the node's file, even unchanged ones. The
    # user may have replaced those passwords since, so the inherited values override such a file.
    has_old_format = not has_only_changes(node.conf_file)
    has_new_password = has_old_format or "requirepass" in map(directive_name, options.directives.split(b"\n"))
    users_by_name = {user[0]: user for user in config.users}
    if has_new_password:
        users_by_name.pop(b"default", None)
    for user in inherited.users:
        if has_old_format or user[0] not in users_by_name:
            users_by_name[user[0]] = user
    config.users = list(users_by_name.values())
    shared = shared_config(options)
    if not shared.data("masterauth") and (has_new_password or not config.data("masterauth")):
        config.put("masterauth", inherited.text("masterauth"))
        config.put("masteruser", inherited.text("masteruser"))
        # This fails if the file has only the hash of a password that ACL SETUSER has set.
        with contextlib.suppress(UpError):
            _choose_replica_login(options, config, shared.text("masteruser"))
    return config


def inherited_config(options: UpOptions, node: NodePlan) -> Config:
    """Build the configuration of a server from all layers except its own redis.conf. Raises UpError."""
    config = _load_for_node(options, node, None)
    # CONFIG REWRITE must never write to the user's --config file, which all nodes share.
    has_own_file = options.directory is not None or not options.shape.is_cluster
    config.config_file = node.conf_file if has_own_file else ""
    if not config.data("masterauth"):
        _choose_replica_login(options, config, config.text("masteruser"))
    return config


def _load_for_node(options: UpOptions, node: NodePlan, own_file: str | None) -> Config:
    """Load the configuration of one server, with its own redis.conf if `own_file` is given."""
    overrides = [options.directives] if options.directives else []
    if options.bind:
        overrides.append(b"bind " + " ".join(options.bind).encode())
    overrides += [
        *fixed_lines(node),
        b"cluster-enabled " + (b"yes" if options.shape.is_cluster else b"no"),
    ]
    if own_file is None:
        overrides.append(_NO_PRIMARY)
    elif included_files(options.directives):
        # A `replicaof` in an included file must not replace the role that the node's own file stores.
        overrides += [_NO_PRIMARY, *read_role_lines(own_file)]
    config = _load_layers(options, own_file, b"\n".join(overrides))
    for directive in _DERIVED_PORT_DIRECTIVES:
        config.put(directive, 0)
    if options.shape.cluster_port:
        config.put("cluster-port", node.port + options.shape.bus_offset)
    if options.config_file or options.directives or own_file:
        share_files(shared_config(options), config)
    return config


def _choose_replica_login(options: UpOptions, config: Config, user: str) -> None:
    """Set `masteruser` and `masterauth` in `config`, so that a replica can log in to its primary.

    `user` is the `masteruser` that was configured explicitly, or empty to choose one. All nodes have the same
    users, so the password can be looked up in the replica's own configuration. Raises UpError.
    """
    with reporting_login_errors():
        login = choose_node_login(config, REPLICAS, "replicas" if options.shape.replicas else "", user)
    config.put("masterauth", login.password)
    config.put("masteruser", login.user)


def fixed_lines(node: NodePlan) -> list[bytes]:
    """Return the configuration lines that users cannot override, such as the node's port and `dir`."""
    plain_port, tls_port = (0, node.port) if node.tls else (node.port, 0)
    return [
        b"port %d" % plain_port,
        b"tls-port %d" % tls_port,
        b"dir " + quote_word(os.fsencode(node.directory)),
        *(name + b' ""' for name in (b"pidfile", b"logfile", b"unixsocket")),
        b"daemonize no",
        b"supervised no",
    ]


def sentinel_lines(options: UpOptions) -> list[bytes]:
    """Return the shared configuration lines of the nodes that also apply to a sentinel. Raises UpError."""
    config = shared_config(options)
    lines = [line for name in list_sentinel_directives(config) for line in current_lines(config, name)]
    return [*lines, b"bind " + " ".join(options.addresses).encode()]


def _load_layers(
    options: UpOptions, own_file: str | None, overrides: bytes, defaults: bytes | None = None
) -> Config:
    """Load `defaults`, the --config file, the node's `own_file` and `overrides`, in this order.

    Later lines override earlier ones. If `defaults` is None, the defaults of `up` are used. Raises UpError.
    """
    if defaults is None:
        defaults = _default_lines(options)
    config_file = options.config_file or None
    if own_file is not None:
        if config_file is not None:
            # The loader accepts only one file, so the --config file is included by the defaults. Its
            # `replicaof` is cancelled, because only the node's own file may name the node's primary.
            defaults += b"\ninclude %b\n%b" % (
                quote_word(os.fsencode(os.path.abspath(config_file))),
                _NO_PRIMARY,
            )
        config_file = own_file
    try:
        return load_for_deployment(config_file, defaults, overrides)
    except ConfigFileError as error:
        raise RefusedLineError(error) from None
    except ConfigFileUnreadableError as error:
        raise UpError(f"{error.path}: {error.reason}") from None


def _default_lines(options: UpOptions) -> bytes:
    """Return the configuration lines in which `up` differs from the defaults of Redis."""
    lines = [
        "bind " + " ".join(options.addresses),
        # Start full syncs at once. All replicas connect at the same time, so there is no need to wait for
        # more.
        "repl-diskless-sync-delay 0",
    ]
    if not options.shape.standalone:
        lines.append(f"cluster-announce-to-clients {announce_rules(options)}")
    if options.shape.is_cluster:
        lines.append("databases 1")
    elif options.own_host:
        lines.append(f"replica-announce-ip {options.own_host}")
    if options.tls:
        files = certificates_in(options.certificates).directives
        lines += ["tls-cluster yes", "tls-replication yes"]
        lines += [f"{name} {quote_word(os.fsencode(path)).decode()}" for name, path in files.items()]
    if options.directory is None:
        lines += ['save ""', "loglevel warning"]
    if options.allows_faults:
        lines.append("enable-fault-command yes")
    if not options.is_local:
        # The nodes listen on an address that other machines reach, so that clients there can connect.
        # Protected mode would refuse these clients.
        lines.append("protected-mode no")
    if (profile := load_chosen_profile(options)) is not None:
        lines.append(
            format_directives(profile.settings if options.shape.hosted else profile.additions).decode()
        )
    return "\n".join(lines).encode()


def announce_rules(options: UpOptions) -> str:
    """Return the default value of `cluster-announce-to-clients`, based on --announce and --bind.

    That directive decides which node addresses a client is told, for example in CLUSTER SLOTS and MOVED.
    """
    if options.announce:
        port_offset = options.announce_port - options.shape.port if options.announce_port else 0
        announced = options.announce + (f":{port_offset:+}" if port_offset else "")
        return f"127.0.0.1 same ::1 same * {announced}"
    has_single_address = len(options.bind) <= 1 and options.addresses[0] not in ALL_ADDRESSES
    return '""' if has_single_address else "* same"


def foreign_address_notes(options: UpOptions) -> list[str]:
    """Return a hint for each directive that makes the nodes contact each other at a wrong address.

    An example is a `cluster-announce-ip` on which the nodes do not listen. Raises UpError.
    """
    config = shared_config(options)
    names = ("cluster-announce-ip" if options.shape.is_cluster else "replica-announce-ip", "bind-source-addr")
    return [
        f"{describe_line(config.origins[name])}: all nodes use this address to connect to each other, but"
        f' they listen on {options.host}. Remove it, or give --{name} "".'
        for name in names
        if name in config.origins and config.text(name) not in ("", options.host)
    ]
