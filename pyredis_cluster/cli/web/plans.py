"""The commands for each action of the page. The page shows them, and runs exactly these."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.cli.web.watched_nodes import RefusalError
from pyredis_cluster.diagnosis.survey import Belief, Facts, Survey
from pyredis_cluster.diagnosis.wording import listed, slots_text
from pyredis_cluster.protocol.addresses import split_address
from pyredis_cluster.protocol.slot_ranges import bits_of
from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.protocol.words import quote_word

_WORDS_SHOWN: Final = 12


class Step(NamedTuple):
    """One command of an action, for the node at `address`. `str()` gives it as a `pyredis-cli` command line.

    `secret` is a password among the `words`, which that command line hides.
    """

    address: str
    words: Sequence[str | int | bytes]
    secret: str | None = None

    def __str__(self) -> str:
        host, port = split_address(self.address)
        words = [
            "PASSWORD" if word == self.secret else _quote_for_shell(word)
            for word in self.words[:_WORDS_SHOWN]
        ]
        if len(self.words) > _WORDS_SHOWN:
            words.append("…")
        host_option = ["-h", host] if host != "127.0.0.1" else []
        return " ".join(["pyredis-cli", *host_option, "-p", port, *words])


def _quote_for_shell(word: str | int | bytes) -> str:
    """Quote a word for a shell. Bytes that are not printable text get Bash's `$'...'` form, with escapes."""
    text = word.decode("utf-8", "replace") if isinstance(word, bytes) else str(word)
    if isinstance(word, bytes) and (not text.isprintable() or "\ufffd" in text):
        return "$'" + quote_word(word).decode()[1:-1].replace("'", "\\'") + "'"
    return shlex.quote(text)


class Plan(NamedTuple):
    """How to carry out an action of the page: a `title` that describes it, and the commands to send."""

    title: str
    steps: Sequence[Step]


class ActionRequest:
    """An action request from the page, with methods that read and validate its fields.

    They raise RefusalError if a field names no suitable node or slot.
    """

    def __init__(
        self, fields: Mapping[str, object], survey: Survey, local_addresses: Sequence[str], master_name: str
    ) -> None:
        """`local_addresses` are those of the nodes in this process, which the FAULT command can control."""
        self.fields = fields
        self.survey = survey
        self.master_name = master_name
        self._local_addresses = local_addresses

    def node(self, field: str = "node") -> Facts:
        """Return the node whose address is in the request's field `field`."""
        return self._find_node(self.fields.get(field))

    def nodes(self) -> list[Facts]:
        """Return the nodes whose addresses are in the field `nodes`."""
        names = self.fields.get("nodes")
        if not isinstance(names, list) or not names:
            raise RefusalError("Choose at least one node.")
        return [self._find_node(name) for name in names]

    def _find_node(self, name: object) -> Facts:
        node = self.survey.at(name) if isinstance(name, str) else None
        if node is None:
            raise RefusalError(f"There is no node at {name}.")
        return node

    def slot(self, field: str) -> int:
        """Return the slot number in the request's field `field`."""
        slot = self.fields.get(field)
        if type(slot) is not int or not 0 <= slot < SLOT_COUNT:
            raise RefusalError(f"A slot must be a number from 0 to {SLOT_COUNT - 1}.")
        return slot

    def primary(self, field: str) -> Facts:
        """Return the node whose address is in the request's field `field`. It must be a running primary."""
        node = self.node(field)
        if not node.is_up or node.role != "primary":
            raise RefusalError(f"{node.address} is not a running primary.")
        return node

    def is_local(self, node: Facts) -> bool:
        """Return whether `node` belongs to the deployment in this process."""
        return node.address in self._local_addresses

    def port(self, node: Facts) -> str:
        """Return the port of `node`, by which FAULT commands identify it. It must run in this process."""
        if not self.is_local(node):
            raise RefusalError(
                f"{node.address} runs in another process, so this page cannot stop or pause it."
            )
        return split_address(node.address).port

    def fault(self, *words: str | int, other_than: Facts | None = None) -> Step:
        """Return a step that sends `FAULT words...` to the first running server apart from `other_than`.

        Sentinels are skipped, because they lack that command.
        """
        for node in self.survey.running:
            if self.is_local(node) and node is not other_than and node.role != "sentinel":
                return Step(node.address, ("FAULT", *words))
        raise RefusalError("One server must keep running, so that it can restart the others.")


def control_node(action: ActionRequest) -> Plan:
    """Plan to kill, start, pause or resume a node."""
    node = action.node()
    verb = str(action.fields["action"])
    step = action.fault("NODE", action.port(node), verb.upper(), other_than=node)
    return Plan(f"{verb.capitalize()} {node.address}", [step])


def partition(action: ActionRequest) -> Plan:
    """Plan a network partition that separates the chosen nodes from all others."""
    nodes = action.nodes()
    if all(node in nodes for node in action.survey.nodes if node.beliefs):
        raise RefusalError("Leave at least one node on the other side of the partition.")
    step = action.fault("PARTITION", *map(action.port, nodes))
    return Plan(f"Cut off {listed([node.address for node in nodes])}", [step])


def heal(action: ActionRequest) -> Plan:
    """Plan to end all partitions, pauses and other faults."""
    return Plan("Heal all partitions and pauses", [action.fault("HEAL", "ALL")])


def reset(action: ActionRequest) -> Plan:
    """Plan to reset the nodes to their state after the start."""
    return Plan("Reset all nodes, and delete their keys", [action.fault("RESET")])


def fail_over(action: ActionRequest) -> Plan:
    """Plan a failover: CLUSTER FAILOVER if the chosen node is a replica, SENTINEL FAILOVER for a sentinel."""
    node = action.node()
    if node.role == "sentinel":
        step = Step(node.address, ("SENTINEL", "FAILOVER", action.master_name))
        return Plan(f"Have {node.address} promote a replica", [step])
    mode = ["TAKEOVER"] if action.fields["action"] == "takeover" else []
    title = f"Promote {node.address}" + (" without an election" if mode else "")
    return Plan(title, [Step(node.address, ("CLUSTER", "FAILOVER", *mode))])


def move(action: ActionRequest) -> Plan:
    """Plan to move a range of slots to a primary."""
    first = action.slot("first")
    last = action.slot("last")
    target = action.primary("to")
    if first > last:
        raise RefusalError("The first slot must not be above the last.")
    slots = bits_of([(first, last)])
    if target.itself is not None and not slots & ~target.itself.slots:  # The target owns all of them.
        raise RefusalError(f"{target.address} has {slots_text(slots)} already.")
    sources = _find_sources(action, slots, target)
    if outside := [node for node in (target, *sources) if not action.is_local(node)]:
        reshard = (
            f"pyredis-cluster cluster reshard {target.address} --cluster-to {target.node_id}"
            f" --cluster-slots {slots.bit_count()}"
        )
        raise RefusalError(
            f"{outside[0].address} runs in another process, so this page can move only one slot, with Step by"
            f" step. For more, run: {reshard}"
        )
    step = action.fault("MIGRATE", "SLOT", first, last, "TO", action.port(target))
    return Plan(f"Move {slots_text(slots)} to {target.address}", [step])


def _find_sources(action: ActionRequest, slots: int, target: Facts) -> list[Facts]:
    """Return the other primaries that own some of `slots`. Raises RefusalError unless all of them answer."""
    survey = action.survey
    sources = []
    for belief in survey.viewer.beliefs.values() if survey.viewer is not None else ():
        node = survey.facts_of(belief)
        if not belief.slots & slots or node is target:
            continue
        if node is None or not node.is_up:
            raise RefusalError(
                f"{survey.name(belief)} owns {slots_text(belief.slots & slots)}, but does not answer."
            )
        sources.append(node)
    return sources


def remove(action: ActionRequest) -> Plan:
    """Plan to stop a cluster node, and to have all others forget it."""
    survey = action.survey
    name = action.fields.get("node")
    members: Sequence[Belief] = list(survey.viewer.beliefs.values()) if survey.viewer is not None else []
    belief = next((member for member in members if survey.name(member) == name), None)
    if belief is None:
        raise RefusalError(f"Node {name} is not part of the cluster.")
    if belief.slots:
        raise RefusalError(f"{name} still has slots: move them to another primary first.")
    if any(member.primary_id == belief.node_id for member in members):
        raise RefusalError(f"{name} still has replicas: remove them first.")
    node = survey.facts_of(belief)
    if node is not None and (node.beliefs or action.is_local(node)):
        step = action.fault("NODE", action.port(node), "REMOVE", other_than=node)
        return Plan(f"Remove {name}", [step])
    others = [other for other in survey.running if other is not node and belief.node_id in other.beliefs]
    steps = [Step(other.address, ("CLUSTER", "FORGET", belief.node_id)) for other in others]
    return Plan(f"Remove {name}", steps)
