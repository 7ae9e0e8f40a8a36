"""Declares the options that `up` and `run` have in common. `reading.py` reads their values."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import click

from pyredis_cluster.cli.help_groups import Heading, grouped_option
from pyredis_cluster.cli.up.options import HIGHEST_PORT
from pyredis_cluster.cli.up.shape import DOWN_AFTER_MS, MASTER_NAME
from pyredis_cluster.config.image_tags import emulated_for
from pyredis_cluster.version import DEFAULT_NAME, NAMES, VALKEY_NAMES

AUTO: Final = "auto"
FIRST_PORT: Final = 7000

REPLICAS_OF_A_CLUSTER = 1
"""The default number of replicas for each primary of a cluster."""
REPLICAS_OF_A_GROUP = 2
"""The default number of replicas with --sentinels."""


class _Port(click.ParamType):  # type: ignore[type-arg]
    """A port number, or `auto`."""

    name = "port"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the port number; 0 for `auto`."""
        if value == AUTO:
            return 0
        if value == "0":
            self.fail(
                "port 0 is not supported. Use `auto` for free ports, or --tls --port PORT for TLS only.",
                param,
                ctx,
            )
        try:
            return int(click.IntRange(1, HIGHEST_PORT)(value, param, ctx))
        except click.BadParameter:
            self.fail(f"{value} is not a port. Use a number from 1 to {HIGHEST_PORT}, or `auto`.", param, ctx)


class _Version(click.ParamType):  # type: ignore[type-arg]
    """A version that can be emulated, or a Docker image tag such as `redis:7-alpine`.

    `directive` is `redis-version` or `valkey-version`.
    """

    name = "version"

    def __init__(self, directive: str) -> None:
        self._directive = directive

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the value unchanged. Fail if it names no version that can be emulated."""
        try:
            emulated_for(self._directive, str(value))
        except ValueError as error:
            self.fail(f"{value!r}: {error}", param, ctx)
        return str(value)


def node_options(default_port: str) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Return a decorator that adds the options for the nodes, such as --primaries, to a click command.

    `read_request` reads their values.
    """
    options = (
        grouped_option(
            "--primaries",
            heading=Heading.COMMON,
            metavar="N",
            type=click.IntRange(1, 1000),
            default=3,
            show_default=True,
            help="The number of primary nodes.",
        ),
        grouped_option(
            "--replicas",
            heading=Heading.COMMON,
            metavar="N",
            type=click.IntRange(0, 100),
            help=f"The number of replicas for each primary.  [default: {REPLICAS_OF_A_CLUSTER} in a"
            f" cluster; {REPLICAS_OF_A_GROUP} with --sentinels; 0 with --standalone]",
        ),
        grouped_option(
            "--standalone",
            heading=Heading.COMMON,
            is_flag=True,
            help="Start one server instead of a cluster.",
        ),
        grouped_option(
            "--sentinels",
            heading=Heading.COMMON,
            metavar="N",
            type=click.IntRange(1, 100),
            help="Use Sentinel instead of a cluster: start this many sentinels, plus a primary and its"
            " replicas.",
        ),
        grouped_option(
            "--master-name",
            heading=Heading.SENTINEL,
            metavar="NAME",
            help=f"The name by which clients ask the sentinels for the primary.  [default: {MASTER_NAME}]",
        ),
        grouped_option(
            "--sentinel-port",
            heading=Heading.SENTINEL,
            metavar="PORT",
            type=click.IntRange(1, HIGHEST_PORT),
            help="Port of the first sentinel, such as 26379. The others use consecutive ports.  [default: the"
            " port after the last server]",
        ),
        grouped_option(
            "--sentinel-password",
            heading=Heading.SENTINEL,
            metavar="PASSWORD",
            help="The password that the sentinels require. The servers' password is set by --requirepass.",
        ),
        grouped_option(
            "--quorum",
            heading=Heading.SENTINEL,
            metavar="N",
            type=click.IntRange(1, 100),
            help="The number of sentinels that must agree that the primary is down.  [default: a majority]",
        ),
        grouped_option(
            "--down-after-ms",
            heading=Heading.SENTINEL,
            metavar="MS",
            type=click.IntRange(1),
            help="How long the primary may be unreachable before the sentinels or the endpoint replace it."
            f"  [default: {DOWN_AFTER_MS}]",
        ),
        grouped_option(
            "--endpoint",
            heading=Heading.EMULATION,
            type=click.Choice(["keep", "close"]),
            is_flag=False,
            flag_value="keep",
            help="Expose a single fixed endpoint on the port given by --port, as managed services do. In"
            " cluster mode, it forwards connections to any running node. Otherwise, it forwards them to"
            " the current primary. Because the endpoint uses PORT, the nodes start at PORT + 1. After a"
            " failover, `keep` leaves existing connections on the old primary, and `close` drops them.",
        ),
        grouped_option(
            "--hosted",
            heading=Heading.EMULATION,
            metavar="NAME|FILE",
            help="Emulate a managed service and reject the commands that it disables. NAME is elasticache,"
            " elasticache-serverless, azure-cache, azure-managed, azure-managed-oss or memorystore,"
            " optionally followed by @VERSION. FILE is a .toml file that describes the service.",
        ),
        grouped_option(
            "--port",
            heading=Heading.COMMON,
            type=_Port(),
            metavar="PORT|auto",
            default=default_port,
            show_default=True,
            help="Port of the first node. The other nodes use consecutive ports. `auto` finds free ports.",
        ),
        grouped_option(
            "--cluster-port",
            heading=Heading.NETWORK,
            metavar="PORT",
            type=click.IntRange(0, HIGHEST_PORT),
            help="Cluster bus port of the first node. The other nodes use consecutive ports.  [default: each"
            " node's client port plus 10000]",
        ),
        grouped_option(
            "--bind",
            heading=Heading.NETWORK,
            multiple=True,
            metavar="ADDRESS",
            help="One or more addresses to listen on. Can be repeated.  [default: 127.0.0.1 and ::1]",
        ),
        grouped_option(
            "--announce",
            heading=Heading.NETWORK,
            metavar="HOST[:PORT]",
            help="Address to advertise to remote clients when ports are forwarded. PORT is the first node's"
            " public port.",
        ),
        grouped_option(
            "--dir",
            "directory",
            heading=Heading.DATA,
            type=click.Path(file_okay=False),
            help="Store data, options and logs in this directory, so that they survive a restart.",
        ),
        grouped_option(
            "--load",
            heading=Heading.DATA,
            multiple=True,
            type=click.Path(),
            metavar="PATH",
            help="Start with the data in an RDB file, an AOF, a data folder or a file of commands; `-` is"
            " standard input. Can be repeated. With --dir, the data is loaded only on the first start.",
        ),
        grouped_option(
            "--load-db",
            heading=Heading.DATA,
            type=click.IntRange(min=0),
            metavar="N",
            help="Load only this database from the --load files, into database 0.",
        ),
        grouped_option(
            "--load-fresh-ttls",
            heading=Heading.DATA,
            is_flag=True,
            help="Give loaded keys the TTL that they had when the dump was saved.",
        ),
        grouped_option(
            "--load-skip-errors",
            heading=Heading.DATA,
            is_flag=True,
            help="If a command in a --load file fails, report it and continue.",
        ),
        grouped_option(
            "--config",
            "config_file",
            heading=Heading.DATA,
            type=click.Path(),
            metavar="FILE",
            help="A redis.conf for all nodes. Per-node directives such as port and dir are ignored.",
        ),
        grouped_option(
            "--redis-version",
            heading=Heading.COMMON,
            type=_Version("redis-version"),
            help=f"The version of Redis to emulate: {', '.join(NAMES)}, or a Docker image tag such as 7.2.4"
            f" or redis:7-alpine.  [default: {DEFAULT_NAME}]",
        ),
        grouped_option(
            "--valkey-version",
            heading=Heading.EMULATION,
            type=_Version("valkey-version"),
            help=f"Emulate this version of Valkey: {', '.join(VALKEY_NAMES)}, or a Docker image tag.",
        ),
        grouped_option(
            "--modules",
            heading=Heading.EMULATION,
            metavar="NAME,...",
            help="Modules to enable: `all`, `none`, or a list such as `json,search`.  [default: all for"
            " Redis 8, otherwise none]",
        ),
        grouped_option(
            "--token-user",
            heading=Heading.EMULATION,
            metavar="NAME",
            multiple=True,
            help="Let this user log in with tokens of AWS IAM or Microsoft Entra, from loopback only."
            " Repeatable.",
        ),
        grouped_option(
            "--token-lifetime",
            heading=Heading.EMULATION,
            metavar="SECONDS",
            help="Let tokens expire after this time at the latest.",
        ),
        grouped_option(
            "--token-connection-lifetime",
            heading=Heading.EMULATION,
            metavar="SECONDS",
            help="Close a connection this long after its last login with a token, at the latest.",
        ),
        grouped_option(
            "--tls",
            heading=Heading.NETWORK,
            is_flag=True,
            help="Generate certificates, and use TLS for all connections.",
        ),
        grouped_option(
            "--processes", heading=Heading.PROCESSES, is_flag=True, help="Run each node in its own process."
        ),
    )

    def add(function: Callable[..., int]) -> Callable[..., int]:
        for option in reversed(options):
            function = option(function)
        return function

    return add
