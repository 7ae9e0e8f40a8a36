"""Puts the answers of any Redis or Valkey server into the form that the package `diagnosis` takes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from pyredis_cluster.admin.answers import RULES, Answers
from pyredis_cluster.admin.errors import AdminError, RejectedError, ReplyError, SilenceError
from pyredis_cluster.admin.live import info_field
from pyredis_cluster.admin.open_questions import find_open_questions
from pyredis_cluster.admin.refusals import find_refusals, refusal_behind, shows_refused_logins
from pyredis_cluster.admin.topology import Node
from pyredis_cluster.diagnosis.survey import Belief, Doubt, Facts, Link, OpenSlot, Role, Rules
from pyredis_cluster.protocol.slot_ranges import bits_of, ranges_of

_DOUBTS: dict[str, Doubt] = {
    "fail": "failed",
    "noaddr": "lost",
    "fail?": "suspected",
    "handshake": "joining",
    "o_down": "failed",
    "s_down": "suspected",
}
"""The flags of CLUSTER NODES and of sentinels. Of several flags, the first in this table counts."""


def doubt_in(flags: tuple[str, ...]) -> Doubt:
    """The doubt that the flags of a node express."""
    return next((doubt for flag, doubt in _DOUBTS.items() if flag in flags), "")


def belief_of(node: Node, now_ms: int = 0) -> Belief:
    """A line of CLUSTER NODES. `now_ms` is the time of the server that sent it; 0 if that is unknown."""
    return Belief(
        node.node_id,
        str(node.address),
        "replica" if node.is_replica else "primary",
        node.primary_id or "",
        node.config_epoch,
        bits_of(ranges_of(node.slots)),
        doubt_in(node.flags),
        # Valkey 9.1 may wait long before it pings a node whose link it has lost.
        max(now_ms - node.ping_sent_ms, 1) if node.ping_sent_ms else int(not node.is_linked),
        "nofailover" not in node.flags,
        node.address.bus_port,
        is_linked=node.is_linked,
    )


def facts_from(address: str, answers: Answers) -> Facts:
    """The facts of the node, server or sentinel at `address`."""
    if answers.is_sentinel:
        return _of_sentinel(address, answers)
    link = _link(answers) if answers.text("role") == "slave" else None
    offset = answers.number("master_repl_offset" if link is None else "slave_repl_offset")
    owners = frozenset([(node_id, bits_of(ranges_of(slots))) for node_id, slots in answers.view])
    facts = Facts(
        address,
        address,
        owners=owners,
        keys=answers.keys,
        offset=offset,
        link=link,
        refusals=find_refusals(answers),
        open_questions=find_open_questions(answers),
        has_refused_logins=shows_refused_logins(answers),
        replica_ports=frozenset(each.port for each in answers.replica_addresses),
        run_id=answers.text("run_id"),
        title=_title(answers),
    )
    return _of_node(facts, answers) if answers.cluster_info or answers.nodes else _of_server(facts, answers)


def facts_from_error(address: str, error: AdminError) -> Facts:
    """The facts of a node that could not be queried."""
    refusal = refusal_behind(error)
    return Facts(
        address,
        state="unreachable",
        failure=error.cause,
        refusals=(refusal,) if refusal else (),
        is_listening=isinstance(error, ReplyError | RejectedError | SilenceError),
    )


def _title(answers: Answers) -> str:
    """The version without its patch level, such as `Redis 7.2`."""
    product = "Valkey" if answers.text("valkey_version") else "Redis"
    release = answers.text(f"{product.lower()}_version")
    return f"{product} {release.rpartition('.')[0]}"


def _link(answers: Answers) -> Link:
    is_up = answers.has_link
    silent = answers.text("master_last_io_seconds_ago" if is_up else "master_link_down_since_seconds")
    silent_s = int(silent) if silent.isdecimal() else 0 if is_up else None
    return Link(is_up, silent_s, answers.text("master_sync_in_progress") == "1")


def _of_node(facts: Facts, answers: Answers) -> Facts:
    def number(name: str) -> int:
        return int(info_field(answers.cluster_info, name) or 0)

    now_ms = answers.number("server_time_usec") // 1000
    me = answers.itself
    tables = ((True, me.migrating), (False, me.importing)) if me is not None else ()
    knows_rules = all(name in answers.directives for name in RULES)
    return replace(
        facts,
        node_id=me.node_id if me is not None else "",
        beliefs={node.node_id: belief_of(node, now_ms) for node in answers.nodes},
        is_ok=answers.is_cluster_ok,
        epoch=number("cluster_current_epoch"),
        votes=number("cluster_stats_messages_auth-ack_sent"),
        open_slots=tuple(
            OpenSlot(slot, is_migrating, other_id, answers.key_counts.get(slot))
            for is_migrating, table in tables
            for slot, other_id in table.items()
        ),
        rules=Rules(*[int(answers.directives[name]) for name in RULES]) if knows_rules else Rules(),
    )


def _of_server(facts: Facts, answers: Answers) -> Facts:
    me, primary = facts.address, str(answers.primary_address or "")
    may_take_over = answers.text("slave_priority") != "0"
    beliefs = [Belief(me, me, "replica" if primary else "primary", primary, may_take_over=may_take_over)]
    beliefs += [Belief(primary, primary, "primary")] if primary not in ("", me) else []
    beliefs += [Belief(str(each), str(each), "replica", me) for each in answers.replica_addresses]
    return replace(facts, is_cluster=False, beliefs={each.node_id: each for each in beliefs})


def _of_sentinel(address: str, answers: Answers) -> Facts:
    primary = answers.watched[0] if answers.watched else {}
    beliefs = [Belief(address, address, "sentinel"), *[_watched(each, primary) for each in answers.watched]]
    return Facts(
        address,
        address,
        is_cluster=False,
        title=_title(answers),
        beliefs={each.node_id: each for each in beliefs},
        epoch=int(primary.get("config-epoch", 0)),
        rules=Rules(int(primary.get("down-after-milliseconds", 0)), quorum=int(primary.get("quorum", 0))),
        is_failing_over=primary.get("failover-state", "wait_start") != "wait_start",
    )


def _watched(entry: Mapping[str, str], primary: Mapping[str, str]) -> Belief:
    flags = tuple(entry["flags"].split(","))
    role: Role = "sentinel" if "sentinel" in flags else "replica" if "slave" in flags else "primary"
    address = "{ip}:{port}".format_map(entry)
    return Belief(
        address,
        address,
        role,
        "{ip}:{port}".format_map(primary) if role == "replica" else "",
        int(entry.get("config-epoch", 0)),
        doubt=doubt_in(flags),
        silent_ms=int(entry["last-ping-sent"]),
        may_take_over=entry.get("slave-priority") != "0",
        is_linked="disconnected" not in flags,
        run_id=entry.get("runid", ""),
    )
