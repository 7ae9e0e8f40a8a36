"""State machines over the public operations of a deployment.

Rules draw a number instead of a node, and check their preconditions themselves. So the data that Hypothesis
generates does not depend on which replica has won an election.
"""

import contextlib
import copy

import hiredis
import pytest
import redis
from hypothesis import currently_in_test_context, note
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from pyredis_cluster.protocol.errors import CommandError
from tests.deployment.drivers import ByFault, RefusedError
from tests.deployment.sequences.model import SLOTS, Model
from tests.support.program import wait_until

NUMBERS = st.sampled_from(range(12))
TAGS = st.sampled_from(list(SLOTS))
MAX_ADDED_NODES = 2
INTERRUPTIONS = {"kill", "pause", "isolate", "restart", "move"}
"""The operations after which a replica has to catch up."""
UPGRADES = {
    "6.2": ["7.0", "7.2"],
    "7.0": ["7.2", "valkey-8.0"],
    "7.2": ["8.6", "valkey-9.1", "7.4"],
    "7.4": ["8.6"],
    "8.6": ["8.8"],
    "valkey-8.0": ["valkey-9.1"],
}
"""For each version, newer ones that read its files."""


def pick(ports, number):
    return list(ports)[number % len(ports)]


class Operations(RuleBasedStateMachine):
    """The rules for all shapes. After each rule, all keys have a reachable primary."""

    replaces_primaries = True

    def attach(self, driver, probe, endpoint_port):
        """Begin to work on a deployment that is in its initial state."""
        self.driver = driver
        self.probe = probe
        self.initial = Model.observe(driver.ports, probe)
        self.endpoint_port = endpoint_port
        self.model = copy.deepcopy(self.initial)
        self.uses_fault = isinstance(driver, ByFault)
        self.has_returned_node = False
        """Whether a node has come back since the last `wait_ready`, which operations then require."""
        self.has_interrupted_node = False
        """Whether one of `INTERRUPTIONS` has run since the last reset."""

    def do(self, operation, *arguments):
        """Run an operation of the driver. FAULT goes to a server that it does not name, if there is one."""
        if currently_in_test_context():
            note(f"    {operation}{arguments}")
        self.has_interrupted_node |= operation in INTERRUPTIONS
        if self.uses_fault:
            servers = filter(self.model.answers, self.model.primary_of)
            self.driver.port = min(servers, key=lambda port: port in arguments)
        return getattr(self.driver, operation)(*arguments)

    def refuse(self, error, operation, *arguments):
        with pytest.raises(RefusedError if self.uses_fault else error):
            self.do(operation, *arguments)

    def skip_time(self, seconds):
        if not self.uses_fault:
            self.driver.advance(seconds)

    def prepare_operation(self):
        if self.has_returned_node:
            self.wait_ready()

    def is_needed_for_reset(self, port):
        """With processes, FAULT RESET must go to one of the original nodes."""
        return self.uses_fault and port == self.driver.ports[0]

    def has_room(self):
        return len(self.model.nodes) < len(self.initial.nodes) + MAX_ADDED_NODES

    def check_roles(self):
        """The postcondition of each administrative operation."""
        model = self.model
        for port in model.reachable(model.primary_of):
            assert self.probe.ask_for_primary(port) == model.primary_of[port], port

    def learn_successor(self, old):
        """Find out which server of the shard of `old` is its primary now."""
        shard = self.model.reachable([old, *self.model.replicas_of(old)])
        (new,) = [port for port in shard if self.probe.ask_for_primary(port) == port]
        self.model.hand_over(old, new)
        return new

    @initialize()
    def fill(self):
        for tag in SLOTS:
            self.write(tag)

    @rule(tag=TAGS)
    def write(self, tag):
        self.prepare_operation()
        key = f"{{{tag}}}{len(self.model.keys)}".encode()
        self.probe.ask(self.endpoint_port or self.model.owners[tag], "SET", key, "x" * 10_000)
        self.probe.disconnect(self.endpoint_port)  # The connection would not follow a failover.
        self.model.keys[key] = tag

    @rule()
    def wait_ready(self):
        self.do("wait")
        if self.has_returned_node:
            self.repair_returned_nodes()
        self.has_returned_node = False
        self.check_roles()
        model = self.model
        for port in filter(model.answers, model.primary_of):
            keys = set(self.probe.ask(port, "KEYS", "*"))
            if port in model.isolated:
                assert keys <= model.isolated[port], f"a write has crossed the partition of {port}"
            else:
                assert keys == model.keys_of(port), port

    def repair_returned_nodes(self):
        """Do what real servers would leave to their administrator."""

    def may_lose(self, port):
        """Whether the other nodes can do without this one."""
        model = self.model
        if port in model.sentinels:
            return len(set(model.reachable(model.sentinels)) - {port}) >= 2
        if model.has_slots(port):
            return self.replaces_primaries and bool(model.reachable(model.replicas_of(port)))
        return not model.replicas_of(port)

    @rule(number=NUMBERS, how=st.sampled_from(["kill", "pause", "isolate"]))
    def lose_node(self, number, how):
        model = self.model
        port = pick(model.reachable(model.nodes), number)
        if not self.may_lose(port) or not self.supports(how, port):
            return
        if model.has_slots(port) or self.has_returned_node:
            self.wait_ready()
        self.do(how, port)
        if how == "isolate":
            model.isolated[port] = set(model.keys)
        else:
            (model.down if how == "kill" else model.paused).add(port)
        if model.has_slots(port):
            self.skip_time(4)
            self.do("wait")
            self.learn_successor(port)

    def supports(self, how, port):
        return True

    @rule(number=NUMBERS)
    def restart(self, number):
        port = pick(self.model.nodes, number)
        if self.has_other_server(port):
            self.restart_node(port)

    def has_other_server(self, port):
        """Whether FAULT, if it is used, gets a reply while this node restarts."""
        return not self.uses_fault or self.model.reachable(self.model.primary_of) != [port]

    def restart_node(self, port, version=None):
        model = self.model
        if model.has_slots(port):
            self.wait_ready()
        self.do("restart", port, version)
        model.down.discard(port)
        model.paused.discard(port)
        if model.has_slots(port):
            self.skip_time(2)
            self.do("wait")
            self.learn_successor(port)
        else:
            self.has_returned_node = True
        if version is not None:
            assert self.probe.ask_for_version(port) == version

    @rule(number=NUMBERS)
    def mix_versions(self, number):
        """Move one node from Redis 7.2 to Valkey 8.0. These two can replicate in both directions."""
        port = pick(self.model.nodes, number)
        if "7.2" in self.model.versions and self.has_other_server(port):
            self.restart_node(port, "valkey-8.0")
            self.model.versions.add("valkey-8.0")

    @rule(number=NUMBERS)
    def upgrade(self, number):
        """Upgrade all nodes. Primaries come last, because old replicas could not sync with them."""
        model = self.model
        newer = UPGRADES.get(max(model.versions))
        if not newer or len(model.primary_of) == 1:
            return
        version = pick(newer, number)
        self.bring_all_back()
        for port in sorted(model.nodes, key=model.is_primary):
            self.restart_node(port, version)
        model.versions = {version}

    @property
    def version_of_new_nodes(self):
        return None if self.initial.versions <= self.model.versions else max(self.model.versions)

    @rule(number=NUMBERS)
    def move_node(self, number):
        model = self.model
        port = pick(model.nodes, number)
        if not self.may_move(port) or self.is_needed_for_reset(port):
            return
        self.bring_all_back()  # Two nodes that miss each other's moves may never meet again.
        new = self.do("move", port)
        model.move(port, new)
        if model.has_slots(new):
            self.skip_time(2)
            self.do("wait")
            self.learn_successor(new)
        self.wait_ready()

    def may_move(self, port):
        return True

    def bring_all_back(self):
        self.heal()
        self.start_all()
        self.wait_ready()

    @rule()
    def start_all(self):
        for port in sorted(self.model.down):
            self.do("start", port)
            self.model.down.remove(port)
            self.has_returned_node = True

    @rule()
    def heal(self):
        self.do("heal")
        if self.model.paused.intersection(self.model.sentinels):
            self.skip_time(31)  # TILT mode
        self.has_returned_node |= bool(self.model.paused or self.model.isolated)
        self.model.paused.clear()
        self.model.isolated.clear()

    @rule(number=NUMBERS)
    def remove_node(self, number):
        model = self.model
        port = pick(model.nodes, number)
        self.prepare_operation()
        if model.has_slots(port) or model.replicas_of(port):
            self.refuse(RefusedError, "remove", port)
        elif self.may_lose(port) and not self.is_needed_for_reset(port):
            self.do("remove", port)
            model.remove(port)
        self.check_roles()

    def teardown(self):
        with contextlib.closing(self.probe):
            self.reset()

    def reset(self):
        """Check the keys, and that a reset brings back the initial state."""
        try:
            self.wait_ready()
        finally:
            if self.uses_fault:
                self.heal()
                self.start_all()
            self.do("reset")
        self.has_interrupted_node = False
        self.model = Model.observe(self.driver.ports, self.probe)
        assert self.model == self.initial
        self.wait_ready()


class ClusterOperations(Operations):
    def supports(self, how, port):
        # Two isolated primaries suspect all other nodes. When they meet again, their reports are a quorum,
        # and the protocol replaces healthy primaries.
        return how != "isolate" or not (self.model.is_primary(port) and self.model.isolated)

    def check_roles(self):
        super().check_roles()
        model = self.model
        reachable = model.reachable(model.nodes)
        for viewer in reachable:
            lines = [
                line.split() for line in self.probe.ask(viewer, "CLUSTER", "NODES").decode().splitlines()
            ]
            ports = {line[0]: int(line[1].split("@")[0].split(":")[1]) for line in lines}
            assert set(reachable) <= set(ports.values()) <= set(model.nodes), viewer
            for node_id, _, _, primary_id, _, _, _, link, *slots in lines:
                ranges = [word for word in slots if not word.startswith("[")]
                assert ranges == slots or self.may_have_open_slots(), (viewer, slots)
                if (port := ports[node_id]) in reachable:
                    tags = {tag for tag, owner in model.owners.items() if owner == port}
                    seen = link, ports.get(primary_id, port), tags_in(ranges)
                    assert seen == ("connected", model.primary_of[port], tags), (viewer, port)

    def repair_returned_nodes(self):
        """In Redis 6.2, a replica that hears of a failover from the old primary first stays its replica."""
        model = self.model
        if "6.2" not in model.versions:
            return
        for port in model.reachable(model.primary_of):
            primary = model.primary_of[port]
            if port != primary and self.probe.ask_for_primary(port) in model.replicas_of(primary):
                self.probe.ask(port, "CLUSTER", "REPLICATE", self.probe.ask(primary, "CLUSTER", "MYID"))
                self.do("wait")

    def may_have_open_slots(self):
        """Valkey replicates CLUSTER SETSLOT, so a replica that catches up repeats old migrations.

        It refuses the last step if the target is no longer a primary. The slot then stays open, as it does on
        a real Valkey 9.1.
        """
        return self.has_interrupted_node and any(name.startswith("valkey") for name in self.model.versions)

    @rule(number=NUMBERS, force=st.booleans())
    def fail_over(self, number, force):
        model = self.model
        port = pick(model.nodes, number)
        self.prepare_operation()
        if port in model.down:
            self.refuse(RuntimeError, "fail_over", port, force)
        elif model.is_primary(port):
            self.refuse(CommandError, "fail_over", port, force)
        elif model.is_reachable(port) and model.has_slots(model.primary_of[port]):
            if force:
                self.wait_ready()  # FORCE does not wait for the data.
            self.do("fail_over", port, force)
            model.hand_over(model.primary_of[port], port)
        self.check_roles()

    @rule(number=st.none() | NUMBERS)
    def add_node(self, number):
        model = self.model
        primary = None if number is None else pick(model.nodes, number)
        self.prepare_operation()
        if primary and not model.is_reachable(primary):
            self.refuse(RuntimeError, "add", primary)
        elif primary and not model.is_primary(primary):
            self.refuse(CommandError, "add", primary)
        elif self.has_room():
            port = self.do("add", primary, self.version_of_new_nodes)
            model.primary_of[port] = primary or port
        self.check_roles()

    @rule(number=NUMBERS)
    def replace_node(self, number):
        model = self.model
        port = pick(model.nodes, number)
        self.prepare_operation()
        if not model.is_reachable(port):
            self.refuse(RuntimeError, "replace", port)
        elif not model.has_slots(model.primary_of[port]):
            self.refuse(CommandError, "replace", port)
        elif not self.is_needed_for_reset(port):
            self.probe.disconnect(port)  # The node would wait for this client to leave.
            new = self.do("replace", port)
            model.primary_of[new] = model.primary_of[port]
            model.hand_over(port, new)
            model.remove(port)
        self.check_roles()

    @rule(tag=TAGS, number=NUMBERS)
    def move_slot(self, tag, number):
        model = self.model
        source, target = model.owners[tag], pick(model.nodes, number)
        self.prepare_operation()
        if target in model.isolated:
            return  # Redis accepts this, but the majority would lose the slot.
        if not all(map(model.is_reachable, model.replicas_of(source))):
            return  # A replica that misses this and a failover follows whichever new owner it hears of last.
        if not model.answers(target):
            self.refuse(RuntimeError, "migrate", SLOTS[tag], target)
        elif not model.is_primary(target):
            self.refuse(CommandError, "migrate", SLOTS[tag], target)
        else:
            self.do("migrate", SLOTS[tag], target)
            model.owners[tag] = target
            if not model.has_slots(source):
                model.hand_over(source, target)
        self.check_roles()

    @rule(tag=TAGS, number=NUMBERS, victim=st.sampled_from([None, "source", "target"]), kills=st.booleans())
    def move_many_slots(self, tag, number, victim, kills):
        """Move 300 slots around a tag's. The target fails in the middle, and a primary may be replaced."""
        model, slots = self.model, range(SLOTS[tag] - 150, SLOTS[tag] + 150)
        self.write(tag)
        self.bring_all_back()
        # Only founders get these slots, so the model need not know who has them.
        target = pick(sorted(model.founders - {model.owners[tag]}), number)
        self.do("refuse_second_import", target)
        self.refuse(redis.ResponseError, "move_slots", slots, target)
        lost = {"source": model.owners[tag], "target": target}.get(victim)
        if lost and model.replicas_of(lost):
            successor = self.replace_primary(lost, kills)
            target = successor if lost == target else target
        source = model.owners[tag]
        self.do("move_slots", slots, target)
        model.owners[tag] = target
        if not model.has_slots(source):
            model.hand_over(source, target)
        self.wait_ready()

    def replace_primary(self, port, kills):
        """Let a replica take over, and return its port. The old primary runs afterwards."""
        self.do("wait")
        if kills:
            self.do("kill", port)
            self.model.down.add(port)
            self.skip_time(4)
        else:
            self.do("fail_over", self.model.replicas_of(port)[0], False)
        # The cluster is not ready: as in Redis, a node ignores new owners of the slots that it imports.
        replicas = self.model.replicas_of(port)
        wait_until(lambda: any(self.probe.ask_for_primary(each) == each for each in replicas))
        successor = self.learn_successor(port)
        self.start_all()
        wait_until(lambda: self.probe.ask_for_primary(port) == successor)
        return successor


def tags_in(ranges):
    """Return the hash tags whose slots are in these ranges of CLUSTER NODES."""
    bounds = [list(map(int, text.split("-"))) for text in ranges]
    return {tag for tag, slot in SLOTS.items() if any(pair[0] <= slot <= pair[-1] for pair in bounds)}


class GroupOperations(Operations):
    """For a primary with replicas, and perhaps sentinels or an endpoint."""

    @property
    def primary(self):
        return self.model.owners["a"]

    @property
    def replaces_primaries(self):
        return bool(self.model.sentinels or self.endpoint_port)

    def may_move(self, port):
        return port != self.primary  # Outside a cluster, no node would learn its new address.

    def supports(self, how, port):
        sentinels = self.model.sentinels
        if sentinels and self.uses_fault:
            # In their own processes, sentinels have no faults, and TILT mode cannot be skipped.
            return how == "kill" or (how == "pause" and port not in sentinels)
        # Without sentinels, a primary keeps its role in any partition.
        return how != "isolate" or port != self.primary or bool(sentinels)

    def check_roles(self):
        super().check_roles()
        model = self.model
        for sentinel in model.reachable(model.sentinels):
            assert (
                int(self.probe.ask(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
                == self.primary
            )
            replicas = self.probe.list_ports(sentinel, "REPLICAS")
            assert len(replicas) == len(set(replicas)), f"{sentinel} knows a replica twice"
            known = {self.primary, sentinel, *replicas, *self.probe.list_ports(sentinel, "SENTINELS")}
            assert set(model.reachable(model.nodes)) <= known <= {*model.nodes, *model.former_ports}, (
                sentinel,
                known,
                model,
            )

    @rule()
    def fail_over(self):
        model, old = self.model, self.primary
        self.prepare_operation()
        if not model.reachable(model.replicas_of(old)):
            self.refuse(hiredis.ReplyError if model.sentinels else LookupError, "fail_over", None)
            return
        self.do("fail_over", None)
        assert self.learn_successor(old) != old
        self.check_roles()

    @rule()
    def add_node(self):
        if self.has_room():
            self.prepare_operation()
            port = self.do("add", self.primary, self.version_of_new_nodes)
            self.model.primary_of[port] = self.primary
            self.check_roles()
