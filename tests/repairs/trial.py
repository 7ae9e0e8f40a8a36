"""One repair of a staged slot, in which a test can act before each write of the tool to a connection."""

from random import Random

from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.inspecting import check, fix
from pyredis_cluster.admin.link import Link
from pyredis_cluster.admin.moving import MoveOptions
from tests.repairs.client import CheckingClient
from tests.repairs.states import NODES, stage
from tests.unit.admin.nodes import RememberingConsole

WARNING = "cannot be repaired safely"


class WatchedLink(Link):
    """Calls `before_send` with the requests of each write."""

    def __init__(self, link, before_send):
        self._link = link
        self._before_send = before_send
        self.receive = link.receive
        self.close = link.close

    def send(self, requests):
        self._before_send(requests)
        self._link.send(requests)


def is_change(requests):
    """Whether the requests leave a node changed. Those that look for keys undo their SETSLOT."""
    words = {word for request in requests for word in request[:2]}
    if words & {"COUNTKEYSINSLOT", "GETKEYSINSLOT"}:
        return False
    return bool(words & {"SETSLOT", "ADDSLOTS", "DELSLOTS", "MIGRATE", "DEL"})


class Trial:
    """A new slot in `state`, with `key_count` keys in each group, and a client that has read them.

    The tool logs in as `user`, if that is given.
    """

    def __init__(self, trio, state, key_count, user=None):
        self._trio = trio
        self._user = user
        self._pipeline = key_count // 2 + 1
        self._slot, tag = trio.new_slot()
        self.own_keys = {node: [f"{tag}{node}:{n}" for n in range(key_count)] for node in state.holders}
        self.duplicates = [f"{tag}all:{n}" for n in range(key_count)] if state.has_duplicates else []
        values = [{} for _ in NODES]
        for node, keys in self.own_keys.items():
            values[node] = dict.fromkeys(keys + self.duplicates, f"on {node}")
        stage(trio, state, self._slot, values)
        # Ask the nodes, because Valkey removes the migrating mark of a node that does not own the slot.
        is_open = any(b"[" in link.call("CLUSTER", "NODES") for link in trio.links)
        self._needs_search = state.owner_count > 0 and not is_open
        groups = [keys for keys in (*self.own_keys.values(), self.duplicates) if keys]
        # Two owners show different data. The client sees that of the owner that gossip would keep.
        self.client = CheckingClient(trio, tag, groups, NODES if state.owner_count < 2 else [0])
        if not state.is_chain:
            self.client.read_all()
        self._safe_keys = set(self.client.values) - set(self.duplicates)
        self.console = RememberingConsole(*["yes"] * 10)
        self.was_warned = None
        """Whether `fix` warned before its first change. None until then."""

    def fix(self, before_send=lambda requests: None):
        """Run `fix`, and again with --cluster-replace if it asks for that."""

        def watch(requests):
            if self.was_warned is None and is_change(requests):
                self.was_warned = WARNING in self.console.text
            before_send(requests)

        if not self._run_fix(watch, replaces=False):
            assert "--cluster-replace" in self.console.text, self.console.text
            assert self.was_warned, self.console.text
            assert self._run_fix(watch, replaces=True), self.console.text

    def try_fix(self):
        """Run `fix` once, and return whether it succeeds."""
        return self._run_fix(lambda requests: None, replaces=False)

    def check(self):
        """Run `check`, and return whether it finds no problem."""
        environment = self._environment(lambda requests: None)
        return check(environment, self._trio.addresses[0], searches_owners=False).ok

    def verify(self):
        """Check that the slot is repaired, and that no key is hidden or lost."""
        self._trio.wait_until_up()
        assert self.check(), self.console.text
        client = self.client
        client.accepts_outages = False
        client.read_all()
        staged = set(self.duplicates).union(*self.own_keys.values())
        assert not staged - client.deleted - set(client.values), self.console.text
        assert not client.resurrected & self._safe_keys, self.console.text
        assert self.was_warned or not client.resurrected, self.console.text
        stored = sum(link.call("DBSIZE") for link in self._trio.links)
        assert stored == len(client.values) + len(client.resurrected), self.console.text
        for link in self._trio.links:
            link.call("FLUSHALL")

    def _run_fix(self, before_send, *, replaces):
        options = MoveOptions(pipeline=self._pipeline, replaces=replaces, fixes=True)
        environment = self._environment(before_send)
        address = self._trio.addresses[self._slot % len(NODES)]
        return fix(environment, address, options, searches_owners=self._needs_search, forces=False).ok

    def _environment(self, before_send):
        def dial(address, credentials):
            link = self._trio.dial(address)
            if self._user is not None:
                link.call("AUTH", self._user, "any password")
            return WatchedLink(link, before_send)

        return Environment(self.console, dial, self._trio.sleep, Random(self._slot))
