"""Directives about the cluster in versions after 7.2."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from ipaddress import IPv4Address, IPv6Address

from pyredis_cluster.config.checks import no_contradiction
from pyredis_cluster.config.directive import choice, count, number, optional, text, yes_no
from pyredis_cluster.config.kinds import ULLONG_MAX, BadValue, Choices
from pyredis_cluster.config.tables.newer import Declarations, changed

_SHUTDOWN = Choices("default", "save", "nosave", "now", "force", "safe", "failover", check=no_contradiction)
_MAX_PORT = 65535
_METRICS = ("cpu", "net", "mem")


class _SlotMetrics(Choices):
    """Any of `cpu`, `net` and `mem`. `yes` stands for all three."""

    def __init__(self) -> None:
        super().__init__("no", "yes", *_METRICS)

    def parse(self, words: Sequence[bytes], current: tuple[str, ...]) -> tuple[str, ...]:
        chosen = super().parse(words, current)
        return _METRICS if "yes" in chosen else chosen

    def show(self, value: tuple[str, ...]) -> bytes:
        return b"yes" if value == _METRICS else super().show(value)


def _check_address(family: int, address: str) -> None:
    """Raise BadValue unless `address` is empty, or of IP version `family` and without a scope."""
    refusal = BadValue(f"Invalid IPv{family} address")
    if "%" in address:
        raise refusal
    try:
        (IPv4Address if family == 4 else IPv6Address)(address or 0)
    except ValueError:
        raise refusal from None


DIRECTIVES: Declarations = [
    yes_no(
        "cluster-slot-stats-enabled",
        False,
        "Count time and traffic for each slot.",
        since="8.2.0,valkey-8.0.0",
    ),
    changed("cluster-slot-stats-enabled", "8.6.0", kind=_SlotMetrics(), default=()),
    number(
        "cluster-compatibility-sample-ratio",
        0,
        "Percent of the commands that are checked for whether a cluster would refuse them.",
        high=100,
        since="8.0.0",
    ),
    text("availability-zone", "", "Zone of this server, as clients are told it.", since="valkey-8.0.0"),
    optional(
        "cluster-announce-client-ipv4",
        "Address told to clients that use IPv4.",
        check=partial(_check_address, 4),
        since="valkey-8.0.0",
    ),
    optional(
        "cluster-announce-client-ipv6",
        "Address told to clients that use IPv6.",
        check=partial(_check_address, 6),
        since="valkey-8.0.0",
    ),
    count(
        "cluster-blacklist-ttl",
        60,
        "Seconds for which a forgotten node is kept out.",
        high=ULLONG_MAX,
        since="valkey-8.0.0",
    ),
    number(
        "cluster-manual-failover-timeout",
        5000,
        "Milliseconds after which CLUSTER FAILOVER gives up.",
        low=1,
        since="valkey-8.1.0",
    ),
    number("cluster-announce-client-port", 0, "Port told to clients.", high=_MAX_PORT, since="valkey-9.0.0"),
    number(
        "cluster-announce-client-tls-port",
        0,
        "TLS port told to clients.",
        high=_MAX_PORT,
        since="valkey-9.0.0",
    ),
    number(
        "cluster-databases",
        1,
        "Databases that SELECT can choose in a cluster.",
        low=1,
        immutable=True,
        since="valkey-9.0.0",
    ),
    changed("shutdown-on-sigint", "valkey-9.0.0", kind=_SHUTDOWN),
    changed("shutdown-on-sigterm", "valkey-9.0.0", kind=_SHUTDOWN),
    choice(
        "cluster-config-save-behavior",
        "sync",
        ("sync", "best-effort"),
        "Whether a node stops or goes on if it cannot save nodes.conf.",
        since="valkey-9.1.0",
    ),
    number(
        "cluster-message-gossip-perc",
        10,
        "Percent of the nodes that a ping tells of.",
        low=1,
        high=100,
        hidden=True,
        since="valkey-9.1.0",
    ),
]
