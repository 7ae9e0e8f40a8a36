"""What `status` cannot find out about a server, because the server has refused a command."""

from __future__ import annotations

from pyredis_cluster.admin.answers import MIN_REPLICAS, Answers
from pyredis_cluster.diagnosis.survey import OpenQuestion


def find_open_questions(answers: Answers) -> tuple[OpenQuestion, ...]:
    """The troubles that INFO suggests, and that a refused command would have confirmed or ruled out."""
    if answers.number("loading"):
        return ()
    found = []
    if answers.nodes and not answers.cluster_info:
        found.append(OpenQuestion("may refuse clients with CLUSTERDOWN", "CLUSTER INFO"))
    if answers.disk_error is None:
        found.append(OpenQuestion("has failed to save, and may refuse writes with MISCONF", "PING"))
    if answers.stale_error is None:
        found.append(OpenQuestion("has no link, and may refuse reads with MASTERDOWN", "DBSIZE"))
    if answers.text("role") == "master":
        if answers.number("min_slaves_good_slaves") and MIN_REPLICAS not in answers.directives:
            found.append(OpenQuestion("may have fewer replicas than min-replicas-to-write", "CONFIG GET"))
        if answers.has_postponed_writes is None:
            doubt = "has blocked clients, which may be waiting for the end of a pause"
            found.append(OpenQuestion(doubt, "CLIENT LIST or COMMAND INFO"))
    return tuple(found)
