"""Declares commands that run on every shard of a cluster, and runs them.

Such a command has two functions. Its *part* runs on each primary, and returns plain data. Its *merge* runs on
the node that the client has asked, and makes the reply of all parts. One server is a cluster of one shard.

A node asks the others with `_FT.SHARD definitions command …`. A primary that has joined later answers that it
is a newcomer, and is asked again with the requests that define the indexes of another one.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, NONE, READONLY, WRITE, CommandFlag
from pyredis_cluster.execution.modules import ModuleCommands
from pyredis_cluster.execution.waiting.later_reply import LaterReply
from pyredis_cluster.modules.search import Search, portable
from pyredis_cluster.modules.search.catalog import Catalog
from pyredis_cluster.modules.search.index.index import Index
from pyredis_cluster.protocol.errors import CommandError, wrong_arity
from pyredis_cluster.protocol.reply import NO_REPLY, OK, Reply

commands = ModuleCommands(Search.name, categories=(b"search",))

PartOf = Callable[[Call, list[bytes]], Any]
Merge = Callable[[Call, list[bytes], list[Any]], Reply]

UNKNOWN_INDEX: Final = b"Unknown index name"
CHANGES: Final = WRITE | DENYOOM
_SHARD: Final = b"_FT.SHARD"
_DEFINITIONS: Final = b"DEFINITIONS"
_UNDEFINED: Final = b""
_NO_PERMISSION: Final = CommandError("NOPERM User does not have the required permissions to query the index")
_UNCOVERED: Final = CommandError("CLUSTERDOWN Could not distribute command: some slots have no node")


def catalog_of(call: Call) -> Catalog:
    """The state of the module."""
    return call.server.modules[Search].catalog


def index_of(call: Call, name: bytes, error: bytes = UNKNOWN_INDEX) -> Index:
    """The index with this name or alias. Raises CommandError with the text `error` if there is none."""
    index = catalog_of(call).find(name)
    if index is None:
        raise CommandError(error)
    return index


def changed(call: Call, *request: bytes) -> None:
    """Count a change of definitions, and send `request` to the replicas and the AOF."""
    catalog_of(call).changed()
    call.keyspace.dirty += 1
    call.server.propagation.replace(0, list(request))


def first(call: Call, argv: list[bytes], parts: list[Any]) -> Reply:
    """The merge of a command that each shard answers alike."""
    reply: Reply = parts[0]
    return OK if reply is None else reply


@dataclass(frozen=True, slots=True)
class _Command:
    part: PartOf
    merge: Merge
    arity: int
    has_index: bool


_COMMANDS: Final[dict[bytes, _Command]] = {}
"""Filled at import."""


def on_shards(
    name: str,
    arity: int,
    merge: Merge = first,
    *,
    flags: CommandFlag = READONLY,
    since: str = "1.0.0",
    syntax: str,
    summary: str,
) -> Callable[[PartOf], PartOf]:
    """Declare the command whose part is the decorated function."""

    def declare(part: PartOf) -> PartOf:
        command = _COMMANDS[name.encode()] = _Command(part, merge, arity, syntax.startswith("index"))
        declared = commands.command(
            name, arity=arity, flags=flags, since=since, syntax=syntax, summary=summary
        )
        declared(lambda call, argv: _run(command, call, [name.encode(), *argv[1:]]))
        return part

    return declare


def _run(command: _Command, call: Call, argv: list[bytes]) -> Reply:
    cluster, session = call.server.cluster, call.session
    if command.has_index:
        _check_permission(call, argv[1])
    if cluster is None or session.obeys or (primaries := cluster.primaries()) == [cluster.my_id]:
        return command.merge(call, argv, [command.part(call, argv)])
    if primaries is None:
        raise _UNCOVERED
    if session.deny_blocking:
        raise CommandError(b"Cannot perform `%b`: Cannot block" % argv[0])
    _Coordination(command, call, argv, primaries).go_on(None)
    return NO_REPLY


def _check_permission(call: Call, name: bytes) -> None:
    """Redis 8 lets only those use an index who may read all keys with its prefixes."""
    catalog, user = catalog_of(call), call.session.user
    if user.allows_everything or not catalog.settings.is_redis_8 or call.session.obeys:
        return
    for index in catalog.indexes.values():
        is_meant = name in (index.definition.name, *index.definition.aliases)
        if is_meant and not all(map(user.may_read_prefix, index.definition.prefixes)):
            raise _NO_PERMISSION


class _Coordination:
    """One command that waits for the shards."""

    def __init__(self, command: _Command, call: Call, argv: list[bytes], primaries: list[str]) -> None:
        self._call = call
        self._later = LaterReply(call, argv, call.server.monotonic_ns())
        self._rounds = self._all_rounds(command, argv, primaries)

    def go_on(self, replies: Any) -> None:
        """Take the replies of the last round, and begin the next one or send the reply."""
        try:
            nodes, request = self._rounds.send(replies and list(map(_answer, replies)))
        except StopIteration as end:
            self._later.finish(end.value)
        except CommandError as error:
            self._later.finish(error)
        else:
            self._call.server.host.ask_nodes(nodes, request, self.go_on)

    def _all_rounds(
        self, command: _Command, argv: list[bytes], primaries: list[str]
    ) -> Generator[tuple[Sequence[str], list[bytes]], list[list[Any]], Reply]:
        answers = dict(zip(primaries, (yield primaries, [_SHARD, _UNDEFINED, *argv]), strict=True))
        newcomers = [node for node, answer in answers.items() if not answer]
        if newcomers:
            teachers, definitions = [node for node in primaries if node not in newcomers][:1], []
            if teachers:
                [[definitions]] = yield teachers, [_SHARD, portable.encoded([]), _DEFINITIONS]
            # The others have run the command. If it has changed their definitions, that is all that it takes.
            is_done = bool(teachers) and WRITE in self._call.server.table.commands[argv[0].lower()].flags
            request = [_SHARD, portable.encoded(definitions), *([_DEFINITIONS] if is_done else argv)]
            later = zip(newcomers, (yield newcomers, request), strict=True)
            answers |= {node: [] if is_done else answer for node, answer in later}
        return command.merge(self._call, argv, [part for answer in answers.values() for part in answer])


def _answer(reply: object) -> list[Any]:
    """The part in a shard's reply, as a list that is empty for a newcomer. Raises CommandError."""
    if isinstance(reply, CommandError):
        raise reply
    try:
        answer: list[Any] = portable.decoded(reply if isinstance(reply, bytes) else b"")
    except ValueError:
        raise CommandError("ERR A shard has sent a reply that this node does not understand") from None
    return answer


@commands.command(
    _SHARD.decode(),
    arity=-3,
    flags=NONE,
    syntax="definitions command [arg [arg ...]]",
    summary="Runs the part of a command that concerns this shard. Only for other nodes.",
)
def shard(call: Call, argv: list[bytes]) -> Reply:
    """_FT.SHARD definitions command [arg ...]

    The encoded list with the part's result, or an empty one if this node first needs the `definitions`.
    """
    catalog, cluster = catalog_of(call), call.server.cluster
    if cluster is None or (cluster.internal_secret and not call.session.is_internal):
        raise CommandError("ERR _FT.SHARD is only for the other nodes of a cluster")
    if cluster.is_replica:
        raise CommandError(
            "TRYAGAIN A shard has a new primary, which the node that was asked does not know yet"
        )
    if catalog.is_newcomer and argv[1] == _UNDEFINED:
        return portable.encoded([])
    for request in _answer(argv[1]) if catalog.is_newcomer else ():
        _part(call, request)
    catalog.is_newcomer = False
    return portable.encoded(
        [catalog.restoring_requests() if argv[2] == _DEFINITIONS else _part(call, argv[2:])]
    )


def _part(call: Call, argv: list[bytes]) -> Any:
    command = (
        _COMMANDS.get(argv[0])
        if isinstance(argv, list) and argv and all(type(each) is bytes for each in argv)
        else None
    )
    if command is None or len(argv) < abs(command.arity):
        raise wrong_arity(_SHARD.decode())
    return command.part(call, argv)
