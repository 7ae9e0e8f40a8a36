"""What a sentinel knows: its primaries, their replicas and its fellow sentinels.

Only the sentinel is asked. The servers may have another password, or addresses that only it can reach.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.answers import entries_of
from pyredis_cluster.admin.errors import ReplyError
from pyredis_cluster.admin.link import Link


@dataclass(frozen=True, slots=True)
class Instance:
    """A primary, replica or sentinel. `fields` is its entry in the reply to SENTINEL."""

    role: str
    fields: Mapping[str, str]

    @property
    def address(self) -> Address:
        """Its address, as the sentinel tells it to clients."""
        return Address(self.fields["ip"], int(self.fields["port"]), 0)

    @property
    def flags(self) -> list[str]:
        """Its flags, such as `s_down`."""
        return self.fields["flags"].split(",")

    @property
    def state(self) -> str:
        """What is wrong with it; empty if nothing is."""
        if "o_down" in self.flags:
            return "down"
        if "s_down" in self.flags:
            return "not answering"
        if "disconnected" in self.flags:
            return "disconnected"
        if self.fields.get("master-link-status", "ok") != "ok":
            return "not replicating"
        return ""


@dataclass(frozen=True, slots=True)
class Group:
    """A monitored primary, its replicas, and the other sentinels that monitor it.

    `quorum_error` is the sentinel's own explanation if too few sentinels are left for a failover.
    """

    primary: Instance
    replicas: list[Instance]
    sentinels: list[Instance]
    quorum_error: str

    @property
    def name(self) -> str:
        """The name by which clients ask for the primary."""
        return self.primary.fields["name"]

    @property
    def quorum(self) -> int:
        """How many sentinels must agree that the primary is down."""
        return int(self.primary.fields["quorum"])

    @property
    def instances(self) -> list[Instance]:
        """The primary, the replicas and the other sentinels."""
        return [self.primary, *self.replicas, *self.sentinels]

    @property
    def problems(self) -> list[str]:
        """A sentence for each problem."""
        found = [f"the {each.role} {each.address} is {each.state}" for each in self.instances if each.state]
        if "failover_in_progress" in self.primary.flags:
            found.append("a failover is in progress")
        if self.quorum_error:
            found.append(self.quorum_error)
        return [f"{self.name}: {problem}" for problem in found]


@dataclass(frozen=True, slots=True)
class SentinelStatus:
    """The view of the sentinel at `asked`."""

    asked: Address
    groups: list[Group]
    is_tilted: bool

    @property
    def problems(self) -> list[str]:
        """A sentence for each problem."""
        found = [problem for group in self.groups for problem in group.problems]
        if not self.groups:
            found.append("The sentinel monitors no primary.")
        if self.is_tilted:
            found.append("The sentinel is in TILT mode, and starts no failover.")
        return found

    def as_json(self) -> dict[str, object]:
        """The state and the problems, for the output of `--json`."""
        return {
            "ok": not self.problems,
            "asked": str(self.asked),
            "problems": self.problems,
            "primaries": [_group_as_json(group) for group in self.groups],
        }


def ask_groups(link: Link) -> list[Group]:
    """Ask a sentinel for all that it monitors. Raises UnreachableError and ReplyError."""
    primaries = entries_of(link.call("SENTINEL", "MASTERS"))
    return [_ask_group(link, fields) for fields in sorted(primaries, key=lambda fields: fields["name"])]


def _ask_group(link: Link, primary: Mapping[str, str]) -> Group:
    name = primary["name"]
    quorum_error = ""
    try:
        link.call("SENTINEL", "CKQUORUM", name)
    except ReplyError as error:
        if "NOQUORUM" not in error.text:
            raise
        quorum_error = error.text.partition("NOQUORUM ")[2]
    return Group(
        Instance("primary", primary),
        _ask_instances(link, "replica", "REPLICAS", name),
        _ask_instances(link, "sentinel", "SENTINELS", name),
        quorum_error,
    )


def _ask_instances(link: Link, role: str, subcommand: str, name: str) -> list[Instance]:
    instances = [Instance(role, fields) for fields in entries_of(link.call("SENTINEL", subcommand, name))]
    return sorted(instances, key=lambda instance: instance.address)


def _group_as_json(group: Group) -> dict[str, object]:
    return {
        "name": group.name,
        **_instance_as_json(group.primary),
        "quorum": group.quorum,
        "replicas": [_instance_as_json(each) for each in group.replicas],
        "sentinels": [_instance_as_json(each) for each in group.sentinels],
    }


def _instance_as_json(instance: Instance) -> dict[str, object]:
    address = instance.address
    return {
        "host": address.host,
        "port": address.port,
        "flags": instance.flags,
        "state": instance.state or "ok",
    }
