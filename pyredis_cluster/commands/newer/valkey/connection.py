"""New and changed commands about the calling client."""

from __future__ import annotations

from pyredis_cluster.commands.cluster import readwrite_anywhere
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import LOADING, NOSCRIPT, STALE, Category, Handler
from pyredis_cluster.execution.gate import GATE_IMPORT_SOURCE
from pyredis_cluster.execution.valkey.wording import poses_as_redis
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.reply import OK, Reply
from pyredis_cluster.version import FORKED_RELEASE

connection = Additions("connection", Category.CONNECTION)

_NOT_IMPORTING = CommandError("ERR Server is not in import mode")


@connection.command(
    "CLIENT CAPA",
    arity=-3,
    flags=NOSCRIPT | LOADING | STALE,
    since="valkey-8.0.0",
    syntax="capability [capability ...]",
    summary="Tells the server what this client can handle.",
)
def client_capa(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT CAPA capability [capability ...]

    `OK`. If the client declares the capability `redirect`, a replica outside a cluster refers it to the
    primary with the error REDIRECT. Other capabilities are ignored.
    """
    if b"redirect" in map(bytes.lower, argv[2:]):
        call.session.follows_redirects = True
    return OK


@connection.since("valkey-8.0.0", "READONLY")
def readonly(call: Call, argv: list[bytes]) -> Reply:
    """READONLY

    `OK`, also outside a cluster: a replica no longer redirects the reads of this client.
    """
    call.session.is_readonly = True
    return OK


connection.since("valkey-8.0.0", "READWRITE")(readwrite_anywhere)


@connection.command(
    "CLIENT IMPORT-SOURCE",
    arity=3,
    flags=NOSCRIPT | LOADING | STALE,
    since="valkey-8.1.0",
    syntax="enabled=<ON | OFF>",
    summary="Lets this client see expired keys while the server is in import mode.",
)
def client_import_source(call: Call, argv: list[bytes]) -> Reply:
    """CLIENT IMPORT-SOURCE <ON | OFF>

    `OK`. With ON, this client sees expired keys. If `import-mode` is off, any word but OFF raises an error;
    if it is on, an unknown word raises SYNTAX_ERROR.
    """
    mode = argv[2].upper()
    if mode != b"OFF" and not call.server.config.flag("import-mode"):
        raise _NOT_IMPORTING
    if mode not in (b"ON", b"OFF"):
        raise SYNTAX_ERROR
    call.session.set_gate(GATE_IMPORT_SOURCE, mode == b"ON")
    return OK


def _ending_import(reset: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        call.session.set_gate(GATE_IMPORT_SOURCE, False)
        return reset(call, argv)

    return run


def _with_name(hello: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        is_redis = poses_as_redis(call.server.config)
        return hello(call, argv) | ({b"version": FORKED_RELEASE} if is_redis else {b"server": b"valkey"})

    return run


def _with_zone(hello: Handler) -> Handler:
    def run(call: Call, argv: list[bytes]) -> Reply:
        zone = call.server.config.data("availability-zone")
        return hello(call, argv) | ({b"availability_zone": zone} if zone else {})

    return run


connection.since("valkey-8.0.0", "HELLO", wrap=_with_name)
connection.since("valkey-8.1.0", "HELLO", wrap=_with_zone, history="Shows the `availability_zone`.")
connection.since("valkey-9.1.0", "RESET", wrap=_ending_import)
