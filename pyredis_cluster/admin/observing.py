"""Asks all nodes of a cluster for their state, repeatedly, and even while nodes fail and come back."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import count

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import AdminError, ReplyError, UnreachableError
from pyredis_cluster.admin.link import Link, Reply
from pyredis_cluster.admin.live import info_field, text_of
from pyredis_cluster.admin.status import Answers, Member, Status
from pyredis_cluster.admin.status_report import find_problems
from pyredis_cluster.admin.topology import Node, parse_nodes, signature

_AT_ONCE = 16
_NO_BUS = 0


class Observer:
    """Asks the nodes of a cluster for their state, and keeps the connections for the next time.

    `dial` opens a connection; it raises UnreachableError and ReplyError.
    """

    def __init__(self, dial: Callable[[Address], Link], first: Address) -> None:
        self._dial = dial
        self._first = first
        self._known: list[Address] = []
        self._links: dict[Address, Link] = {}
        self._letters: dict[str, int] = {}

    def look(self) -> Status:
        """The present state of all nodes. Raises AdminError if none of the known nodes answers."""
        failure: AdminError | None = None
        for address in dict.fromkeys([self._first, *self._known]):
            try:
                return self._look_from(address)
            except (UnreachableError, ReplyError) as error:
                failure = failure or error
        assert failure is not None
        raise failure

    def close(self) -> None:
        """Close all connections."""
        for link in self._links.values():
            link.close()
        self._links.clear()

    def _look_from(self, address: Address) -> Status:
        answers = self._ask(address)
        is_cluster = bool(answers.nodes)
        nodes = list(answers.nodes)
        if not is_cluster:
            address, nodes = self._group_around(address, answers)
        members = self._ask_all([Member(_reached(node, address)) for node in nodes])
        seen_from = _best_view(members)
        if is_cluster and seen_from is not None and not seen_from.node.is_myself:
            # The node that was asked is cut off from the others, so show the state that most nodes agree on.
            address = seen_from.node.address
            assert seen_from.answers is not None
            members = self._ask_all(
                [Member(_reached(replace(node), address)) for node in seen_from.answers.nodes]
            )
        self._known = [member.node.address for member in members]
        status = Status(address, members, is_cluster)
        status.letters = self._letters = _letters(status, self._letters)
        status.problems = find_problems(status)
        return status

    def _ask_all(self, members: list[Member]) -> list[Member]:
        with ThreadPoolExecutor(_AT_ONCE) as threads:
            # Query all nodes, including the one that supplied the list of members, so that all answers are
            # equally recent.
            list(threads.map(self._fill, members))
        return members

    def _fill(self, member: Member) -> None:
        address = member.node.address
        if not address.host or not address.port:
            return
        try:
            member.answers = self._ask(address)
        except AdminError as error:
            member.failure = str(error).rpartition(": ")[2].strip()

    def _ask(self, address: Address) -> Answers:
        """Query a node's state and its list of cluster nodes. The list is empty outside cluster mode.

        Raises UnreachableError, ReplyError, AdminError.
        """
        link = self._links.get(address)
        if link is None:
            link = self._links[address] = self._dial(address)
        try:
            info, nodes_reply, cluster_info = link.call_all(
                [("INFO",), ("CLUSTER", "NODES"), ("CLUSTER", "INFO")]
            )
        except UnreachableError:
            self._links.pop(address).close()
            raise
        if isinstance(info, ReplyError):
            raise info
        text = text_of(info)
        if isinstance(nodes_reply, ReplyError):
            if info_field(text, "cluster_enabled") == "1":
                raise nodes_reply
            return Answers(text)
        nodes = parse_nodes(text_of(nodes_reply))
        itself = next((node for node in nodes if node.is_myself), None)
        view = tuple([(node_id, tuple(slots)) for node_id, slots in signature(nodes)])
        return Answers(text, _text(cluster_info), itself, view, tuple(nodes))

    def _group_around(self, address: Address, answers: Answers) -> tuple[Address, list[Node]]:
        """Find the primary and replicas of the non-cluster server at `address`, using INFO.

        Returns the primary's address, and a list of the primary and its replicas. Raises AdminError.
        """
        # In Valkey, the field `redis_mode` is called `server_mode`.
        if "sentinel" in (answers.text("redis_mode"), answers.text("server_mode")):
            raise AdminError(f"{address} is a sentinel: give the address of a server or a cluster node.")
        if answers.text("role") == "slave" and answers.text("master_host"):
            address = Address(answers.text("master_host"), answers.number("master_port"), _NO_BUS)
            answers = self._ask(address)
        nodes = [_server(address, None)]
        for line in answers.info.splitlines():
            name, _, fields = line.partition(":")
            if name.startswith("slave") and name[5:].isdecimal():
                found = dict(part.partition("=")[::2] for part in fields.split(","))
                nodes.append(_server(Address(found["ip"], int(found["port"]), _NO_BUS), str(address)))
        return address, nodes


def _best_view(members: Iterable[Member]) -> Member | None:
    """Choose the node whose reply to CLUSTER NODES is shown; None if no node has sent one.

    Nodes that report the cluster as up are preferred. Among them, the reply that most nodes agree on wins.
    """
    answered = [member for member in members if member.answers is not None and member.answers.nodes]
    counts = Counter([member.answers.view for member in answered if member.answers is not None])

    def rank(member: Member) -> tuple[bool, int, bool]:
        answers = member.answers
        assert answers is not None
        serves = info_field(answers.cluster_info, "cluster_state") == "ok"
        return serves, counts[answers.view], member.node.is_myself

    return max(answered, key=rank, default=None)


def _letters(status: Status, before: dict[str, int]) -> dict[str, int]:
    """A number for each primary with slots, which selects its letter and colour in the output.

    `before` has the earlier numbers: a primary keeps its number as long as it has slots.
    """
    owners = [primary.node.node_id for primary in status.primaries if primary.node.slots]
    letters = {node_id: before[node_id] for node_id in owners if node_id in before}
    for node_id in owners:
        if node_id not in letters:
            letters[node_id] = next(number for number in count() if number not in letters.values())
    return letters


def _server(address: Address, primary: str | None) -> Node:
    flags = ("slave",) if primary else ("myself", "master")
    return Node(address, str(address), flags, primary, 0, True)


def _reached(node: Node, address: Address) -> Node:
    """Return `node`, which is one of the nodes in the reply of the server at `address`.

    If it is that server itself, its address is set to `address`, since a server may not know its own.
    """
    if node.is_myself:
        node.address = address._replace(bus_port=node.address.bus_port)
    return node


def _text(reply: Reply) -> str:
    return "" if isinstance(reply, ReplyError) else text_of(reply)
