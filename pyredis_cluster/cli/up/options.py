"""The options of `pyredis-cluster up`, and the configuration of each node that follows from them."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.configuration import load_config
from pyredis_cluster.cli.up.files import INPUT_FILES, current_directory, locate_files, share_files
from pyredis_cluster.cli.up.login import REPLICAS, login_for, with_acl_file
from pyredis_cluster.cli.up.own_file import has_only_changes
from pyredis_cluster.cli.up.shape import MASTER_NAME as MASTER_NAME
from pyredis_cluster.cli.up.shape import LastStart, Monitoring, Shape, UpError
from pyredis_cluster.config.bind import ALL_ADDRESSES, client_host
from pyredis_cluster.config.command_line import CommandLine, parse_command_line
from pyredis_cluster.config.directives import SECTIONS, find, names_of, similar_name
from pyredis_cluster.config.loader import ConfigFileError, ConfigFileUnreadableError, SourceLine, load_text
from pyredis_cluster.config.plain_text import odd_option
from pyredis_cluster.deployment.initial_data.choices import LoadChoices
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET as BUS_PORT_OFFSET
from pyredis_cluster.protocol.words import quote_word, split_words
from pyredis_cluster.server.net.sockets import loopback_addresses
from pyredis_cluster.server.storage.files import exists
from pyredis_cluster.server.tls.certificates import certificates_in
from pyredis_cluster.version import DEFAULT

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.deployment.profiles.profile import Profile
    from pyredis_cluster.system import Locate

HIGHEST_PORT = 65535
READY_S = 60.0
"""How many seconds a start may go on without advancing. Callers add one second per node."""

LOG_FILE = "server.log"
_NO_PRIMARY = b"replicaof no one"
_LOOPBACK = ("127.", "localhost")
_DECIDED = frozenset(
    [
        "port",
        "bind",
        "dir",
        "tls-port",
        "unixsocket",
        "unixsocketperm",
        "cluster-enabled",
        "cluster-port",
        "cluster-announce-port",
        "cluster-announce-tls-port",
        "cluster-announce-bus-port",
        "replica-announce-port",
        "replicaof",
        "slaveof",
        "daemonize",
        "supervised",
        "pidfile",
        "logfile",
    ]
)
"""Directives that users cannot set, because each node needs its own value or `up` sets them itself."""
_PORTS = (
    "cluster-port",
    "cluster-announce-port",
    "cluster-announce-tls-port",
    "cluster-announce-bus-port",
    "replica-announce-port",
)
"""Ports that follow from the node's own port if they are 0."""
_DATA_FILES = ("dbfilename", "appendfilename", "appenddirname", "cluster-config-file")
"""Directives that name a node's data files. If these names change, a node does not find its old data."""
_VERSIONS = frozenset(("redis-version", "valkey-version"))
_SENTINEL_SECTIONS = ("Network", "Clients", "General", "TLS")
"""Sections of directives that also apply to sentinels, which have no data, and their own password."""
_OTHERS_FOR_SENTINELS = (
    "cluster-announce-to-clients",
    "extended-redis-compatibility",
    "log-format",
    "log-timestamp-format",
)


@dataclass(frozen=True, slots=True)
class UpOptions:
    """The options of `up`. Without a directory no data is kept; without `bind` only this host can connect.

    `directives` are configuration lines for all nodes, which override `config_file`. With `tls`, the
    nodes accept only TLS connections, and `certificates` is the directory of their certificates. With
    `allows_faults`, the nodes have the command FAULT unless a directive says otherwise. They also have
    the commands of the profile `check_for`. `load` has the files with their first data.
    """

    shape: Shape
    bind: tuple[str, ...] = ()
    directory: str | None = None
    config_file: str | None = None
    directives: bytes = b""
    announce: str = ""
    announce_port: int = 0
    tls: bool = False
    certificates: str = ""
    allows_faults: bool = False
    check_for: str = ""
    monitoring: Monitoring = field(default_factory=Monitoring)
    load: tuple[str, ...] = ()
    load_choices: LoadChoices = field(default_factory=LoadChoices)

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses on which the nodes listen."""
        return self.bind or loopback_addresses()

    @property
    def is_local(self) -> bool:
        """Whether only clients on this host can connect."""
        hosts = [address.removeprefix("-") for address in self.addresses]
        return all(host == "::1" or host.startswith(_LOOPBACK) for host in hosts)

    @property
    def is_for_all_addresses(self) -> bool:
        """Whether the nodes listen on every address of this host."""
        return any(address.removeprefix("-") in ALL_ADDRESSES for address in self.addresses)

    @property
    def host(self) -> str:
        """An address at which clients on this host reach the nodes."""
        return client_host(self.addresses)

    @property
    def own_host(self) -> str:
        """The address that each node must announce to the others; empty if it is 127.0.0.1.

        127.0.0.1 needs no announcement: other nodes see it as the source of every loopback connection,
        whichever loopback address the connecting node listens on.
        """
        return "" if self.host == "127.0.0.1" else self.host


@dataclass(frozen=True, slots=True)
class UpRequest:
    """The nodes that a command line asks for. With `processes`, each gets a process of its own.

    `given` names the fields of `options` that the command line has set. The others are taken from the last
    start with the same directory. `has_page` asks for the live page.
    """

    options: UpOptions
    processes: bool = False
    given: Collection[str] = ()
    has_page: bool = False


@dataclass(frozen=True, slots=True)
class NodePlan:
    """A node to start: `home` is its directory, `log_file` is empty if it logs to the terminal."""

    port: int
    home: str
    log_file: str
    is_sentinel: bool = False
    tls: bool = False

    @property
    def conf_file(self) -> str:
        """The path of the file in which the node keeps its own settings, and outside a cluster its role."""
        return os.path.join(self.home, "sentinel.conf" if self.is_sentinel else "redis.conf")


def after_move(options: UpOptions, node: NodePlan, locate: Locate) -> tuple[UpOptions, NodePlan]:
    """The options and the plan with their present paths, in case the directory was renamed."""
    return (
        replace(options, certificates=locate(options.certificates)),
        replace(node, home=locate(node.home), log_file=locate(node.log_file)),
    )


class RefusedLineError(UpError):
    """The configuration is refused. `text` is the line that is the cause; empty if there is none."""

    def __init__(self, error: ConfigFileError) -> None:
        super().__init__(_explained(error))
        self.text = error.line.text if error.line is not None else b""


def directives_of(words: Sequence[str]) -> bytes:
    """Configuration lines from `--directive value …`. Raises UpError for the first that is refused."""
    if not words:
        return b""
    if not words[0].startswith("--"):
        raise UpError(odd_option(words[0]) or f"Got unexpected extra argument ({words[0]})")
    lines = parse_command_line(list(words)).overrides or b""
    for line in lines.split(b"\n"):
        name = (split_words(line) or [b""])[0]
        text = name.decode("utf-8", "replace")
        directive = find(name)
        if directive is None:
            raise UpError(f"No such option or directive: --{text}.{_similar(text)}")
        if directive.name in _DECIDED:
            raise UpError(f"--{text}: each node needs its own value, so `up` sets it.")
    try:
        load_text(lines, source="the command line")
    except ConfigFileError as error:
        # Ignore errors about directives that the default Redis version lacks, because --config or --dir may
        # select another version. `shared_config` checks these directives later.
        if error.line is None or error.line.text.split()[0].decode().lower() in names_of(DEFAULT):
            raise UpError(_explained(error)) from None
    return b"\n".join(map(_with_absolute_path, lines.split(b"\n")))


def _with_absolute_path(line: bytes) -> bytes:
    """Make the path of an existing file absolute, because the next start may be from another directory."""
    name, *values = split_words(line)
    if _directive_name(line) in INPUT_FILES and len(values) == 1 and os.path.exists(values[0]):
        return b"%b %b " % (name, quote_word(os.path.abspath(values[0])))
    return line


def _similar(name: str) -> str:
    options = (
        "primaries",
        "replicas",
        "sentinels",
        "master-name",
        "sentinel-port",
        "cluster-port",
        "sentinel-password",
        "quorum",
        "down-after-ms",
        "standalone",
        "endpoint",
        "hosted",
        "processes",
        "announce",
        "config",
        "load",
        "load-db",
        "load-fresh-ttls",
        "load-skip-errors",
        "json",
        "detach",
        "env",
    )
    similar = similar_name(name, options)
    return f" Did you mean --{similar}?" if similar else ""


def with_options_of(last: LastStart, options: UpOptions, given: Collection[str]) -> UpOptions:
    """Return `options`, with missing values taken from the last start in the same directory.

    `given` names the fields that the command line has set. A directive replaces all lines that the last start
    had for the same directive. Raises UpError if the options do not fit the directory.
    """
    fields = {"bind", "announce", "config_file"}.difference(given)
    kept = {name: getattr(last, name) for name in fields}
    if "announce" in fields:
        kept["announce_port"] = last.announce_port
    path = kept.get("config_file")
    if path and not os.path.exists(path):
        raise UpError(
            f"The last start used --config {path}, which is not there: give the new path, or "
            '--config "" for none.'
        )
    if options.tls and not last.tls:
        raise UpError("The directory holds nodes without TLS: leave --tls out, or give another --dir.")
    kept["tls"] = last.tls
    monitoring = {name: value for name, value in asdict(options.monitoring).items() if name in given}
    kept["monitoring"] = replace(last.monitoring, **monitoring)
    new = options.directives.split(b"\n") if options.directives else []
    renewed = {_directive_name(line) for line in new}
    if renewed & _VERSIONS:
        renewed |= _VERSIONS
    old = [line for line in last.directives.split(b"\n") if line and _directive_name(line) not in renewed]
    return replace(options, **kept, directives=b"\n".join(old + new))


def without_refused(last: LastStart, options: UpOptions, given: bytes) -> tuple[UpOptions, list[str]]:
    """The options without those directives of the last start that are refused now, and a note for each.

    `given` has the directives of the command line, which are never dropped. Raises UpError.
    """
    stored = {line.strip() for line in set(last.directives.split(b"\n")) - set(given.split(b"\n"))}
    notes: list[str] = []
    while True:
        try:
            shared_config(options)
        except RefusedLineError as error:
            lines = options.directives.split(b"\n")
            kept = [line for line in lines if line.strip() != error.text]
            if error.text not in stored or kept == lines or _directive_name(error.text) in _DATA_FILES:
                raise
            options = replace(options, directives=b"\n".join(kept))
            notes.append(f"Dropped from the options of the last start: {error}")
        else:
            return options, notes


def kept_directives(last: LastStart | None, options: UpOptions) -> list[str]:
    """The names of the directives in `options` that had the same value in the last start, sorted."""
    old = last.directives.split(b"\n") if last is not None else []
    return sorted({_directive_name(line) for line in options.directives.split(b"\n") if line and line in old})


def has_secrets(options: UpOptions) -> bool:
    """Whether the options contain a password."""
    if options.monitoring.sentinel_password:
        return True
    names = map(_directive_name, options.directives.split(b"\n"))
    return any(name.endswith(("pass", "auth")) for name in names)


def _directive_name(line: bytes) -> str:
    name = (split_words(line) or [b""])[0]
    directive = find(name)
    return directive.name if directive is not None else name.decode("utf-8", "replace")


def with_bind_of_file(options: UpOptions) -> UpOptions:
    """The options with the addresses in the `bind` line of the configuration file, unless --bind was given.

    Raises UpError where options contradict each other.
    """
    names = [_directive_name(line) for line in options.directives.split(b"\n")]
    if options.shape.is_cluster and "databases" in names:
        raise UpError(
            "--databases: the nodes of a cluster have one database. Valkey 9 has --cluster-databases."
        )
    if options.config_file and not options.bind:
        bind = shared_config(options).words("bind")
        options = replace(options, bind=() if bind == options.addresses else bind)
    return options


def shared_config(options: UpOptions) -> Config:
    """The configuration that all nodes have in common. Raises UpError for the first wrong line."""
    mode = b"cluster-enabled yes" if options.shape.is_cluster else b""
    config = _load(options, None, b"\n".join([options.directives, _NO_PRIMARY, mode]))
    locate_files(config, options.config_file)
    return config


def require_possible(options: UpOptions, config: Config) -> None:
    """Raise UpError for directives of the shared `config` with which the nodes can never become ready."""
    if (profile := options.shape.profile()) is not None:
        try:
            profile.require_fixed_settings(config)
        except ValueError as error:
            raise UpError(f"{error}.") from None
    if options.shape.cluster_port and "cluster-port" not in names_of(config.version):
        raise UpError(
            f"--cluster-port needs Redis 7.0 or newer: in {config.release}, the bus port is always the client"
            f" port plus {BUS_PORT_OFFSET}."
        )
    has_replicas = bool(options.shape.replicas)
    if config.flag("tls-replication") and not options.tls and (has_replicas or options.shape.sentinels):
        raise UpError(
            "tls-replication yes: the nodes listen without TLS. Give --tls, or --tls-replication no."
        )
    if (
        (delay_s := config.integer("repl-diskless-sync-delay")) >= READY_S
        and has_replicas
        and config.flag("repl-diskless-sync")
    ):
        raise UpError(
            f"repl-diskless-sync-delay {delay_s}: `up` waits only {READY_S:.0f} s for the replicas. Give"
            " --repl-diskless-sync-delay 0."
        )
    if (
        os.path.isabs(path := config.text("cluster-config-file"))
        and options.shape.is_cluster
        and len(options.shape.ports) > 1
    ):
        raise UpError(
            f"cluster-config-file {path}: each node needs its own. Give --cluster-config-file nodes.conf."
        )


def profile_of(options: UpOptions) -> Profile | None:
    """The profile of --hosted, or else of --check-for, with the user's choice of version. Raises UpError."""
    profile = replace(options.shape, hosted=options.shape.hosted or options.check_for or None).profile()
    if profile is None:
        return None
    try:
        config = _load(options, None, _version_lines(options), defaults=b"")
    except RefusedLineError:  # The file may need the profile's version. If not, it is refused again later.
        return profile
    return profile.beside({name: config.text(name) for name in _VERSIONS if config.is_set(name)})


def _version_lines(options: UpOptions) -> bytes:
    return b"\n".join(line for line in options.directives.split(b"\n") if _directive_name(line) in _VERSIONS)


def _lines(settings: dict[str, str]) -> bytes:
    return b"\n".join(
        b"%b %b" % (name.encode(), quote_word(text.encode())) for name, text in settings.items()
    )


def ignored_names(options: UpOptions) -> list[str]:
    """Directives of the configuration file that `up` sets itself, sorted. Raises UpError."""
    if not options.config_file:
        return []
    profile = profile_of(options)
    config = _load(
        options, None, _version_lines(options), defaults=_lines(profile.additions if profile else {})
    )
    ignored = _DECIDED - {"bind", "slaveof"} | ({"databases"} if options.shape.is_cluster else set())
    return sorted(name for name in ignored if config.is_set(name))


def this_start(options: UpOptions, host: str, config: Config) -> LastStart:
    """The options to store in the directory; `config` is the configuration that all nodes have in common."""
    return LastStart(
        options.shape,
        host,
        options.bind,
        options.announce,
        options.announce_port,
        os.path.abspath(options.config_file) if options.config_file else None,
        options.directives,
        {name: config.text(name) for name in _DATA_FILES},
        options.tls,
        options.monitoring,
    )


def require_same_data(last: LastStart, options: UpOptions, config: Config) -> None:
    """Raises UpError if, with these options, the nodes would not find their old data or each other."""
    for name, value in last.data_files.items():
        if config.text(name) != value:
            raise UpError(
                f"The directory holds data that was written with {name} {value}, and would not be found with"
                f" {name} {config.text(name)}: leave that out, or give another --dir."
            )
    addresses = [address.removeprefix("-") for address in options.addresses]
    if last.host and last.host not in addresses and not options.is_for_all_addresses:
        raise UpError(
            f"The nodes in the directory know each other at {last.host}: give that address to --bind too, or"
            " another directory to --dir."
        )


def plan(options: UpOptions, directory: str, ports: Sequence[int] = ()) -> list[NodePlan]:
    """Plan the nodes on `ports`, by default all, and make their directories.

    Raises OSError if one is not writable.
    """
    plans = []
    for port in ports or options.shape.ports:
        home = os.path.join(directory, str(port))
        os.makedirs(home, exist_ok=True)
        _require_writable(home)
        log_file = os.path.join(home, LOG_FILE) if options.directory is not None else ""
        plans.append(NodePlan(port, home, log_file, port in options.shape.sentinel_ports, options.tls))
    return plans


def _require_writable(home: str) -> None:
    # Try to write a file, because permissions do not show read-only disks, quotas and access lists.
    path = os.path.join(home, ".writable")
    try:
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
        os.unlink(path)
    except OSError as error:
        raise OSError(error.errno, error.strerror, home) from None


def node_config(options: UpOptions, node: NodePlan) -> Config:
    """The configuration of a node that has data, which means any but a sentinel. Raises UpError."""
    inherited = inherited_config(options, node)
    if not exists(node.conf_file):
        return inherited
    config = _load_for_node(options, node, node.conf_file)
    # Earlier versions saved all users and `masterauth`, with passwords that may have been replaced since.
    is_outdated = not has_only_changes(node.conf_file)
    has_new_password = is_outdated or "requirepass" in map(_directive_name, options.directives.split(b"\n"))
    users = {user[0]: user for user in config.users}
    if has_new_password:
        users.pop(b"default", None)
    for user in inherited.users:
        if is_outdated or user[0] not in users:
            users[user[0]] = user
    config.users = list(users.values())
    given = shared_config(options)
    if not given.data("masterauth") and (has_new_password or not config.data("masterauth")):
        config.put("masterauth", inherited.text("masterauth"))
        config.put("masteruser", inherited.text("masteruser"))
        # This fails if the file has only the hash of a password that ACL SETUSER has set.
        with contextlib.suppress(UpError):
            _choose_replica_login(options, config, given.text("masteruser"))
    return config


def inherited_config(options: UpOptions, node: NodePlan) -> Config:
    """The configuration of a server without its own redis.conf. Raises UpError."""
    config = _load_for_node(options, node, None)
    # No node may rewrite the user's file, which all of them share.
    has_own_file = options.directory is not None or not options.shape.is_cluster
    config.config_file = node.conf_file if has_own_file else ""
    if not config.data("masterauth"):
        _choose_replica_login(options, config, config.text("masteruser"))
    return config


def _load_for_node(options: UpOptions, node: NodePlan, own_file: str | None) -> Config:
    overrides = [options.directives] if options.directives else []
    if options.bind:
        overrides.append(b"bind " + " ".join(options.bind).encode())
    overrides += [
        *fixed_lines(node),
        b"cluster-enabled " + (b"yes" if options.shape.is_cluster else b"no"),
    ]
    if own_file is None:
        overrides.append(_NO_PRIMARY)
    config = _load(options, own_file, b"\n".join(overrides))
    for port in _PORTS:
        config.put(port, 0)
    if options.shape.cluster_port:
        config.put("cluster-port", node.port + options.shape.bus_offset)
    if options.config_file or options.directives or own_file:
        share_files(shared_config(options), config)
    return config


def _choose_replica_login(options: UpOptions, config: Config, user: str) -> None:
    """Set `masterauth` and `masteruser`; `user` is the user's choice, or empty. Raises UpError.

    All nodes have the same users, so a replica finds user and password in its own configuration.
    """
    candidates = with_acl_file(config)
    if user and candidates.users:
        candidates = _with_only_user(candidates, user.encode("utf-8", "surrogateescape"))
    login = login_for(candidates, REPLICAS, "replicas" if options.shape.replicas else "")
    config.put("masterauth", login.password)
    config.put("masteruser", user or login.user)


def _with_only_user(config: Config, name: bytes) -> Config:
    """A copy of the configuration in which nobody but the user `name` can sign in."""
    copy = config.copy()
    copy.put("aclfile", "")
    copy.users = [user for user in config.users if user[0] == name]
    if name != b"default":
        copy.users.append((b"default", b"off"))
    return copy


def fixed_lines(node: NodePlan) -> list[bytes]:
    """Configuration lines that `up` sets for every node, sentinels too."""
    return [
        *((b"port 0", b"tls-port %d" % node.port) if node.tls else (b"port %d" % node.port, b"tls-port 0")),
        b"dir " + quote_word(os.fsencode(node.home)),
        *(name + b' ""' for name in (b"pidfile", b"logfile", b"unixsocket")),
        b"daemonize no",
        b"supervised no",
    ]


def sentinel_lines(options: UpOptions) -> list[bytes]:
    """The shared configuration lines of the nodes that also apply to a sentinel. Raises UpError."""
    config = shared_config(options)
    names = [directive.name for section in _SENTINEL_SECTIONS for directive in SECTIONS[section]]
    # A sentinel refuses to start if its file has a directive that its version does not know.
    known = names_of(config.version)
    lines = [
        line.text
        for name in (*names, *_OTHERS_FOR_SENTINELS)
        if name in known and config.name_in_file(name) and name not in _DECIDED and name != "databases"
        for line in known[name].kind.rewritten(name.encode(), config.value(name), config.default(name))
    ]
    return [*lines, b"bind " + " ".join(options.addresses).encode()]


def _load(
    options: UpOptions, own_file: str | None, overrides: bytes, defaults: bytes | None = None
) -> Config:
    if defaults is None:
        defaults = _defaults(options)
    config_file = options.config_file or None
    if own_file is not None:
        if config_file is not None:
            # Only the node's own file says whose replica it is.
            defaults += b"\ninclude %b\n%b" % (
                quote_word(os.fsencode(os.path.abspath(config_file))),
                _NO_PRIMARY,
            )
        config_file = own_file
    try:
        return load_config(
            CommandLine(config_file=config_file, overrides=overrides),
            defaults=defaults,
            # Each node has its own directory, so the one that the file names in `dir` need not exist.
            change_directory=os.path.join,
            opens_log=False,
            directory=current_directory(),
        )
    except ConfigFileError as error:
        raise RefusedLineError(error) from None
    except ConfigFileUnreadableError as error:
        raise UpError(f"{error.path}: {error.reason}") from None


def _defaults(options: UpOptions) -> bytes:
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
    if (profile := profile_of(options)) is not None:
        lines.append(_lines(profile.settings if options.shape.hosted else profile.additions).decode())
    return "\n".join(lines).encode()


def announce_rules(options: UpOptions) -> str:
    """The value that nodes get for `cluster-announce-to-clients` if no directive sets it."""
    if options.announce:
        shift = options.announce_port - options.shape.port if options.announce_port else 0
        told = options.announce + (f":{shift:+}" if shift else "")
        return f"127.0.0.1 same ::1 same * {told}"
    has_one = len(options.bind) <= 1 and options.addresses[0] not in ALL_ADDRESSES
    return '""' if has_one else "* same"


def _explained(error: ConfigFileError) -> str:
    if error.line is None:
        return error.reason
    reason = f"{error.reason}. {error.hint}" if error.hint else error.reason
    return f"{_named(error.line)}: {reason}"


def _named(line: SourceLine) -> str:
    text = line.text.decode("utf-8", "replace")
    if line.source == "the command line":
        return f"--{text}"
    return f"{line.source.removeprefix('file ')}, line {line.number}: {text}"


def foreign_addresses(options: UpOptions) -> list[str]:
    """A note for each line that gives the nodes another address than their own. Raises UpError."""
    config = shared_config(options)
    names = ("cluster-announce-ip" if options.shape.is_cluster else "replica-announce-ip", "bind-source-addr")
    return [
        f"{_named(config.origins[name])}: all nodes use this address for each other, but they listen on"
        f' {options.host}. Remove it, or give --{name} "".'
        for name in names
        if name in config.origins and config.text(name) not in ("", options.host)
    ]
