"""The node counts and ports of `pyredis-cluster up`, and the options stored in `--dir` between starts."""

from __future__ import annotations

import json
import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from pyredis_cluster.server.storage.files import WRITE, rename

if TYPE_CHECKING:
    from pyredis_cluster.deployment.endpoint import OldConnections
    from pyredis_cluster.deployment.profiles.profile import Profile

MASTER_NAME = "mymaster"
DOWN_AFTER_MS = 5000
"""How long a primary may be silent by default before the sentinels or the endpoint replace it."""

LAST_START_FILE = "cluster.json"
_ENCODING = "latin-1"
"""The encoding of directives in JSON: they are bytes, and latin-1 has a character for every byte."""


class UpError(Exception):
    """`up` cannot do what it was asked for; the text is shown to the user."""


@dataclass(frozen=True, slots=True)
class Shape:
    """The number of nodes and the first port. These cannot change between starts with the same `--dir`.

    `replicas` is the number for each primary. With sentinels or `standalone` there is one primary, and it
    does not run in cluster mode. `endpoint` is the value of that option. An endpoint has the first port.
    `hosted` is the name of a profile, or the absolute path of its file. `sentinel_port` is the port of the
    first sentinel; without it, the sentinels follow the servers. `cluster_port` is the bus port of the
    first node, if the user has chosen one.
    """

    primaries: int
    replicas: int
    sentinels: int
    port: int
    standalone: bool = False
    endpoint: OldConnections | None = None
    hosted: str | None = None
    sentinel_port: int | None = None
    cluster_port: int | None = None

    def profile(self) -> Profile | None:
        """Read the profile that `hosted` names. Raises UpError."""
        if self.hosted is None:
            return None
        from pyredis_cluster.deployment.profiles.loading import load_profile

        try:
            return load_profile(self.hosted)
        except ValueError as error:
            raise UpError(f"--hosted: {error}") from None

    @property
    def server_count(self) -> int:
        """How many nodes have data: all but the sentinels."""
        return self.primaries * (1 + self.replicas)

    @property
    def server_ports(self) -> range:
        """The ports of the servers, the primaries first."""
        first = self.port + bool(self.endpoint)
        return range(first, first + self.server_count)

    @property
    def bus_offset(self) -> int:
        """The bus port of a cluster node minus its client port, also for nodes that are added later."""
        return self.cluster_port - self.server_ports.start if self.cluster_port else BUS_PORT_OFFSET

    @property
    def bus_ports(self) -> range:
        """The ports of the cluster bus, in the order of the servers; none outside a cluster."""
        first = self.server_ports.start + self.bus_offset
        return range(first, first + self.server_count) if self.is_cluster else range(0)

    @property
    def sentinel_ports(self) -> range:
        """The ports of the sentinels."""
        first = self.sentinel_port or self.server_ports.stop
        return range(first, first + self.sentinels)

    @property
    def ports(self) -> Sequence[int]:
        """The ports of all nodes, the primaries first and the sentinels last."""
        if self.sentinel_port:
            return [*self.server_ports, *self.sentinel_ports]
        return range(self.server_ports.start, self.sentinel_ports.stop)

    @property
    def consecutive_ports(self) -> range:
        """The ports from `port` on: of the endpoint, the servers, and sentinels that follow the servers."""
        last = self.server_ports if self.sentinel_port else self.sentinel_ports
        return range(self.port, last.stop)

    @property
    def is_cluster(self) -> bool:
        """Whether the nodes form a cluster."""
        return not (self.sentinels or self.standalone)


@dataclass(frozen=True, slots=True)
class Monitoring:
    """The options for sentinels. For an option that is None, they keep the value in their own files."""

    master_name: str = MASTER_NAME
    quorum: int | None = None
    down_after_ms: int | None = None
    sentinel_password: str | None = None


@dataclass(frozen=True, slots=True)
class LastStart:
    """The options of the last successful start with a directory.

    `host` is the address that the nodes use for each other. It is empty if the last start was by an
    older version of `up`, which stored only the `Shape`. `data_files` has the directives that name data
    files, with their values.
    """

    shape: Shape
    host: str = ""
    bind: tuple[str, ...] = ()
    announce: str = ""
    announce_port: int = 0
    config_file: str | None = None
    directives: bytes = b""
    data_files: Mapping[str, str] = field(default_factory=dict)
    tls: bool = False
    monitoring: Monitoring = Monitoring()


def remembered(directory: str | None) -> LastStart | None:
    """Read the options of the last start from a directory; None for a new directory. Raises UpError."""
    if directory is None:
        return None
    path = os.path.join(directory, LAST_START_FILE)
    try:
        # Read as bytes, because `json` then detects the encoding.
        with open(path, "rb") as file:
            return _from_json(json.load(file))
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise UpError(f"{path}: {error.strerror}") from None
    except (ValueError, KeyError, TypeError, AttributeError):
        raise UpError(f"{path} does not say what nodes there are; it was not written by `up`.") from None


def _from_json(found: Any) -> LastStart:
    primaries, replicas, sentinels, port = map(
        int, itemgetter("primaries", "replicas", "sentinels", "port")(found)
    )
    standalone = bool(found.get("standalone"))
    shape = Shape(
        primaries,
        replicas,
        sentinels,
        port,
        standalone,
        found.get("endpoint"),
        found.get("hosted"),
        found.get("sentinel_port"),
        found.get("cluster_port"),
    )
    options = dict(found.get("options", {}))
    if options:
        options["bind"] = tuple(options["bind"])
        options["directives"] = options["directives"].encode(_ENCODING)
        options["monitoring"] = Monitoring(**options.get("monitoring", {}))
    return LastStart(shape, **options)


def remember(directory: str | None, start: LastStart) -> None:
    """Save the options `start` in `directory`; do nothing if that is None. Raises OSError."""
    if directory is None:
        return
    options = asdict(start)
    shape = options.pop("shape")
    options["directives"] = start.directives.decode(_ENCODING)
    path = os.path.join(directory, LAST_START_FILE)
    # The directives may contain passwords.
    write_privately(path, json.dumps(shape | {"options": options}) + "\n")


def write_privately(path: str, text: str) -> None:
    """Replace a file atomically by one that only its owner can read. Raises OSError."""
    with open(os.open(f"{path}.new", WRITE | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(text.encode("utf-8", "surrogateescape"))
    rename(f"{path}.new", path)


def as_before(shape: Shape, before: Shape, given: Collection[str]) -> Shape:
    """Check the requested node counts and port (`shape`) against the last start, and return `before`.

    `before` has the values of that start. Only the options named in `given`, which were set on the command
    line, are compared. Raises UpError if one differs.
    """
    for name in sorted(given):
        if getattr(shape, name) != getattr(before, name):
            value = getattr(before, name)
            option = option_name(name)
            how = f"without {option}" if value is None or value is False else f"with {option} {value}"
            raise UpError(
                f"The directory holds nodes that were started {how}: leave {option} out, or give"
                " another --dir."
            )
    return before


def option_name(field_name: str) -> str:
    """The command-line option for a field of `Shape` or `Monitoring`."""
    return "--" + field_name.replace("_", "-")
