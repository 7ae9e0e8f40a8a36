"""Applies the changes of FAULT NODE and `pyredis-cluster node` as if they were on the command line."""

from __future__ import annotations

from dataclasses import replace

from pyredis_cluster.cli.up.config.layers import node_config
from pyredis_cluster.cli.up.config.sentinels import sentinel_config
from pyredis_cluster.cli.up.options import NodePlan, UpOptions
from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.configuration.changes import Overrides, drop_replaced_lines
from pyredis_cluster.deployment.configuration.directives import format_directives


def apply_overrides(options: UpOptions, plan: NodePlan, overrides: Overrides) -> tuple[UpOptions, NodePlan]:
    """Return the options and the plan of a changed node. It keeps its directory and its log file."""
    if overrides.directives:
        kept = drop_replaced_lines(options.directives, overrides.directives)
        options = replace(options, directives=kept + b"\n" + format_directives(overrides.directives))
    return options, replace(plan, port=overrides.port or plan.port)


def build_node_config(options: UpOptions, plan: NodePlan, overrides: Overrides) -> Config:
    """Build the configuration with which a server or a sentinel starts. Raises UpError."""
    changed = apply_overrides(options, plan, overrides)
    if plan.is_sentinel:
        return sentinel_config(*changed, format_directives(overrides.directives))
    config = node_config(*changed)
    if "requirepass" in overrides.directives:
        # `up` derives the login of replicas from this password, but the primary's has not changed with it.
        others = {name: value for name, value in overrides.directives.items() if name != "requirepass"}
        with_old_password = build_node_config(options, plan, replace(overrides, directives=others))
        for name in ("masteruser", "masterauth"):
            config.put(name, with_old_password.text(name))
    return config
