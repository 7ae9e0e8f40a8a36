"""Asks all nodes of a cluster for their state, repeatedly, and even while nodes fail and come back."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.answers import Answers, ask
from pyredis_cluster.admin.errors import AdminError, ReplyError, SilenceError, UnreachableError
from pyredis_cluster.admin.link import Link
from pyredis_cluster.admin.refusals import refusal_behind
from pyredis_cluster.admin.roster import Roster
from pyredis_cluster.admin.sentinel_status import SentinelStatus, ask_groups
from pyredis_cluster.admin.status import Member, Status
from pyredis_cluster.admin.status_report import find_problems
from pyredis_cluster.admin.strangers import StrangerError, is_other_node, is_other_primary, is_other_replica
from pyredis_cluster.admin.surveying import belief_of
from pyredis_cluster.admin.topology import Node
from pyredis_cluster.diagnosis.letters import number_nodes
from pyredis_cluster.diagnosis.reason import Reason
from pyredis_cluster.diagnosis.survey import Survey

_AT_ONCE = 16


class _SentinelError(AdminError):
    """The address is that of a sentinel."""


class RefusalError(AdminError):
    """The only known node refuses all queries, so that only the `reason` for that can be shown."""

    def __init__(self, reason: Reason) -> None:
        super().__init__(str(reason))
        self.reason = reason


class Observer:
    """Asks the nodes of a cluster for their state, and keeps the connections for the next time.

    `dial` opens a connection; it raises UnreachableError and ReplyError. `roster` has the nodes to show even
    if no other node lists them.
    """

    def __init__(self, dial: Callable[[Address], Link], first: Address, roster: Roster | None = None) -> None:
        self._dial = dial
        self._first = first
        self._known: list[Address] = list(roster.servers) if roster is not None else []
        self._roster = roster
        self._links: dict[Address, Link] = {}
        self._refused_commands: dict[Address, set[str]] = {}
        self._letters: dict[str, int] = {}

    def look(self) -> Status:
        """The present state of all nodes. Raises AdminError if none of the known nodes answers."""
        if self._roster is not None and not self._roster.is_cluster:
            return self._look_at_group(self._roster)
        failure: AdminError | None = None
        for address in dict.fromkeys([self._first, *self._known]):
            try:
                return self._look_from(address)
            except (UnreachableError, ReplyError) as error:
                failure = failure or error
        assert failure is not None
        if (refusal := refusal_behind(failure)) is not None:
            raise RefusalError(refusal.reason(str(self._first)))
        if self._roster is not None and isinstance(failure, UnreachableError):
            raise AdminError(f"No node answers: {', '.join(map(str, sorted(self._roster.servers)))}.")
        raise failure

    def look_at_any(self) -> Status | SentinelStatus:
        """Like `look`, but the first address may also be a sentinel's. Raises AdminError."""
        try:
            return self.look()
        except _SentinelError:
            is_tilted = bool(self._query(self._first).number("sentinel_tilt"))
        try:
            return SentinelStatus(self._first, ask_groups(self._links[self._first]), is_tilted)
        except UnreachableError:
            self._links.pop(self._first).close()
            raise

    def close(self) -> None:
        """Close all connections."""
        for link in self._links.values():
            link.close()
        self._links.clear()

    def _look_from(self, address: Address) -> Status:
        answers = self._query(address)
        is_cluster = bool(answers.nodes)
        if is_cluster:
            members = self._ask_cluster(address, answers.nodes)
        else:
            address, members = self._ask_group(address, answers)
        seen_from = _best_view(members)
        if is_cluster and seen_from is not None and not seen_from.node.is_myself:
            # The node that was asked is cut off from the others, so show the state that most nodes agree on.
            address = seen_from.node.address
            assert seen_from.answers is not None
            members = self._ask_cluster(address, seen_from.answers.nodes)
        self._known = [each.node.address for each in members if not isinstance(each.error, StrangerError)]
        status = Status(address, members, is_cluster)
        number_nodes(self._letters, [(each.node.node_id, belief_of(each.node)) for each in members])
        status.letters = dict(self._letters)
        status.problems = find_problems(status)
        return status

    def _ask_cluster(self, address: Address, nodes: Iterable[Node]) -> list[Member]:
        """Ask the `nodes` that the cluster node at `address` has listed."""
        members = self._ask_all([Member(_reached(replace(node), address)) for node in nodes])
        for member in members:
            if member.answers is not None and is_other_node(member.node, member.answers):
                member.fail(StrangerError())
        return members

    def _ask_group(self, address: Address, answers: Answers) -> tuple[Address, list[Member]]:
        """Ask the primary and replicas of the non-cluster server at `address`; see `_group_around`."""
        viewer, members = self._group_around(address, answers)
        self._ask_all([member for member in members if member.error is None])
        answers_by_id = {member.node.node_id: member.answers for member in members}
        for member in members:
            primary = answers_by_id.get(member.node.primary_id or "")
            if primary is None or member.answers is None:
                continue
            if member.node.address in primary.replica_addresses and is_other_replica(primary, member.answers):
                member.fail(StrangerError())
        return viewer, members

    def _look_at_group(self, roster: Roster) -> Status:
        """Ask each server and sentinel of a deployment, and the other replicas that these servers list."""
        asked = self._ask_all(
            [Member(_server(address, None)) for address in roster.servers + roster.sentinels]
        )
        servers, sentinels = asked[: len(roster.servers)], asked[len(roster.servers) :]
        ports = {address.port for address in roster.servers}
        listed = [address for each in servers if each.answers for address in each.answers.replica_addresses]
        servers += self._ask_all([Member(_server(each, None)) for each in listed if each.port not in ports])
        primary = _assign_roles(servers)
        viewer = next((member for member in (primary, *servers) if member.answers is not None), primary)
        status = Status(viewer.node.address, servers, is_cluster=False, sentinels=sentinels)
        status.has_managed_failover = roster.has_managed_failover
        status.problems = find_problems(status)
        return status

    def _ask_all(self, members: list[Member]) -> list[Member]:
        with ThreadPoolExecutor(_AT_ONCE) as threads:
            # Query all nodes, including the one that supplied the list of members, so that all answers are
            # equally recent.
            list(threads.map(self._fill, members))
            # A replica that has answered before its primary may only seem to lag.
            list(threads.map(self._fill, _find_lagging(members)))
        return members

    def _fill(self, member: Member) -> None:
        address = member.node.address
        if not address.host or not address.port:
            return
        try:
            member.answers = self.ask(address)
        except AdminError as error:
            member.fail(error)

    def ask(self, address: Address) -> Answers:
        """Query one node. Threads may ask different nodes at once.

        Raises UnreachableError, ReplyError, AdminError.
        """
        answers = self._query(address)
        if answers.free_connections == 0:  # Leave the last connection to the server's own clients.
            self._links.pop(address).close()
        return answers

    def _query(self, address: Address) -> Answers:
        is_reused = address in self._links
        if not is_reused:
            self._links[address] = self._dial(address)
        try:
            return ask(self._links[address], self._refused_commands.setdefault(address, set()))
        except UnreachableError as error:
            self._links.pop(address).close()
            if not is_reused or isinstance(error, SilenceError):
                raise
        # A healthy server also closes connections, as all do when sentinels change their role.
        return self._query(address)

    def _group_around(self, address: Address, answers: Answers) -> tuple[Address, list[Member]]:
        """Find the primary and replicas of the non-cluster server at `address`, using INFO.

        Returns the primary's address, or `address` if the primary cannot be asked, and a list of the primary
        and its replicas. In a chain of replicas, the primary is the server at its top. Raises AdminError.
        """
        if answers.is_sentinel:
            raise _SentinelError(f"{address} is a sentinel: give the address of a server or a cluster node.")
        top = address._replace(bus_port=0)
        visited = {top}
        replicas = _replicas(top, answers.replica_addresses)
        while (primary := answers.primary_address) is not None and primary not in visited:
            is_linked = answers.has_link
            try:
                answers = self._query_primary(primary, answers)
            except (UnreachableError, ReplyError, StrangerError) as error:
                unasked = Member(_server(primary, None))
                unasked.fail(error)
                listed = {str(each) for each in (primary, *replicas)}
                others = [each for each in dict.fromkeys([top, *self._known]) if str(each) not in listed]
                return address, [unasked, *map(Member, _replicas(primary, others) + replicas)]
            siblings = answers.replica_addresses
            # A primary does not list a replica that cannot connect. Others may announce another address.
            if not is_linked and top.port not in [each.port for each in siblings]:
                siblings.append(top)
            replicas += _replicas(primary, siblings)
            top = primary
            visited.add(top)
        nodes = [_server(top, None), *[each for each in replicas if each.address != top]]
        return top, [Member(node) for node in nodes]

    def _query_primary(self, address: Address, replica: Answers) -> Answers:
        """Query the primary of `replica`. Raises UnreachableError, ReplyError, StrangerError, AdminError."""
        answers = self._query(address)
        if is_other_primary(replica, answers):
            raise StrangerError
        return answers


def _replicas(primary: Address, addresses: Iterable[Address]) -> list[Node]:
    return [_server(each, str(primary)) for each in addresses]


def _find_lagging(members: Iterable[Member]) -> list[Member]:
    """The replicas with a link that have reported a lower offset than another server of their stream."""
    answered = [(member, member.answers) for member in members if member.answers is not None]
    newest: Counter[str] = Counter()
    for _, answers in answered:
        newest |= Counter({answers.text("master_replid"): answers.number("master_repl_offset")})
    return [
        member
        for member, answers in answered
        if answers.has_link and answers.number("slave_repl_offset") < newest[answers.text("master_replid")]
    ]


def _assign_roles(servers: list[Member]) -> Member:
    """Give each server the role that it reports, and return the primary with the most replicas.

    Any other server that does not answer is listed as a replica of that primary.
    """
    followed = [_find_primary_address(member, servers) for member in servers]
    candidates = [member for member, address in zip(servers, followed, strict=True) if not address]
    primary = max(
        candidates or servers, key=lambda member: (followed.count(member.node.address), bool(member.answers))
    )
    for member, address in zip(servers, followed, strict=True):
        if address:
            member.node = _server(member.node.address, str(address))
        elif member.answers is None and member is not primary:
            member.node = _server(member.node.address, str(primary.node.address))
    return primary


def _find_primary_address(replica: Member, servers: Iterable[Member]) -> Address | None:
    """The address by which we know the primary of `replica`, which may reach it through a forwarder."""
    if replica.answers is None or (address := replica.answers.primary_address) is None:
        return None
    for server in servers:
        if server.node.address.port == address.port and (
            server.answers is None or not is_other_primary(replica.answers, server.answers)
        ):
            return server.node.address
    return address


def _best_view(members: Iterable[Member]) -> Member | None:
    """Choose the node whose reply to CLUSTER NODES is shown; None if no node has sent one."""
    answered = [member for member in members if member.answers is not None and member.answers.nodes]
    # Of equally good views the first counts: that of the node which was asked.
    answered.sort(key=lambda member: not member.node.is_myself)
    survey = Survey([member.facts for member in answered])
    return answered[survey.nodes.index(survey.viewer)] if survey.viewer is not None else None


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
