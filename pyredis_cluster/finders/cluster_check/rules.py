"""The rules of the cluster check, each with its explanation and advice."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True)
class Rule:
    """One kind of finding of the cluster check, with its texts.

    If `is_error` is true, a request that breaks the rule fails on a cluster. Otherwise, the request works,
    but may not do what the application expects. `problem` continues the sentence "It ...", and `details` has
    the exact conditions for the manual. `advice` fits any client; `advice.py` adds hints for some libraries.

    For the rule of a managed service, `of_service.py` fills in the placeholders in `problem`, and sets
    `source` to the document that states the rule.
    """

    name: str
    is_error: bool
    problem: str
    advice: str
    source: str = ""
    details: str = ""


CROSS_SLOT: Final = Rule(
    "cross_slot",
    True,
    "has keys of several slots, which a cluster refuses with CROSSSLOT",
    "Give the keys one hash tag, as in {ann}:cart and {ann}:orders, or use one request for each key.",
)
TRANSACTION: Final = Rule(
    "transaction",
    True,
    "begins a transaction whose keys, with the watched ones, are in several slots, which a cluster refuses",
    "Give the keys one hash tag. If the commands need not be atomic, send them without MULTI.",
    details="Watched keys in different slots are reported too, although a cluster accepts them if they are on"
    " the same node.",
)
UNDECLARED_KEY: Final = Rule(
    "undeclared_key",
    True,
    "runs a script that uses an undeclared key outside its slot, which fails unless the same node has it",
    "Pass every key in KEYS, and give the keys one hash tag.",
    details="If the script or function declares no keys, any key counts. An undeclared key in the script's"
    " own slot is not reported: it only fails while that slot moves, which the `reshard` fault tests.",
)
DATABASE: Final = Rule(
    "database",
    True,
    "needs a second database, which a cluster does not have",
    "Use database 0, and separate the data by prefixes of the keys. In Valkey 9, `cluster-databases` allows "
    "more databases, but not SWAPDB.",
    details="This covers SWAPDB, and SELECT, MOVE and COPY with another database.",
)
SORT_PATTERN: Final = Rule(
    "sort_pattern",
    True,
    "has a BY or GET pattern that a cluster refuses",
    "Sort in the application, or keep the order in a sorted set. From Redis 7.4 and Valkey 8 on, a pattern "
    "may have the hash tag of the sorted key.",
)
STANDALONE_ONLY: Final = Rule(
    "standalone_only",
    True,
    "is refused in cluster mode",
    "Remove the flag no-cluster from the script. Change roles with CLUSTER REPLICATE and CLUSTER FAILOVER.",
    details="This covers REPLICAOF, SLAVEOF, FAILOVER, and scripts and functions with the `no-cluster` flag.",
)
PIPELINED_COMMAND: Final = Rule(
    "pipelined_command",
    True,
    "is in a pipeline, where it fails with the cluster client of redis-py or valkey-py",
    "Call it outside of the pipeline. If it has keys, you can also queue it with execute_command(...).",
    details="This covers scripts, and methods such as `mget()`, `publish()` and `rename()`. Which of them "
    "fail depends on [the library's version](../tasks/cluster-check.md#pipelines).",
)
ONE_NODE: Final = Rule(
    "one_node",
    False,
    "reaches only the node that gets it",
    "Check that your cluster client sends it to all primaries.",
    details="This covers KEYS, SCAN, DBSIZE, RANDOMKEY and FUNCTION LOAD. FLUSHALL and FLUSHDB count unless a"
    " test or fixture sends them. SCRIPT LOAD counts unless the client first tried EVALSHA or SCRIPT EXISTS.",
)
KEYSPACE_EVENTS: Final = Rule(
    "keyspace_events",
    False,
    "gets the keyspace events of one node only",
    "Subscribe on every primary, and again after a failover.",
)
SPLIT: Final = Rule(
    "split",
    False,
    "has keys of several slots: a cluster client splits it, so that it is not atomic, or refuses it",
    "If it must be atomic, give the keys one hash tag.",
    details="This covers DEL, UNLINK, EXISTS, TOUCH, MGET and MSET. In a transaction, they are `cross_slot`.",
)
HOT_SLOT: Final = Rule(
    "hot_slot",
    False,
    "is in a slot that takes most keys or requests, so that one node does most of the work",
    "Use a hash tag for each user, order or queue, not one for all. Divide a busy key into several.",
    details="The slot has more than half of the run's keys (at least 20) or requests (at least 100).",
)
EMPTY_TAG: Final = Rule(
    "empty_tag",
    False,
    "has a key with an empty {}, which is no hash tag: the whole key decides its slot",
    "Look for an empty value or a format string that was not filled in.",
)

REFUSED_COMMAND: Final = Rule(
    "refused_command",
    True,
    "is a command that {service} refuses",
    "Avoid this command. If a library sends it, look for an option that turns that off.",
    details="CLIENT SETINFO is never reported, because client libraries ignore the error.",
)
REFUSED_IN_SCRIPT: Final = Rule(
    "refused_in_script",
    True,
    "is called by a script, and {service} refuses it there",
    "Remove this command from the script. The application can pass values such as the time in ARGV.",
)
NEWER_COMMAND: Final = Rule(
    "newer_command",
    True,
    "is a command that {service} lacks, because it runs version {value}",
    "Use older commands, in a transaction or script if they must be atomic. If your service runs another "
    "version, name it, as in azure-cache@7.2.",
)
NEWER_ARGUMENT: Final = Rule(
    "newer_argument",
    True,
    "has an argument that {service} refuses, because it runs version {value}",
    NEWER_COMMAND.advice,
)
KEYLESS_SCRIPT: Final = Rule(
    "keyless_script",
    True,
    "runs a script without keys, which {service} refuses",
    "Pass the keys of the script in KEYS, with one hash tag. If it uses none, pass any key.",
)
TOO_MANY_ARGUMENTS: Final = Rule(
    "too_many_arguments",
    True,
    "has more than {value} arguments, which {service} refuses",
    "Divide it into several requests.",
)
FIXED_SETTING: Final = Rule(
    "fixed_setting",
    True,
    "changes a setting that is fixed on {service}",
    "Do not change that setting from the application.",
)
NO_KEYSPACE_EVENTS: Final = Rule(
    "no_keyspace_events",
    True,
    "waits for keyspace events, which {service} never sends",
    "Publish the change yourself. For expiry, keep the deadlines in a sorted set, and poll that.",
)
SET_UP: Final = Rule(
    "set_up",
    False,
    "",
    "",
    details="A test file or `conftest.py` sends a request that the service would reject. That matters only if"
    " you run the tests against the service. An application that a fixture starts still gets errors.",
)
"""Reported in place of a service's rule if test code breaks it. The texts then come from that rule."""

RULES: Final = {
    rule.name: rule
    for rule in (
        *(CROSS_SLOT, TRANSACTION, UNDECLARED_KEY, DATABASE, SORT_PATTERN, STANDALONE_ONLY),
        PIPELINED_COMMAND,
        *(REFUSED_COMMAND, REFUSED_IN_SCRIPT, KEYLESS_SCRIPT, TOO_MANY_ARGUMENTS),
        *(NEWER_COMMAND, NEWER_ARGUMENT, FIXED_SETTING, NO_KEYSPACE_EVENTS),
        *(ONE_NODE, KEYSPACE_EVENTS, SPLIT, HOT_SLOT, EMPTY_TAG, SET_UP),
    )
}
"""All rules by name, in the order of the report."""
