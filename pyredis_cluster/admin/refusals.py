"""Finds out from a server's replies why it refuses or delays clients."""

from __future__ import annotations

from pyredis_cluster.admin.answers import MIN_REPLICAS, Answers
from pyredis_cluster.admin.errors import AdminError, RejectedError, ReplyError, SilenceError
from pyredis_cluster.diagnosis.refusals import (
    Memory,
    Refusal,
    has_refused_logins,
    lack_of_replicas,
    refusal_in,
)


def refusal_behind(error: AdminError) -> Refusal | None:
    """The state of a server that has made a query fail with `error`, if the error reveals one."""
    if isinstance(error, SilenceError):
        return Refusal("unresponsive")
    return refusal_in(error.text) if isinstance(error, ReplyError | RejectedError) else None


def find_refusals(answers: Answers) -> tuple[Refusal, ...]:
    """The refusals of a server that has answered INFO, in the order in which it checks requests."""
    if answers.number("loading"):
        return (Refusal("loading"),)
    found = [refusal_in(error) for error in (answers.disk_error, answers.stale_error) if error]
    if answers.free_connections < 0:
        found.insert(0, Refusal("max-clients"))
    if answers.text("role") == "master":
        found += [_read_memory(answers).refusal, _check_replicas(answers), _find_pause(answers)]
    return tuple(dict.fromkeys(filter(None, found)))  # Both probes may get the same error.


def _read_memory(answers: Answers) -> Memory:
    return Memory(
        used=answers.number("used_memory") - answers.number("mem_not_counted_for_evict"),
        limit=answers.number("maxmemory"),
        policy=answers.text("maxmemory_policy"),
        keys=answers.keys,
        expiring_keys=sum(int(each.get("expires", 0)) for each in answers.records("db").values()),
        has_refused="OOM" in answers.error_codes,
    )


def _check_replicas(answers: Answers) -> Refusal | None:
    if not answers.text("min_slaves_good_slaves"):
        return None
    needed = answers.directives.get(MIN_REPLICAS)
    return lack_of_replicas(answers.number("min_slaves_good_slaves"), int(needed) if needed else None)


def _find_pause(answers: Answers) -> Refusal | None:
    purpose = answers.text("paused_reason")  # Only Valkey 8.1 and later have this field.
    if answers.text("shutdown_in_milliseconds"):
        return Refusal("shutting-down")
    if purpose == "failover_in_progress" or answers.text("master_failover_state") not in ("", "no-failover"):
        return Refusal("handover", "role")
    if purpose == "slot_migration_in_progress":
        return Refusal("handover", "slots")
    if purpose == "client_pause" or answers.has_postponed_writes:
        return Refusal("paused", "writes")
    return None


def shows_refused_logins(answers: Answers) -> bool:
    """Whether a server has refused a login that may have been a replica's."""
    commands = answers.records("cmdstat_")
    failed_auth_calls = int(commands.get("auth", {}).get("failed_calls", 0))
    rejected_psync_calls = int(commands.get("psync", {}).get("rejected_calls", 0))
    return has_refused_logins(failed_auth_calls, rejected_psync_calls, answers.error_codes)
