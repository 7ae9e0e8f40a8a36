"""A cluster client that remembers what it has seen, and checks each later reply against that."""

from collections import defaultdict

from pyredis_cluster.admin.errors import ReplyError


class CheckingClient:
    """Uses the keys of one slot. `groups` has lists of keys; the keys of one list start on the same nodes.

    A request goes to each of the `entry_nodes` in turn, until it is executed.
    """

    def __init__(self, trio, tag, groups, entry_nodes):
        self._trio = trio
        self._tag = tag
        self._groups = groups
        self._entry_nodes = entry_nodes
        self._turn = 0
        self.values = {}
        """The latest value of each key that this client has read or written."""
        self.deleted = set()
        self.resurrected = set()
        """The keys that were readable again after their deletion."""
        self.accepts_outages = False
        self.outage_turns = set()
        """The turns in which a known key was unavailable. That is an error without `accepts_outages`."""

    def take_turn(self):
        """Create a key. In each group, read and write the first key, and delete another."""
        self._turn += 1
        value = b"turn %d" % self._turn
        requests = [("SET", f"{self._tag}new{self._turn}", value), ("GET", f"{self._tag}new{self._turn - 1}")]
        for first, *others in self._groups:
            requests += [("GET", first), ("SET", first, value)]
            remaining = [key for key in others if key not in self.deleted]
            if len(remaining) > 1:
                requests.append(("DEL", remaining[0]))
        self._run(requests)

    def read_all(self):
        self._run([("GET", key) for key in sorted(set(self.values).union(*self._groups))])

    def _run(self, requests):
        replies = {}
        for node in self._entry_nodes:
            if pending := [request for request in requests if request not in replies]:
                replies |= self._route(node, pending)
        for request in requests:
            command, key, *value = request
            if command == "GET":
                self._check_value(key, replies.get(request, "unavailable"))
            elif command == "SET" and request in replies:
                self.values[key] = value[0]
            elif command == "DEL" and request in replies:
                self.values.pop(key, None)
                self.deleted.add(key)

    def _check_value(self, key, value):
        if key in self.values and value == "unavailable" and self.accepts_outages:
            self.outage_turns.add(self._turn)
        elif key in self.values:
            assert value == self.values[key], f"{key} was {self.values[key]}, and is now {value}"
        elif isinstance(value, bytes) and key in self.deleted:
            self.resurrected.add(key)
        elif isinstance(value, bytes):
            self.values[key] = value

    def _route(self, node, requests, *, asking=False, redirections_left=2):
        """Return the replies by request, without those that get CLUSTERDOWN, OOM or endless redirections."""
        link = self._trio.links[node]
        if asking:
            replies = link.call_all([each for request in requests for each in (("ASKING",), request)])[1::2]
        else:
            replies = link.call_all(requests)
        executed = {}
        redirected = defaultdict(list)
        for request, reply in zip(requests, replies, strict=True):
            if not isinstance(reply, ReplyError):
                executed[request] = reply
            elif redirections_left and not reply.text.startswith(("CLUSTERDOWN", "OOM")):
                redirected[reply.text].append(request)
        for redirection, again in redirected.items():
            code, _, address = redirection.split()
            other = [str(each) for each in self._trio.addresses].index(address)
            executed |= self._route(
                other, again, asking=code == "ASK", redirections_left=redirections_left - 1
            )
        return executed
