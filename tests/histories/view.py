"""Reads the facts that are compared, in a form without ports, ids and the order of hash tables."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TypeAlias

from tests.histories.deployment import TAGS, Deployment
from tests.support.sentinels import fields, plain
from tests.support.wire import Node, parse

Fact: TypeAlias = tuple[int, str]
"""The number of a node, and a subject such as `role` or the name of a client."""
View: TypeAlias = dict[Fact, str]

DECISIVE = ("process", "role", "digest", "nodes", "primary")
"""Once deployments differ in one of these subjects, later steps cannot be compared."""
CRASHED = "crashed"

_TASK_ID = re.compile(r"(?<!\S)[0-9a-f]{40}\b")
_UNIX_MS = re.compile(r":\d{13}\b")
_INFO_FIELDS = {
    "role": ("role", "master_port"),
    "links": ("master_link_status", "connected_slaves", "master_failover_state"),
    "syncs": ("sync_full", "sync_partial_ok"),
}


def view_of(deployment: Deployment) -> View:
    """The state of each node, and what each client has received in this step."""
    facts = {
        (node, subject): lines
        for node in range(len(deployment.servers))
        for subject, lines in _state(deployment, node)
    }
    has_migrated = any(subject == "migration" for _, subject in facts)
    for (node, client), frames in deployment.received().items():
        lines = [_text(parse(frame)) for frame in frames]
        if client.startswith("@events"):
            # A sentinel visits instances in the order of a hash table, counts votes as they arrive, and
            # repeats its attempts.
            facts[node, client] = list({re.sub(r"#quorum \d", "#quorum n", line) for line in lines})
        elif client.startswith("@keyspace") and has_migrated:
            # An atomic migration sends and deletes keys in the order of a hash table.
            facts[node, client] = lines
        else:
            facts[node, client] = [" | ".join(lines)]

    def with_placeholders(line: str) -> str:
        line = re.sub(r"\b(\w{40}|\d{5})\b", lambda match: deployment.names.get(match[0], match[0]), line)
        return _TASK_ID.sub("(task id)", line)

    return {fact: " | ".join(sorted(map(with_placeholders, lines))) for fact, lines in facts.items()}


def _text(reply: Node) -> str:
    if reply.kind == "%" and reply.items[:1] == (Node("$", b"server"),):
        return "(the reply to HELLO)"
    if isinstance(reply.value, tuple):
        return f"{reply.kind}[{' '.join(map(_text, reply.value))}]"
    if reply.value is None:
        return f"{reply.kind}nil"
    return reply.kind.strip("$") + reply.value.decode(errors="replace")


def _state(deployment: Deployment, node: int) -> Iterator[tuple[str, list[str]]]:
    if (code := deployment.servers[node].process.poll()) is not None:
        has_crashed = "BUG REPORT END" in deployment.servers[node].log()
        yield "process", [CRASHED if has_crashed else f"ended with {code}"]
    elif node in deployment.stopped:
        yield "process", ["stopped"]
    else:
        yield "process", ["running"]
        yield from (_sentinel if deployment.is_sentinel(node) else _server)(deployment, node)
        if deployment.topology == "cluster":
            yield from _cluster_node(deployment, node)
            yield from _latest_migration(deployment, node)


def _server(deployment: Deployment, node: int) -> Iterator[tuple[str, list[str]]]:
    if not (replies := deployment.ask(node, "INFO replication stats", "KEYS *", "DBSIZE", "DEBUG DIGEST")):
        return
    info, keys, size, digest = map(parse, replies)
    values = dict(re.findall(r"^(\w+):(.*)\r", _text(info), re.MULTILINE))
    for subject, names in _INFO_FIELDS.items():
        # The hellos of sentinels are replicated, so their timing decides the kind of a sync.
        if (subject, deployment.topology) != ("syncs", "sentinel"):
            yield subject, [f"{name}:{values[name]}" for name in names if name in values]
    yield "keys", [_text(reply) for reply in (size, *(keys.items or [keys]))]
    yield "digest", [_text(digest)]
    yield "groups", list(_consumer_groups(deployment, node))


def _consumer_groups(deployment: Deployment, node: int) -> Iterator[str]:
    """The groups with their consumers and pending entries, which the digest leaves out."""
    for reply in deployment.ask(node, "READONLY", *(f"XINFO STREAM {tag}stream FULL" for tag in TAGS)):
        if reply.startswith(b"*"):
            for group in parse(reply).items[-1].items:
                yield _UNIX_MS.sub("(time)", _text(group))


def _latest_migration(deployment: Deployment, node: int) -> Iterator[tuple[str, list[str]]]:
    for reply in deployment.ask(node, "CLUSTER MIGRATION STATUS ALL", "CLUSTER GETSLOTMIGRATIONS"):
        for latest in parse(reply).items[:1]:
            task = fields(plain(latest))
            yield "migration", [f"{task['operation']} {_result_of(task)}"]


def _result_of(task: dict[str, str]) -> str:
    if "message" in task:
        return f"{task['state']} {task['message']}"
    if task["state"] == "canceled":
        return task["last_error"].partition(" (")[0]
    # Redis repeats a failed task, which then passes through the other states again.
    return "completed" if task["state"] == "completed" else "unfinished"


def _cluster_node(deployment: Deployment, node: int) -> Iterator[tuple[str, list[str]]]:
    replies = deployment.ask(node, *(f"CLUSTER {name}" for name in ("MYID", "INFO", "NODES", "SHARDS")))
    if not replies or any(reply.startswith(b"-") for reply in replies):
        return
    my_id, info, nodes, shards = (plain(parse(reply)) for reply in replies)
    deployment.names[my_id] = f"$id{node}"
    rows = [line.split() for line in nodes.splitlines() if "handshake" not in line]
    yield "cluster", re.findall(r"cluster_(?:state|slots_\w+|size):\w+", info)
    yield "nodes", [" ".join([row[0], *row[2:4], *row[8:]]) for row in rows]
    members = [(shard["slots"], fields(each)) for shard in map(fields, shards) for each in shard["nodes"]]
    yield "shards", [f"{each['id']} {each['role']} {each['health']} {slots}" for slots, each in members]


def _sentinel(deployment: Deployment, node: int) -> Iterator[tuple[str, list[str]]]:
    requests = ("MYID", "GET-MASTER-ADDR-BY-NAME main", "MASTERS", "REPLICAS main", "SENTINELS main")
    if not (replies := deployment.ask(node, *(f"SENTINEL {request}" for request in requests))):
        return
    my_id, address, *tables = (plain(parse(reply)) for reply in replies)
    deployment.names[my_id] = f"$id{node}"
    yield "primary", [address[1]]
    yield "instances", [f"{each['port']} {each['flags']}" for table in tables for each in map(fields, table)]
