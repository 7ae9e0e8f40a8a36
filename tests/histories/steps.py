"""Chooses the directives and the steps of a history. `deployment.py` has the notation of a step."""

from __future__ import annotations

import random
import re
from collections.abc import Sequence

from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.version import has
from pyredis_cluster.version import version as parse_version
from tests.histories.deployment import LEADER, NODE_COUNTS, SENTINELS, TAGS
from tests.histories.view import View

_DIRECTIVES = {
    "appendonly": ("no", "yes"),
    "aof-use-rdb-preamble": ("yes", "no"),
    "repl-diskless-sync": ("yes", "no"),
    "repl-diskless-load": ("disabled", "on-empty-db", "swapdb"),
    "min-replicas-to-write": ("0", "0", "0", "0", "1"),
    "replica-read-only": ("yes", "yes", "yes", "no"),
}
_CLUSTER_DIRECTIVES = {
    "cluster-require-full-coverage": ("yes", "no"),
    "cluster-allow-reads-when-down": ("no", "yes"),
    "cluster-allow-pubsubshard-when-down": ("yes", "no"),
    "cluster-allow-replica-migration": ("yes", "no"),
}
# In requests, `{}` stands for a hash tag.
_REQUESTS = (
    "INCR {}string",
    "GET {}string",
    "MGET {}string {}other",
    "MSET {}string 1 {}other 2",
    "DEL {}string",
    "SET {}other 1 EX 1000",
    "SET {}brief 1 PX 50",
    "RPUSH {}list x y",
    "XADD {}stream 1-* field value",
    "PUBLISH channel hello",
    "SPUBLISH {}channel hello",
    "MULTI, INCR {}string, GET {}other, EXEC",
    """EVAL "return redis.call('INCR',KEYS[1])" 1 {}string""",
    """EVAL_RO "return redis.call('GET',KEYS[1])" 1 {}string""",
)
_WITH_SEVERAL_KEYS = (
    "MGET {}string {}other",
    "MGET {}other {}missing",
    "EXISTS {}string {}string",
    "MSET {}string 1 {}other 2",
    "MULTI, GET {}string, GET {}other, EXEC",
    "EVAL return 2 {}string {}other",
)
_NEW_GROUP = "XGROUP CREATE {}stream group 0 MKSTREAM"
_GROUP_REQUESTS = (
    _NEW_GROUP,
    "XADD {}stream 1-* field value, XADD {}stream 1-* field value",
    "XADD {}stream 1-* field value, XREADGROUP GROUP group ann STREAMS {}stream >",
    "XREADGROUP GROUP group bob COUNT 1 STREAMS {}stream >",
    "XREADGROUP GROUP group cleo NOACK STREAMS {}stream >",
    "XREADGROUP GROUP group ann STREAMS {}stream 0",
    "XACK {}stream group 1-0 1-3",
    "XNACK {}stream group FAIL IDS 2 1-2 1-1",
    "XCLAIM {}stream group dan 0 1-0 1-1",
    "XAUTOCLAIM {}stream group eve 0 0 COUNT 2",
    "XDEL {}stream 1-1",
    "XTRIM {}stream MAXLEN 1",
    "XGROUP SETID {}stream group 0",
    "XGROUP DELCONSUMER {}stream group ann",
)
_BYSTANDERS = {
    "consumer": "XREADGROUP GROUP group waiter BLOCK 0 STREAMS {}stream >",
    "blpop": "BLPOP {}list 0",
    "xread": "XREAD BLOCK 0 STREAMS {}stream $",
    "wait": "INCR {}other, WAIT 2 0",
    "multi": "WATCH {}string, MULTI, INCR {}string",
    "multiread": "WATCH {}string, MULTI, GET {}string",
    "channel": "SUBSCRIBE channel",
    "shard": "SSUBSCRIBE {}channel",
    "keyspace": "PSUBSCRIBE __keyevent*",
    "tracking": "HELLO 3, CLIENT TRACKING ON, GET {}string",
    "broadcast": "HELLO 3, CLIENT TRACKING ON BCAST PREFIX {}string",
}
_MAINTENANCE = (
    "SAVE",
    "BGREWRITEAOF",
    "FLUSHALL",
    "DEBUG RELOAD",
    "CONFIG REWRITE",
    "CONFIG SET appendonly yes",
    "CONFIG SET replica-serve-stale-data no",
    "CLIENT KILL TYPE master",
    "CLIENT KILL TYPE replica",
    "CLIENT UNPAUSE, CLIENT PAUSE 200 ALL, PING",  # It would last as long as an earlier pause of writes.
)


class Author:
    """Writes a history step by step. Each step depends on the seed and on the state of the real servers."""

    def __init__(self, topology: str, version: str, seed: int) -> None:
        self._random = random.Random(f"{topology} {version} {seed}")
        self._topology = topology
        self._is_cluster = topology == "cluster"
        self._is_valkey = version.startswith("valkey")
        self._migrates_atomically = self._is_cluster and has(parse_version(version), "8.4.0,valkey-9.0.0")
        self._servers = range(6 if self._is_cluster else 3)
        self._tags = TAGS if self._is_cluster else TAGS[:1]
        self._view: View = {}
        self._bystander_count = 0
        self._transactions: list[str] = []
        self._repairs: list[str] = []
        self._migration: list[str] = []
        self._tag = self._pick(self._tags)
        directives = _DIRECTIVES | (_CLUSTER_DIRECTIVES if self._is_cluster else {})
        self.options = " ".join(f"--{name} {self._pick(values)}" for name, values in directives.items())

    def next_step(self, view: View) -> str:
        """The step to play in this state."""
        is_first, self._view = not self._view, view
        if is_first:
            wait = f"WAIT {1 if self._is_cluster else 2} 0"
            actions = [f"{at} MSET {tag}string 0 {tag}other 0, {wait}" for at, tag in enumerate(self._tags)]
            actions.append(f"{self._owner()} {self._request(_NEW_GROUP)}, {wait}")
            if self._topology == "sentinel":
                actions += [f"{node} @switch SUBSCRIBE +switch-master" for node in SENTINELS]
                actions.append(f"{LEADER} @events PSUBSCRIBE *")
            return "; ".join([*actions, self._bystanders(12)])
        weights = {
            self._requests: 6,
            self._consume: 4,
            self._bystanders: 3,
            self._exec: 2 * bool(self._transactions),
            self._fault: 3 * (len(self._repairs) < 2),
            self._repair: 2 * len(self._repairs),
            self._failover: 2,
            self._reconfigure: 1 if self._topology != "replication" else 2,
            self._maintain: 1,
            self._migrate: 5 * self._is_cluster,
        }
        if self._migrates_atomically:
            # A half-moved slot forbids atomic migrations, so it must be rare, and must not last long.
            weights[self._migrate] = 20 if self._migration else 1
            weights[self._migrate_atomically] = 1 if self._migration else 7
        return self._random.choices(list(weights), list(weights.values()))[0]()

    def _pick(self, choices: Sequence[str]) -> str:
        return self._random.choice(choices)

    def _server(self, role: str = "role", *, besides: int | None = None) -> int:
        """A running server, with this text in its role if there is one."""
        others = [node for node in self._servers if node != besides]
        fitting = [node for node in others if role in self._view.get((node, "role"), "")]
        return self._random.choice(fitting or others)

    def _owner(self) -> int:
        """A primary that serves the current hash tag."""
        for node in self._servers:
            own_line = re.search(r"myself[^|\[]*", self._view.get((node, "nodes"), ""))
            for first, last in re.findall(r" (\d+)-?(\d*)", own_line[0] if own_line else ""):
                if int(first) <= key_slot(self._tag.encode()) <= int(last or first):
                    return node
        return self._server("role:master")

    def _target(self) -> int:
        """Mostly a server that has the keys of the current hash tag."""
        owner = self._owner()
        nodes = [owner, owner, self._server(f"$port{owner}"), self._random.choice(self._servers)]
        return self._random.choice(nodes)

    def _request(self, template: str) -> str:
        prefixes = ["", *["READONLY, ", "ASKING, "] * self._is_cluster]
        prefixes += ["CLIENT CAPA redirect, "] * self._is_valkey
        return self._pick(prefixes) + template.replace("{}", self._tag)

    def _requests(self) -> str:
        # All go to one node, since a request to another one would race with replication.
        requests = [self._request(each) for each in self._random.sample(_REQUESTS, 5)]
        return f"{self._target()} {', '.join(requests)}"

    def _consume(self) -> str:
        requests = [self._request(each) for each in self._random.sample(_GROUP_REQUESTS, 7)]
        return f"{self._owner()} {', '.join(requests)}"

    def _bystanders(self, count: int = 4) -> str:
        actions = []
        # Those that write come last, for the same reason.
        kinds = self._random.choices(list(_BYSTANDERS), k=count)
        for kind in sorted(kinds, key=("blpop", "consumer", "wait").count):
            self._bystander_count += 1
            client = f"{self._target()} @{kind}{self._bystander_count}"
            actions.append(f"{client} {self._request(_BYSTANDERS[kind])}")
            if kind.startswith("multi"):
                self._transactions.append(client)
        return "; ".join(actions)

    def _exec(self) -> str:
        return f"{self._transactions.pop(0)} EXEC"

    def _fault(self) -> str:
        nodes = [self._target(), self._target(), self._random.randrange(NODE_COUNTS[self._topology])]
        node = self._random.choice(nodes)
        if self._view[node, "process"] != "running":
            return self._requests()
        faults = [("kill", "start"), ("stop", "continue")] * 2 + [("terminate", "start")]
        if node in self._servers:
            # Sentinels never come to rest while a server holds their hellos.
            pause_ms = 500 if self._topology == "sentinel" else 600_000
            faults += [(f"CLIENT PAUSE {pause_ms} WRITE", "CLIENT UNPAUSE")] * 2
            faults += [("SHUTDOWN SAVE", "start")]
        fault, repair = self._random.choice(faults)
        self._repairs.append(f"{node} {repair}")
        return f"{node} {fault}"

    def _repair(self) -> str:
        return self._repairs.pop(self._random.randrange(len(self._repairs)))

    def _maintain(self) -> str:
        return f"{self._target()} {self._pick(_MAINTENANCE)}"

    def _failover(self) -> str:
        primary = self._owner()
        replica = self._server(f"$port{primary}", besides=primary)
        if self._is_cluster:
            node = self._random.choice([replica, self._server("role:slave")])
            return f"{node} CLUSTER FAILOVER{self._pick(['', '', ' FORCE', ' TAKEOVER'])}"
        if self._topology == "sentinel":
            option = self._pick(["", " COORDINATED" * self._is_valkey])
            return f"{LEADER} SENTINEL FAILOVER main{option}"
        if "no-failover" not in self._view.get((primary, "links"), ""):
            return f"{primary} FAILOVER ABORT"
        replica = self._random.choice([replica, self._server("", besides=primary)])
        to = f" TO 127.0.0.1 $port{replica}"
        # Among several replicas, FAILOVER would choose the one whose acknowledgement comes first.
        alone = "" if "connected_slaves:1" in self._view[primary, "links"] else to
        return f"{primary} FAILOVER{self._pick([alone, f'{to} TIMEOUT 1500', f'{to} TIMEOUT 1500 FORCE'])}"

    def _reconfigure(self) -> str:
        node = self._server("role:slave" if self._is_cluster else "role")
        other = self._server(self._pick(["role:master", "role"]), besides=node)
        if self._is_cluster:
            # Unless it is reset, a forgotten Valkey node joins and is forgotten again every second.
            leave = f"{node} CLUSTER RESET; " * self._is_valkey
            steps = [f"{node} CLUSTER REPLICATE $id{other}"] * 2 + [
                f"{self._server()} CLUSTER RESET {self._pick(['SOFT', 'HARD'])}",
                f"{leave}{other} CLUSTER FORGET $id{node}",
                f"{other} CLUSTER MEET 127.0.0.1 $port{self._server('role:master', besides=other)}",
            ]
        else:
            steps = [f"{node} REPLICAOF 127.0.0.1 $port{other}"] * 2 + [f"{node} REPLICAOF NO ONE"]
            if self._topology == "sentinel":
                steps.append(f"{self._random.choice(SENTINELS)} SENTINEL RESET main")
        return self._pick(steps)

    def _migrate(self) -> str:
        """The next step of a slot migration. Other steps come in between."""
        if not self._migration:
            source = self._owner()
            target = self._server("role:master", besides=source)
            setslot = f"CLUSTER SETSLOT {key_slot(self._tag.encode())}"
            move = f"{source} MIGRATE 127.0.0.1 $port{target} '' 0 300 REPLACE KEYS"
            end = self._pick([f"NODE $id{target}"] * 4 + ["STABLE"])
            self._migration = [
                f"{target} {setslot} IMPORTING $id{source}",
                f"{source} {setslot} MIGRATING $id{target}",
                f"{move} {self._tag}string; {self._use_several_keys(source, target)}",
                move + "".join(f" {self._tag}{key}" for key in ("other", "list", "stream")),
                f"{target} {setslot} {end}",
                f"{source} {setslot} {end}",
            ]
        return self._migration.pop(0)

    def _use_several_keys(self, source: int, target: int) -> str:
        """Requests to both nodes of a half-moved slot."""
        requests = [each.replace("{}", self._tag) for each in self._random.sample(_WITH_SEVERAL_KEYS, 4)]
        asking = [f"ASKING, {each}" for each in requests]
        return f"{source} {', '.join(requests)}; {target} {', '.join(asking)}"

    def _migrate_atomically(self) -> str:
        """An atomic migration. Mostly its snapshot is slow, and something happens meanwhile."""
        source = self._owner()
        target = self._server("role:master", besides=source)
        slot = key_slot(self._tag.encode())
        if self._is_valkey:
            start = f"{source} CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE $id{target}"
        else:
            start = f"{target} CLUSTER MIGRATION IMPORT {slot} {slot}"
        if self._random.random() < 0.3:
            return start
        delay = f"{source} CONFIG SET rdb-key-save-delay"
        linger = f"{source} linger"
        disturbance = self._disturb(self._random.choice([source, target]))
        return "; ".join([f"{delay} 500000", start, linger, disturbance, linger, f"{delay} 0"])

    def _disturb(self, node: int) -> str:
        """An action during an atomic migration, of which `node` is the source or the target."""
        replica = self._server(f"$port{node}", besides=node)
        cancel = "CANCELSLOTMIGRATIONS" if self._is_valkey else "MIGRATION CANCEL ALL"
        kill = f"{node} kill"
        actions = [
            self._requests(),
            self._consume(),
            f"{node} CLUSTER {cancel}",
            f"{node} FLUSHALL",
            f"{node} CLIENT PAUSE 500 WRITE",
            # The reply would count the second connection of Redis, which ours does not have.
            f"{node} @killer CLIENT REPLY OFF, CLIENT KILL TYPE {self._pick(['master', 'replica'])}",
            f"{replica} CLUSTER FAILOVER",
            f"{replica} CLUSTER FAILOVER TAKEOVER",
        ]
        if not self._repairs:
            actions += [kill, kill]
        action = self._pick(actions)
        if action == kill:
            self._repairs.append(f"{node} start")
        return action
