"""The nodes and configurations that result from the options of `up`."""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path

import pytest

from pyredis_cluster.cli.up.config.layers import node_config, sentinel_lines
from pyredis_cluster.cli.up.config.login import CLIENTS, login_for, password_of
from pyredis_cluster.cli.up.config.sentinels import found_group
from pyredis_cluster.cli.up.directory.last_start import LastStart, as_before, remember, remembered
from pyredis_cluster.cli.up.directory.node_directories import plan
from pyredis_cluster.cli.up.options import NodePlan, UpOptions
from pyredis_cluster.cli.up.request.directives import directives_of
from pyredis_cluster.cli.up.request.merging import with_bind_of_file, with_options_of
from pyredis_cluster.cli.up.shape import Shape, UpError
from pyredis_cluster.config.directive import Directive
from pyredis_cluster.config.directives import DIRECTIVES
from pyredis_cluster.config.kinds import Choice, Number, YesNo
from pyredis_cluster.server.net.sockets import loopback_addresses

CLUSTER = Shape(primaries=3, replicas=1, sentinels=0, port=7000)


def options(tmp_path: Path, **fields: object) -> UpOptions:
    return UpOptions(**{"shape": CLUSTER, "directory": str(tmp_path), **fields})  # type: ignore[arg-type]


def first(wanted: UpOptions, tmp_path: Path) -> NodePlan:
    return plan(wanted, str(tmp_path))[0]


def test_a_node_has_its_port_and_directory(tmp_path: Path) -> None:
    wanted = options(tmp_path)
    plans = plan(wanted, str(tmp_path))
    assert [node.port for node in plans] == [7000, 7001, 7002, 7003, 7004, 7005]
    config = node_config(wanted, plans[5])
    assert (config.integer("port"), config.text("dir")) == (7005, str(tmp_path / "7005"))
    assert config.flag("cluster-enabled")
    assert config.words("bind") == loopback_addresses()
    assert config.flag("protected-mode")
    assert config.announce_rules == ()


@pytest.mark.parametrize(("bind", "announced"), [(("127.0.0.2",), "127.0.0.2"), (("0.0.0.0",), ""), ((), "")])
def test_sentinels_are_told_where_nodes_listen(bind: tuple[str, ...], announced: str, tmp_path: Path) -> None:
    wanted = options(tmp_path, bind=bind, shape=Shape(primaries=1, replicas=1, sentinels=1, port=7000))
    plans = plan(wanted, str(tmp_path))
    found_group(wanted, plans)
    assert node_config(wanted, plans[0]).text("replica-announce-ip") == announced
    lines = Path(plans[-1].conf_file).read_text().splitlines()
    assert [line for line in lines if "announce-ip" in line] == [
        f"sentinel announce-ip {host}" for host in [announced] if host
    ]


def test_a_file_for_all_nodes_and_directives_above_it(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    conf.write_text("port 1\ncluster-node-timeout 700\nmaxmemory 5mb\nbind 127.0.0.2\nsave 10 1\nlogfile x\n")
    wanted = options(tmp_path, config_file=str(conf), directives=directives_of(["--maxmemory", "6mb"]))
    config = node_config(wanted, first(wanted, tmp_path))
    assert config.integer("cluster-node-timeout") == 700
    assert config.integer("maxmemory") == 6 << 20
    assert (config.integer("port"), config.text("logfile")) == (7000, "")
    assert config.config_file == str(tmp_path / "7000" / "redis.conf")
    assert config.words("bind") == ("127.0.0.2",)
    assert config.shown("save") == b"10 1"


def test_what_is_wrong_in_the_file_is_said_with_its_place(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    conf.write_text("# all\nmaxmemory lots\n")
    wanted = options(tmp_path, config_file=str(conf))
    with pytest.raises(UpError) as raised:
        node_config(wanted, first(wanted, tmp_path))
    assert str(raised.value) == f"{conf}, line 2: maxmemory lots: argument must be a memory value"
    wanted = options(tmp_path, config_file=str(tmp_path / "none"))
    with pytest.raises(UpError, match="none: No such file or directory"):
        node_config(wanted, first(wanted, tmp_path))


@pytest.mark.parametrize(
    ("words", "complaint"),
    [
        (["word"], "Got unexpected extra argument (word)"),
        (["--maxmemroy", "1"], "No such option or directive: --maxmemroy. Did you mean --maxmemory?"),
        (["--replica", "1"], "No such option or directive: --replica. Did you mean --replicas?"),
        (
            ["--cluster-enabled", "no"],
            "--cluster-enabled: each node needs its own value, so `up` sets it.",
        ),
        (["--maxmemory", "lots"], '--maxmemory "lots": argument must be a memory value'),
    ],
)
def test_directives_that_cannot_be(words: list[str], complaint: str) -> None:
    with pytest.raises(UpError) as raised:
        directives_of(words)
    assert str(raised.value) == complaint


def test_a_password_is_the_replicas_too(tmp_path: Path) -> None:
    wanted = options(tmp_path, directives=directives_of(["--requirepass", "secret"]))
    assert node_config(wanted, first(wanted, tmp_path)).data("masterauth") == b"secret"


@pytest.mark.parametrize(
    ("fields", "rules"),
    [
        ({"bind": ("::1",)}, []),
        ({"bind": ("192.168.1.5",)}, []),
        ({"bind": ("127.0.0.1", "192.168.1.5")}, ["* same"]),
        ({"bind": ("0.0.0.0",)}, ["* same"]),
        ({"bind": ("192.168.1.5",), "announce": "box"}, ["127.0.0.1 same", "::1 same", "* box"]),
        (
            {"bind": ("*",), "announce": "10.0.0.1", "announce_port": 17000},
            ["127.0.0.1 same", "::1 same", "* 10.0.0.1:+10000"],
        ),
    ],
)
def test_clients_from_elsewhere(tmp_path: Path, fields: dict[str, object], rules: list[str]) -> None:
    wanted = options(tmp_path, **fields)
    config = node_config(wanted, first(wanted, tmp_path))
    assert [str(rule) for rule in config.announce_rules] == rules
    assert config.flag("protected-mode") == wanted.is_local


def test_directives_beat_what_is_usual(tmp_path: Path) -> None:
    words = ["--protected-mode", "yes", "--cluster-announce-to-clients", "* box", "--save", "60 1"]
    wanted = options(tmp_path, bind=("0.0.0.0",), directory=None, directives=directives_of(words))
    config = node_config(wanted, first(wanted, tmp_path))
    assert config.flag("protected-mode")
    assert [str(rule) for rule in config.announce_rules] == ["* box"]
    assert config.shown("save") == b"60 1"
    assert config.text("loglevel") == "warning"


def test_a_directory_remembers_its_nodes(tmp_path: Path) -> None:
    assert remembered(str(tmp_path)) is None
    other = Shape(5, 0, 0, 7100)
    start = LastStart(
        other, "127.0.0.1", ("127.0.0.1",), "box", 17000, "/all.conf", b'requirepass "\xe9"', {"a": "b"}
    )
    remember(str(tmp_path), start)
    assert remembered(str(tmp_path)) == start
    assert as_before(CLUSTER, other, set()) == other
    assert as_before(Shape(5, 1, 0, 7000), other, {"primaries"}) == other
    with pytest.raises(UpError, match="started with --port 7100"):
        as_before(CLUSTER, other, {"port"})
    (tmp_path / "cluster.json").write_text('{"primaries": 5, "replicas": 0, "sentinels": 0, "port": 7100}')
    assert remembered(str(tmp_path)) == LastStart(other)
    (tmp_path / "cluster.json").write_text("[]")
    with pytest.raises(UpError, match="was not written by `up`"):
        remembered(str(tmp_path))


def test_options_of_the_last_start(tmp_path: Path) -> None:
    conf = str(tmp_path / "all.conf")
    last = LastStart(CLUSTER, bind=("::1",), config_file=conf, directives=b"save 1 1\nsave 2 2\nhz 9")
    now = options(tmp_path, directives=b"SAVE 3 3\nslave-priority 4")
    with pytest.raises(UpError, match="which is not there: give the new path"):
        with_options_of(last, now, ())
    (tmp_path / "all.conf").touch()
    both = with_options_of(last, now, ())
    assert both.directives == b"hz 9\nSAVE 3 3\nslave-priority 4"
    assert (both.bind, both.config_file) == (("::1",), conf)
    both = with_options_of(last, options(tmp_path, directives=b"replica-priority 5"), ["bind", "config_file"])
    assert both.directives == b"save 1 1\nsave 2 2\nhz 9\nreplica-priority 5"
    assert (both.bind, both.config_file) == ((), None)


def test_the_password_of_the_default_user(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    wanted = options(tmp_path, config_file=str(conf), directives=directives_of(["--requirepass", "x"]))
    for line, password in (
        ("port 7000", "x"),
        ("user default on >secret ~* &* +@all", "secret"),
        ("user default on nopass ~* &* +@all", ""),
        (f"masterauth hidden\nuser default on #{sha256(b'hidden').hexdigest()}", "hidden"),
    ):
        conf.write_text(line)
        assert password_of(node_config(wanted, first(wanted, tmp_path))) == password
    conf.write_text("user default on #" + "a" * 64)
    with pytest.raises(UpError, match="give the password of this hash to --masterauth"):
        node_config(wanted, first(wanted, tmp_path))


APP = "user app on >a ~app:* &app:* +@all -@admin -@dangerous\n"
REPLICA = "user replica on >r +psync +replconf +ping\n"
ADMIN = "user admin on >s ~* &* +@all\n"


@pytest.mark.parametrize(
    ("lines", "client", "replica"),
    [
        ("requirepass p\n", ("", "p"), ("", "p")),
        (ADMIN, ("", ""), ("", "")),
        ("user default off\n" + REPLICA + APP, ("app", "a"), ("replica", "r")),
        ("user default off\n" + REPLICA + APP + ADMIN, ("admin", "s"), ("replica", "r")),
        (f"user default off #{'a' * 64}\n{ADMIN}", ("admin", "s"), ("admin", "s")),
        ("user default on nopass +ping\nuser admin on nopass ~* &* +@all\n", ("admin", ""), ("admin", "")),
    ],
)
def test_who_signs_in(tmp_path: Path, lines: str, client: tuple[str, str], replica: tuple[str, str]) -> None:
    """If the default user is off or may do little, clients and replicas sign in as another user."""
    conf = tmp_path / "redis.conf"
    conf.write_text(lines)
    wanted = options(tmp_path, config_file=str(conf))
    config = node_config(wanted, first(wanted, tmp_path))
    assert login_for(config, CLIENTS) == client
    assert (config.text("masteruser"), config.text("masterauth")) == replica


def test_the_password_of_the_given_user_for_replicas(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    conf.write_text("requirepass p\n" + REPLICA + ADMIN)
    for name, password in (("admin", "s"), ("replica", "r"), ("default", "p")):
        wanted = options(tmp_path, config_file=str(conf), directives=directives_of(["--masteruser", name]))
        config = node_config(wanted, first(wanted, tmp_path))
        assert (config.text("masteruser"), config.text("masterauth")) == (name, password)
    wanted = options(tmp_path, config_file=str(conf), directives=directives_of(["--masteruser", "nobody"]))
    with pytest.raises(UpError, match="The replicas need a user with a known password"):
        node_config(wanted, first(wanted, tmp_path))


@pytest.mark.slow
def test_without_a_user_for_replicas_or_sentinels(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    conf.write_text("user default off\n" + APP)
    wanted = options(tmp_path, config_file=str(conf))
    with pytest.raises(UpError, match=r"The replicas need a user .* who may run PING, REPLCONF, PSYNC"):
        node_config(wanted, first(wanted, tmp_path))
    conf.write_text("user default off\n" + REPLICA)
    wanted = options(tmp_path, config_file=str(conf), shape=Shape(1, 1, 1, 7000))
    with pytest.raises(UpError, match=r"The sentinels need a user .* who may run PING, INFO, MULTI"):
        found_group(wanted, plan(wanted, str(tmp_path)))
    conf.write_text("user default off\n" + REPLICA + ADMIN)
    found_group(wanted, plans := plan(wanted, str(tmp_path)))
    lines = Path(plans[-1].conf_file).read_text().splitlines()
    assert lines[-2:] == ['sentinel auth-user mymaster "admin"', 'sentinel auth-pass mymaster "s"']


def test_users_have_the_rights_of_the_emulated_version(tmp_path: Path) -> None:
    conf = tmp_path / "redis.conf"
    # Before 7.0, new users may use all channels.
    conf.write_text("redis-version 6.2\nuser default off\nuser admin on >s ~* +@all\n")
    wanted = options(tmp_path, config_file=str(conf), shape=Shape(1, 0, 1, 7000))
    found_group(wanted, plan(wanted, str(tmp_path)))
    conf.write_text("redis-version 7.4\nuser default off\nuser admin on >s +hexpire ~* &* +@all\n")
    wanted = options(tmp_path, config_file=str(conf))
    config = node_config(wanted, first(wanted, tmp_path))
    assert login_for(config, CLIENTS) == ("admin", "s")


def test_one_database_in_a_cluster(tmp_path: Path) -> None:
    with pytest.raises(UpError, match="have one database"):
        with_bind_of_file(options(tmp_path, directives=directives_of(["--databases", "16"])))


def other_value(directive: Directive) -> str | None:
    """A value other than the default of a yes/no, choice or number directive; None for other directives."""
    kind = directive.kind
    if isinstance(kind, YesNo):
        return "no" if directive.default else "yes"
    if isinstance(kind, Choice):
        return next(
            (word for word in kind.words if kind.parse([word.encode()], "") != directive.default), None
        )
    if type(kind) is Number:
        return str(directive.default + 1 if directive.default < kind.high else directive.default - 1)
    return None


def test_no_directive_is_accepted_and_dropped(tmp_path: Path) -> None:
    """Each directive is either refused, or is part of the configuration of every node."""
    given = {}
    for name, directive in DIRECTIVES.items():
        value = other_value(directive)
        if value is None or not directive.acts or name in ("databases", "valkey-version"):
            continue
        try:
            directives_of([f"--{name}", value])
        except UpError:
            continue
        given[name] = value
    given["redis-version"] = "7.4"
    assert len(given) > 80
    words = [word for name, value in given.items() for word in (f"--{name}", value)]
    wanted = options(tmp_path, directives=directives_of(words))
    config = node_config(wanted, first(wanted, tmp_path))
    assert {name: config.shown(name).decode() for name in given} == given
    lines = b"\n".join(sentinel_lines(wanted)).decode().splitlines()
    for name in ("loglevel", "redis-version", "syslog-enabled", "timeout", "tcp-keepalive", "protected-mode"):
        assert f"{name} {given[name]}" in lines
