"""Why full syncs fail between nodes of different versions."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.diagnosis.reason import Reason
from pyredis_cluster.diagnosis.survey import Facts, Survey


def version_reasons(survey: Survey) -> Iterator[Reason]:
    """A reason for each replica that cannot get its primary's data because of their versions."""
    for replica in survey.running:
        if replica.link is None or replica.link.is_up or replica.itself is None:
            continue
        belief = replica.beliefs.get(replica.itself.primary_id)
        primary = survey.facts_of(belief) if belief is not None else None
        if primary is None or primary.title == replica.title:
            continue
        cause = _find_cause(replica, primary)
        if cause is not None:
            text = f"{replica.address} cannot sync with its primary {primary.address}: {cause}"
            yield Reason("rdb-version", "warn", text, "Restart the replica with the version of its primary.")


def _find_cause(replica: Facts, primary: Facts) -> str | None:
    port = int(replica.address.rpartition(":")[2])
    if port in primary.unserved_ports:
        return f"{primary.title} cannot send hashes with expiring fields to {replica.title}."
    return replica.version_refusal
