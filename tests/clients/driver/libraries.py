"""The client libraries: how their test programs are built and run, and how each reacts to every fault."""

from __future__ import annotations

from dataclasses import dataclass, field

FAULTS = (
    "LOADING",
    "CLUSTERDOWN",
    "BUSY",
    "TRYAGAIN",
    "MASTERDOWN",
    "wrong MOVED",
    "cut",
    "silent",
    "closed",
)

Sight = tuple[str, str]
"""A library's result for a fault that occurs once, and for a lasting one: OK, or a pattern of its error."""


@dataclass(frozen=True)
class Library:
    """A client library, and the commands that run its test programs, with placeholders like `{python}`.

    `plain` tests ordinary use, `remote` runs instructions of the driver, `faulty` causes faults itself,
    `caching` is `remote` with client-side caching, `consumers` is a consumer group, and `tls` connects with a
    certificate. `maintained` writes while a node is replaced. `suite` is a test suite for
    `pyredis-cluster run`, `own_servers` one that starts its servers from test code, and `parallel` one whose
    files or packages each get a cluster of their own. `control` uses the control address.
    """

    name: str
    plain: str = ""
    remote: str = ""
    faulty: str = ""
    caching: str = ""
    consumers: str = ""
    tls: str = ""
    maintained: str = ""
    suite: str = ""
    own_servers: str = ""
    parallel: str = ""
    control: str = ""
    redis_version: str = "7.2"
    plain_replicas: int = 0
    """The number of replicas of each primary in the cluster of `plain`."""
    sees: dict[str, Sight] = field(default_factory=dict)


@dataclass(frozen=True)
class Language:
    """A programming language, its client libraries, and the tools and commands that build their programs."""

    name: str
    directory: str
    tools: tuple[str, ...]
    build: tuple[str, ...]
    libraries: tuple[Library, ...]


def _sees(*sights: Sight) -> dict[str, Sight]:
    return dict(zip(FAULTS, sights, strict=True))


def _both(error: str) -> Sight:
    return error, error


_REDIS_PY = _sees(
    _both("BusyLoadingError: "),
    ("OK", "ClusterDownError: "),
    _both("ResponseError: BUSY "),
    ("OK", "ClusterError: TTL exhausted"),
    _both("MasterDownError: "),
    ("OK", "ClusterError: TTL exhausted"),
    ("OK", "ConnectionError: "),
    ("OK", "TimeoutError: "),
    ("OK", "ConnectionError: "),
)
# ioredis tries one node after another until it gives up. Its last error, which it reports, can be either of
# these.
_GIVEN_UP = "Too many Cluster redirections|Command timed out"
_IOREDIS = _sees(
    _both("ReplyError: LOADING "),
    ("OK", _GIVEN_UP),
    _both("ReplyError: BUSY "),
    ("OK", _GIVEN_UP),
    _both("ReplyError: MASTERDOWN "),
    ("OK", _GIVEN_UP),
    ("OK", _GIVEN_UP),
    ("OK", _GIVEN_UP),
    ("OK", _GIVEN_UP),
)
_NODE_REDIS = _sees(
    _both("LOADING "),
    _both("CLUSTERDOWN "),
    _both("BUSY "),
    _both("TRYAGAIN "),
    _both("MASTERDOWN "),
    ("OK", "Too many Cluster redirections"),
    # The kernel resets a connection that is closed while one of the client's PINGs arrives.
    _both("Socket closed unexpectedly|ECONNRESET"),
    _both("Socket timeout"),
    _both("Socket closed unexpectedly|ECONNRESET"),
)
_GO_REDIS = _sees(
    ("OK", "LoadingError: LOADING "),
    ("OK", "ClusterDownError: CLUSTERDOWN "),
    _both("RedisError: BUSY "),
    ("OK", "TryAgainError: TRYAGAIN "),
    ("OK", "MasterDownError: MASTERDOWN "),
    ("OK", "MovedError: MOVED "),
    ("OK", "EOF"),
    ("OK", "i/o timeout"),
    ("OK", "EOF"),
)
_REDIS_RS = _sees(
    ("OK", "BusyLoading"),
    ("OK", "ClusterDown"),
    _both('"BUSY": '),
    ("OK", "TryAgain"),
    ("OK", "MasterDown"),
    ("OK", "Moved"),
    ("OK", "Io: unexpected end of file"),
    _both("Io: Resource temporarily unavailable"),
    ("OK", "Io: unexpected end of file"),
)
_JEDIS = _sees(
    _both("JedisDataException: LOADING "),
    _both("JedisClusterException: CLUSTERDOWN "),
    _both("JedisBusyException: BUSY "),
    _both("JedisDataException: TRYAGAIN "),
    _both("JedisDataException: MASTERDOWN "),
    ("OK", "JedisClusterOperationException: No more cluster attempts left"),
    ("OK", "JedisClusterOperationException: "),
    ("OK", "JedisClusterOperationException: "),
    ("OK", "JedisClusterOperationException: "),
)
_LETTUCE = _sees(
    _both("RedisLoadingException: LOADING "),
    _both("RedisCommandExecutionException: CLUSTERDOWN "),
    _both("RedisBusyException: BUSY "),
    _both("RedisCommandExecutionException: TRYAGAIN "),
    _both("RedisCommandExecutionException: MASTERDOWN "),
    ("OK", "RedisCommandExecutionException: MOVED "),
    ("OK", "RedisCommandTimeoutException: "),
    _both("RedisCommandTimeoutException: "),
    ("OK", "RedisCommandTimeoutException: "),
)
# A bug of libvalkey: after two redirections, it returns the reply to its own CLUSTER SLOTS instead of the
# reply to the command. This happens with real clusters, too.
_LIBVALKEY = _sees(
    _both("reply: LOADING "),
    ("OK", "too many cluster retries"),
    _both("reply: BUSY "),
    ("OK", "too many cluster retries"),
    _both("reply: MASTERDOWN "),
    _both("reply of another command"),
    _both("Server closed the connection"),
    _both("Resource temporarily unavailable"),
    _both("Server closed the connection"),
)


_JAVA = "java -XX:TieredStopAtLevel=1 -cp target/classes:{classpath}"
_MAVEN = "env MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn -q -B"


def _node(name: str) -> tuple[str, str, str]:
    return f"node with_{name}.mjs", f"node remote_{name}.mjs", f"node faulty_{name}.mjs"


def _java(name: str, sees: dict[str, Sight], *, has_tls: bool = False, own_servers: str = "") -> Library:
    remote = f"{_JAVA} Remote{name}"
    tls = f"{_JAVA} Tls{name}" if has_tls else ""
    return Library(
        name,
        f"{_JAVA} With{name}",
        remote,
        caching=f"{remote} caching",
        tls=tls,
        # Without an id, Netty prints a warning on a machine that has only loopback.
        control=f"{_JAVA} -Dio.netty.machineId=02:00:00:00:00:01 Control{name}",
        own_servers=own_servers,
        sees=sees,
    )


def _spring(client: str, shape: str, options: str) -> Library:
    command = (
        f"{_MAVEN} test -Dlibrary={client.lower()} '-Dservers={options} --port {{port}}'"
        " -Djunit.jupiter.execution.order.random.seed={seed} -DargLine=-XX:TieredStopAtLevel=1"
    )
    return Library(f"Spring Boot with {client}, {shape}", own_servers=command)


LANGUAGES = (
    Language(
        "Python",
        "python",
        (),
        (),
        (
            Library(
                "redis-py",
                "{python} with_sync.py redis",
                "{python} remote.py redis",
                consumers="{python} consumers.py {stream}",
                tls="{python} secure.py",
                maintained="{python} maintained.py",
                control="{python} control.py",
                sees=_REDIS_PY,
            ),
            Library("valkey-py", "{python} with_sync.py valkey"),
            Library(
                "redis-py asyncio",
                "{python} with_asyncio.py",
                "{python} remote_asyncio.py {loop}",
                sees=_REDIS_PY,
            ),
        ),
    ),
    Language(
        "Node",
        "node",
        ("node", "npm"),
        ("npm ci --silent",),
        (
            Library(
                "ioredis",
                *_node("ioredis"),
                consumers="node consumers_ioredis.mjs {stream}",
                tls="node tls.mjs ioredis",
                control="node control_ioredis.mjs",
                suite="node --test failover.test.mjs",
                own_servers="node --test incidents/incidents.test.mjs",
                parallel="node_modules/.bin/vitest run --root parallel --maxWorkers 3",
                sees=_IOREDIS,
            ),
            Library(
                "node-redis",
                *_node("node_redis"),
                caching="node remote_node_redis.mjs caching",
                tls="node tls.mjs node-redis",
                control="node control_node_redis.mjs",
                sees=_NODE_REDIS,
            ),
        ),
    ),
    Language(
        "Go",
        "go",
        ("go",),
        (
            "go build -o bin/ . ./remote ./faulty ./consumers ./secure ./maintained ./control ./rueidis",
            "go -C ../go-v8 build -o plain .",
        ),
        (
            Library(
                "go-redis",
                *("bin/clients", "bin/remote", "bin/faulty"),
                consumers="bin/consumers {stream}",
                tls="bin/secure",
                maintained="bin/maintained",
                control="bin/control",
                own_servers="go test -count 1 ./suite",
                parallel="go test -count=1 -p 3 -exec 'pyredis-cluster run --' ./parallel/...",
                sees=_GO_REDIS,
            ),
            Library("go-redis v8", "../go-v8/plain", redis_version="6.2"),
            Library("rueidis", control="bin/rueidis"),
        ),
    ),
    Language(
        "Rust",
        "rust",
        ("cargo",),
        ("cargo build --quiet",),
        (Library("redis-rs", "target/debug/clients", "target/debug/remote", sees=_REDIS_RS),),
    ),
    Language(
        "Java",
        "java",
        ("java", "mvn"),
        (f"{_MAVEN} compile dependency:build-classpath -Dmdep.outputFile=classpath",),
        (
            _java(
                "Jedis",
                _JEDIS,
                # Maven must not rebuild the classes of the programs that run at the same time.
                own_servers=f"{_MAVEN} -Dmaven.main.skip=true test",
            ),
            _java("Lettuce", _LETTUCE, has_tls=True),
            Library("Redisson", f"{_JAVA} WithRedisson", plain_replicas=1),
        ),
    ),
    Language(
        "Spring",
        "spring",
        ("java", "mvn"),
        (f"{_MAVEN} test-compile", f"{_MAVEN} test-compile -Dlibrary=redisson"),
        (
            _spring("Lettuce", "cluster", "--cluster-node-timeout 1000"),
            _spring("Lettuce", "sentinels", "--sentinels 3 --replicas 1 --down-after-ms 1000"),
            _spring("Redisson", "cluster", "--cluster-node-timeout 1000"),
            _spring("Redisson", "sentinels", "--sentinels 3 --replicas 1 --down-after-ms 1000"),
        ),
    ),
    Language(
        "C",
        "c",
        ("cc", "make"),
        ("make --silent PYTHON={python}",),
        (Library("libvalkey", remote="./remote", sees=_LIBVALKEY),),
    ),
    Language(
        "Shell",
        "shell",
        ("redis-cli",),
        (),
        (
            Library("redis-cli", control="sh control.sh redis-cli"),
            Library("pyredis-cli", control="sh control.sh {scripts}/pyredis-cli"),
        ),
    ),
)
