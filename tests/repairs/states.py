"""The states of one slot on three primaries, and how to bring nodes into them."""

import itertools
from typing import NamedTuple

NODES = (0, 1, 2)
IMPORTING = "importing"


class State(NamedTuple):
    """The first `owner_count` nodes own the slot. Node 0 has the highest epoch.

    `marks` has, for each node, None, IMPORTING, or the number of the node to which it migrates the slot.
    `holders` have keys of their own. With `has_duplicates`, they also have common keys with different values.
    """

    owner_count: int
    marks: tuple
    holders: tuple
    has_duplicates: bool

    def __str__(self):
        marks = ",".join(f"to{mark}" if mark in NODES else mark or "none" for mark in self.marks)
        text = f"owners={self.owner_count} marks={marks} keys={''.join(map(str, self.holders))}"
        return f"{text} duplicates" if self.has_duplicates else text

    @property
    def is_chain(self):
        """Whether clients are redirected twice, by two owners. One owner cannot offer that in a repair."""
        return self.owner_count == 2 and self.marks[:2] == (1, 2)

    def renumbered(self, order):
        """The same state, in which the node `order[n]` has the number n."""
        marks = [self.marks[old] for old in order]
        return self._replace(
            marks=tuple(order.index(mark) if mark in NODES else mark for mark in marks),
            holders=tuple(sorted(order.index(old) for old in self.holders)),
        )


def all_states():
    """Return the states with up to two owners. Of those that differ only in numbering, one is kept."""
    key_layouts = []
    for count in range(len(NODES) + 1):
        for holders in itertools.combinations(NODES, count):
            key_layouts.append((holders, False))
            if count > 1:
                key_layouts.append((holders, True))
    states = set()
    for owner_count in (0, 1, 2):
        orders = [NODES[:owner_count] + rest for rest in itertools.permutations(NODES[owner_count:])]
        for marks in itertools.product(*[_possible_marks(node, owner_count) for node in NODES]):
            for layout in key_layouts:
                state = State(owner_count, marks, *layout)
                states.add(min(map(state.renumbered, orders), key=str))
    return sorted(states, key=str)


def _possible_marks(node, owner_count):
    """An owner cannot import. A node that has lost the slot may still migrate it to the owner."""
    if node < owner_count:
        return [None, *[other for other in NODES if other != node]]
    return [None, IMPORTING, _partner_of(node)]


def _partner_of(node):
    return 1 if node == 0 else 0


def stage(trio, state, slot, values):
    """Bring a slot of node 0 into `state`. `values` has a dictionary of keys for each node."""
    if state.owner_count > 1:
        trio.call(0, "CLUSTER", "BUMPEPOCH")
        trio.gossip()
    # The owners come last, because time must not pass once there are two.
    for node in NODES[state.owner_count :] + NODES[: state.owner_count]:
        mark = state.marks[node]
        # The node owns the slot during this one write, so that it accepts keys and a migrating mark.
        requests = [("CLUSTER", "DELSLOTS", slot), ("CLUSTER", "ADDSLOTS", slot)]
        if values[node]:
            requests.append(("MSET", *itertools.chain(*values[node].items())))
        if mark in NODES:
            requests.append(("CLUSTER", "SETSLOT", slot, "MIGRATING", trio.ids[mark]))
        if node >= state.owner_count:
            requests.append(("CLUSTER", "DELSLOTS", slot))
        must_learn_owner = 0 < state.owner_count <= node
        if must_learn_owner and mark not in NODES:
            requests.append(("CLUSTER", "SETSLOT", slot, "NODE", trio.ids[0]))
        if mark == IMPORTING:
            requests.append(("CLUSTER", "SETSLOT", slot, "IMPORTING", trio.ids[_partner_of(node)]))
        assert trio.links[node].call_all(requests) == [b"OK"] * len(requests)
        if must_learn_owner and mark in NODES:
            trio.gossip()  # SETSLOT NODE would remove the mark.
