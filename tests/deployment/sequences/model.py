"""What a deployment should look like after a sequence of operations. Nodes are named by their ports."""

from dataclasses import dataclass, field

SLOTS = {"b": 3300, "c": 7365, "a": 15495}
"""The hash tags of the keys, with their slots. In a new cluster, each primary has one."""


@dataclass
class Model:
    primary_of: dict[int, int]
    """The primary of each server. That of a primary is the server itself."""
    sentinels: list[int]
    owners: dict[str, int]
    """The primary for each hash tag."""
    founders: set[int]
    """The primaries that also have other slots than those of the tags."""
    versions: set[str]
    """The versions that the nodes may have. All of them write the same RDB version."""
    former_ports: set[int] = field(default_factory=set)
    """The ports from which nodes have moved. Sentinels never forget those of replicas."""
    keys: dict[bytes, str] = field(default_factory=dict)
    """Each key with its tag."""
    down: set[int] = field(default_factory=set)
    paused: set[int] = field(default_factory=set)
    isolated: dict[int, set[bytes]] = field(default_factory=dict)
    """The nodes behind a partition, each with the keys that existed when it began."""

    @classmethod
    def observe(cls, ports, probe):
        """Describe a new deployment."""
        sentinels = [port for port in ports if probe.ask(port, "ROLE")[0] == b"sentinel"]
        primary_of = {port: probe.ask_for_primary(port) for port in ports if port not in sentinels}
        primaries = [port for port, primary in primary_of.items() if port == primary]
        owners = {tag: primaries[index % len(primaries)] for index, tag in enumerate(SLOTS)}
        return cls(primary_of, sentinels, owners, set(primaries), set(map(probe.ask_for_version, ports)))

    @property
    def nodes(self):
        return [*self.primary_of, *self.sentinels]

    def answers(self, port):
        return port not in self.down | self.paused

    def is_reachable(self, port):
        return self.answers(port) and port not in self.isolated

    def reachable(self, ports):
        return list(filter(self.is_reachable, ports))

    def is_primary(self, port):
        return self.primary_of.get(port) == port

    def has_slots(self, port):
        return port in self.founders or port in self.owners.values()

    def replicas_of(self, primary):
        return [port for port in self.primary_of if self.primary_of[port] == primary != port]

    def keys_of(self, port):
        return {key for key, tag in self.keys.items() if self.owners[tag] == self.primary_of[port]}

    def hand_over(self, old, new):
        """Give the slots and replicas of the primary `old` to `new`, and make `old` its replica."""
        for table in (self.primary_of, self.owners):
            table.update({name: new for name, port in table.items() if port == old})
        self.founders = {new if port == old else port for port in self.founders}

    def move(self, old, new):
        """Note that the node on port `old` runs on port `new` now."""
        if old in self.sentinels:
            self.sentinels.append(new)
        else:
            self.primary_of[new] = self.primary_of[old]
            self.hand_over(old, new)
        self.remove(old)
        self.former_ports.add(old)

    def remove(self, port):
        self.primary_of.pop(port, None)
        self.sentinels = [other for other in self.sentinels if other != port]
        self.down.discard(port)
        self.paused.discard(port)
        self.isolated.pop(port, None)
