"""Finds the lines of a record that a query asks for."""

from __future__ import annotations

import asyncio
import heapq
import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, NamedTuple

from pyredis_cluster.commands.registry import commands_with
from pyredis_cluster.deployment.events.request_texts import is_housekeeping
from pyredis_cluster.deployment.events.timeline import HANDSHAKE_ERROR
from pyredis_cluster.deployment.traffic.lines import Found, find_error, is_request, name_client
from pyredis_cluster.deployment.traffic.record import MOST_MB, Record
from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.execution.interfaces.control import TrafficQuery
from pyredis_cluster.execution.monitoring.notes import NODE_KINDS, Chunk, Note, Sender
from pyredis_cluster.execution.table import CommandTable, key_positions
from pyredis_cluster.protocol.glob import compile_glob
from pyredis_cluster.server.errors import StateError
from pyredis_cluster.version import Version


class Latest(NamedTuple):
    """The latest matches, oldest first, and whether there are earlier ones."""

    matches: list[Found]
    has_earlier: bool


def find_all(record: Record, query: TrafficQuery) -> list[Found]:
    """Return all matches, oldest first. Raises StateError if some may have been dropped."""
    if record.first_number:
        raise StateError(f"the traffic has exceeded the record's {MOST_MB} MB: record a shorter part of it")
    search = _Search(record, query)
    matches = _merge_nodes([list(search.match(chunk)) for chunk in record.chunks])
    return _drop_unrelated_nodes(matches) if query.keys else matches


async def find_latest(
    record: Record, query: TrafficQuery, limit: int = sys.maxsize, first: int = 0
) -> Latest:
    """Return at most `limit` matches, from the chunk numbered `first` on. Clients are served meanwhile."""
    search = _Search(record, query)
    parts = []
    latest_times: list[int] = []
    for chunk in list(islice(reversed(record.chunks), max(record.next_number - first, 0))):
        if len(latest_times) > limit and chunk.last_ns <= latest_times[0]:
            continue
        parts.append(matches := list(search.match(chunk)))
        for found in matches:
            add = heapq.heappushpop if len(latest_times) > limit else heapq.heappush
            add(latest_times, found.note.time_ns)
        await asyncio.sleep(0)
    matches = _merge_nodes(reversed(parts))
    if query.keys and not first and len(matches) <= limit:  # Otherwise the keys' past is unknown.
        matches = _drop_unrelated_nodes(matches)
    return Latest(matches[max(len(matches) - limit, 0) :], len(matches) > limit)


def _merge_nodes(parts: Iterable[list[Found]]) -> list[Found]:
    """Order the matches by time. Those of each node keep their order, even if its clock has gone back."""
    by_node: dict[str, list[Found]] = defaultdict(list)
    for part in filter(None, parts):
        by_node[part[0].chunk.node] += part
    return list(heapq.merge(*by_node.values(), key=lambda found: found.note.time_ns))


def _drop_unrelated_nodes(matches: list[Found]) -> list[Found]:
    """Keep a line about a node, such as its start, only if the wanted keys have been on that node."""
    ports = set()
    related = []
    for found in matches:
        port = found.chunk.node.rpartition(":")[2]
        if found.note.kind not in NODE_KINDS:
            ports.add(port)
        elif ports.isdisjoint([port, found.note.reply[1].decode().rpartition(":")[2]]):
            continue
        related.append(found)
    return related


def select_work(matches: Iterable[Found]) -> list[Found]:
    """Return the requests that an application has sent, without those with which its library connects."""
    return [
        found
        for found in matches
        if is_request(found.note)
        and found.note.kind != "script"
        and not (
            is_housekeeping(found.command) if found.command else found.note.words[0].lower() == b"sentinel"
        )
    ]


def count_round_trips(matches: Iterable[Found]) -> int:
    """Return how many round trips the requests of `select_work` have taken, on all connections together."""
    work = select_work(matches)
    return len({(found.chunk.run_id, found.note.client_id, found.note.round_trip) for found in work})


class _Search:
    def __init__(self, record: Record, query: TrafficQuery) -> None:
        self._record = record
        self._query = query
        self._key_matchers = list(map(compile_glob, query.keys))
        self._key_parts = list(map(_find_literal_part, query.keys))
        self._client_matchers = list(map(compile_glob, query.clients))
        self._commands = {b"|".join(name.lower().split()) for name in query.commands}
        self._tables: dict[tuple[Version, tuple[Any, ...]], CommandTable] = {}

    def match(self, chunk: Chunk) -> Iterator[Found]:
        """Yield the matches in a chunk, oldest first."""
        if (
            self._key_parts
            and chunk.names_all_keys
            and not any(part in chunk.data for part in self._key_parts)
        ):
            return
        dialect = chunk.version, chunk.modules
        if dialect not in self._tables:
            self._tables[dialect] = CommandTable(commands_with(*dialect))
        for note in filter(self._has_wanted_outcome, chunk.read_notes()):
            sender = self._record.find_sender(chunk, note.client_id)
            if sender.is_ours and is_request(note):
                continue
            if not self._has_wanted_client(note, sender):
                continue
            if is_request(note):
                command, keys = _parse(self._tables[dialect], note)
                wanted = self._select_keys(keys)
                if self._is_wanted_command(note) and (wanted or not self._key_matchers):
                    yield Found(note, chunk, sender, command, keys, wanted)
            elif not self._commands:
                wanted = self._select_keys(note.words)
                if wanted or not self._key_matchers:
                    yield Found(note, chunk, sender, None, note.words, wanted)
                elif note.kind in NODE_KINDS or int(note.reply[0]) > len(note.words):
                    yield Found(note, chunk, sender, None, [], [])

    def _has_wanted_outcome(self, note: Note) -> bool:
        slower_than_ms = self._query.slower_than_ms
        if slower_than_ms is not None and (note.kind == "waited" or note.elapsed_ns <= slower_than_ms * 1e6):
            return False
        if not self._query.errors:
            return True
        error = find_error(note)
        return bool(error) and not HANDSHAKE_ERROR.search(error.decode("latin-1"))

    def _has_wanted_client(self, note: Note, sender: Sender) -> bool:
        if not self._client_matchers:
            return True
        name, address = name_client(note, sender), sender.address.encode()
        as_shown = b"%b:%b" % (name, address.rpartition(b":")[2])
        names = (name, sender.library, address, as_shown)
        return any(matches(each) for matches in self._client_matchers for each in names)

    def _is_wanted_command(self, note: Note) -> bool:
        name = note.words[0].lower()
        if name == b"fault":
            return False
        return not self._commands or not self._commands.isdisjoint([name, b"|".join(note.words[:2]).lower()])

    def _select_keys(self, keys: Sequence[bytes]) -> Sequence[bytes]:
        return [key for key in keys if any(matches(key) for matches in self._key_matchers)]


def _find_literal_part(pattern: bytes) -> bytes:
    """Return some bytes that each key with this pattern has, so that most chunks need not be unpacked."""
    simple_start = re.split(rb"[\[\\]", pattern)[0]
    return max(re.split(rb"[*?]", simple_start), key=len)


def _parse(table: CommandTable, note: Note) -> tuple[Command | None, Sequence[bytes]]:
    """Return the command and the keys of a request."""
    words = list(note.words)
    entry = table.find(words)
    if entry is None:
        return None, []
    positions = key_positions(entry, words) if entry.takes(len(words)) else []
    return entry.command, [words[position] for position in positions]
