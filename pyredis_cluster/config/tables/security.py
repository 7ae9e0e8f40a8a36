"""Directives about users, and about commands that must be enabled."""

from __future__ import annotations

from pyredis_cluster.config.directive import (
    Declarations,
    choice,
    number,
    optional,
    text,
    yes_no,
)

_ALLOWED = ("no", "yes", "local")
_UNRESTRICTED = (("7.0.0", "yes"),)
"""The default of the `enable-…` directives before 7.0.0. Redis 6.2 did not restrict any client."""

SECURITY: Declarations = [
    optional("requirepass", "Password of the default user.", binary=True, sensitive=True),
    text("aclfile", "", "File that defines the ACL users and their permissions.", immutable=True),
    choice(
        "acl-pubsub-default",
        "resetchannels",
        ("allchannels", "resetchannels"),
        "Whether a new ACL user may use all pub/sub channels or none.",
        before=(("7.0.0", "allchannels"),),
    ),
    number("acllog-max-len", 128, "Maximum number of entries in ACL LOG.", high=2**63 - 1),
    choice(
        "enable-protected-configs",
        "no",
        _ALLOWED,
        "Which clients may change protected directives, such as `dir`, with CONFIG SET.",
        immutable=True,
        since="7.0.0",
        before=_UNRESTRICTED,
    ),
    choice(
        "enable-debug-command",
        "local",
        _ALLOWED,
        "Which clients may use DEBUG.",
        immutable=True,
        since="7.0.0",
        before=_UNRESTRICTED,
    ),
    choice(
        "enable-fault-command",
        "no",
        _ALLOWED,
        "Which clients may use FAULT; with `no`, the command is unknown, as in Redis.",
        immutable=True,
        hidden=True,
    ),
    yes_no(
        "maint-notifications",
        False,
        "Offer CLIENT MAINT_NOTIFICATIONS, which only the commercial Redis products have.",
        immutable=True,
        hidden=True,
    ),
    choice(
        "enable-module-command",
        "no",
        _ALLOWED,
        "Which clients may use MODULE LOAD, LOADEX and UNLOAD.",
        immutable=True,
        since="7.0.0",
        before=_UNRESTRICTED,
    ),
]
