"""The problems and the state of a cluster, for the output of `status --json`."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.admin.live import info_field
from pyredis_cluster.admin.status import Member, Status, lag_of, version_of
from pyredis_cluster.diagnosis.problems import problems
from pyredis_cluster.diagnosis.reason import Reason


def find_problems(status: Status) -> list[str]:
    """Descriptions of all problems, the most severe first."""
    found = list(problems(status.survey))
    if not status.is_cluster and len(status.primaries) > 1:
        found.append(
            f"several servers are primaries: {', '.join(str(each.node) for each in status.primaries)}"
        )
    found += [f"{each.node} {each.state}: {each.failure}" for each in status.sentinels if each.state]
    if not found and status.reason.level == "bad":  # The exit code depends on the problems.
        found.append(status.reason.text)
    return found


def as_json(status: Status) -> dict[str, object]:
    """The state and the problems, for the output of `--json`."""
    return {
        "ok": not status.problems,
        "asked": str(status.asked),
        "cluster_state": info_field(status.cluster_info, "cluster_state") or None,
        "current_epoch": int(status.epoch) if status.epoch.isdecimal() else None,
        "slots_assigned": status.slot_count,
        "reason": reason_as_json(status.reason),
        "problems": status.problems,
        "nodes": [_member_as_json(status, member) for member in _in_order(status)],
        "sentinels": [
            {"host": each.node.address.host, "port": each.node.address.port, "state": each.state or "ok"}
            for each in status.sentinels
        ],
    }


def reason_as_json(reason: Reason) -> dict[str, str]:
    """The code of a reason, and its sentence with the remedy."""
    return {"code": reason.code, "text": str(reason)}


def _in_order(status: Status) -> Sequence[Member]:
    families = [[primary, *status.replicas_of(primary)] for primary in status.primaries]
    return [member for family in families for member in family] + status.strays


def _member_as_json(status: Status, member: Member) -> dict[str, object]:
    node, answers = member.node, member.answers
    result: dict[str, object] = {
        "id": node.node_id,
        "host": node.address.host,
        "port": node.address.port,
        "role": "replica" if node.is_replica else "primary",
        "primary": node.primary_id,
        "flags": list(node.flags),
        "config_epoch": node.config_epoch,
        "slots": [list(run) for run in member.slots],
        "state": status.state_of(member) or "ok",
    }
    if member.failure:
        result["failure"] = member.failure
    if answers is not None:
        result |= {
            "version": version_of(answers),
            "keys": answers.keys,
            "used_memory": answers.number("used_memory"),
            "ops_per_s": answers.number("instantaneous_ops_per_sec"),
            "clients": answers.number("connected_clients"),
        }
    if node.is_replica:
        primary = next((each for each in status.members if each.node.node_id == node.primary_id), None)
        lag = lag_of(member, primary)
        result |= {"replication": str(lag) if lag else None, "lag_bytes": lag.bytes if lag else None}
    return result
