"""Why a primary outside a cluster is not replaced by its sentinels, or why it has a rival."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.diagnosis.outlook import Outlook
from pyredis_cluster.diagnosis.precautions import guard_remedy
from pyredis_cluster.diagnosis.reason import Reason
from pyredis_cluster.diagnosis.survey import Belief, Facts
from pyredis_cluster.diagnosis.wording import agreeing, counted, seconds


def _primary(outlook: Outlook) -> Belief | None:
    return next((each for each in outlook.known if each.role == "primary"), None)


def group_well(outlook: Outlook) -> Reason:
    """The sentence for a group in which nothing is wrong."""
    primary = _primary(outlook)
    if primary is None:
        return Reason("ok", "good", f"{outlook.viewer.address} watches no primary.")
    count = len(outlook.replicas_of(primary))
    replicas = f"{counted(count, 'replica')} in sync" if count else "no replica"
    watched = f", watched by {counted(len(outlook.voters), 'sentinel')}" if outlook.voters else ""
    return Reason("ok", "good", f"{outlook.name(primary)} is the primary, with {replicas}{watched}.")


def group_reasons(outlook: Outlook) -> Iterator[Reason]:
    """All that is wrong with the primary."""
    primary = _primary(outlook)
    if primary is None:
        return
    name = outlook.name(primary)
    leader = next((node for node in outlook.survey.running if node.is_failing_over), None)
    facts = outlook.survey.facts_of(primary) or Facts(name)
    if outlook.survey.has_managed_failover and not facts.is_up and outlook.is_missing(primary):
        yield _managed_failover(outlook, primary)
    elif outlook.is_missing(primary):
        yield _missing_primary(outlook, primary, leader)
    elif leader is not None:
        yield Reason("election", "warn", _led_by(leader))
    elif _is_replica_by_mistake(outlook, facts):
        text = f"{name} should be the primary, but is a replica, and refuses writes with READONLY."
        yield Reason("read-only", "bad", text, _read_only_remedy(outlook, facts))
    else:
        for node in outlook.survey.running:
            if node.role == "primary" and node.node_id != primary.node_id:
                text = f"{node.address} acts as a primary, and so does {name}."
                if outlook.voters:
                    text += f" The sentinels have chosen {name}, so the other's writes will be lost."
                yield Reason("two-views", "bad", text)
        if outlook.voters and (shortage := _describe_shortage(outlook)):
            yield Reason("too-few-sentinels", "warn", f"No failover is possible: {shortage}.")


def _missing_primary(outlook: Outlook, primary: Belief, leader: Facts | None) -> Reason:
    absence = f"{outlook.name(primary)} {outlook.absence(primary)}"
    lead = f"No failover: {absence}, and"
    no_candidate = _no_candidate(outlook, primary, lead)
    if leader is not None:  # It has its votes already, or needs none after SENTINEL FAILOVER.
        return no_candidate or Reason("election", "bad", f"{absence}. {_led_by(leader)}")
    return _no_vote(outlook, primary, lead) or no_candidate or _progress(outlook, primary)


def _led_by(leader: Facts) -> str:
    return f"The sentinel {leader.address} is carrying out a failover."


def _is_replica_by_mistake(outlook: Outlook, primary: Facts) -> bool:
    """Whether the supposed primary is a replica, unless it only passes on the data of a server outside."""
    if primary.link is None or primary.itself is None:
        return False
    return bool(outlook.voters) or _is_in_circle(outlook, primary) or not primary.link.is_up


def _is_in_circle(outlook: Outlook, replica: Facts) -> bool:
    """Whether the chain of replicas above a server has no primary at its top."""
    visited = set()
    node: Facts | None = replica
    while node is not None and node.itself is not None:
        if node.address in visited:
            return True
        visited.add(node.address)
        node = outlook.survey.at(node.itself.primary_id)
    return False


def _read_only_remedy(outlook: Outlook, replica: Facts) -> str:
    assert replica.itself is not None
    remedy = "Unless another server has taken over, send it REPLICAOF NO ONE."
    if _is_in_circle(outlook, replica):
        return remedy
    followed = replica.beliefs[replica.itself.primary_id]
    if replica.is_connected_to(followed.node_id):
        return f"It replicates {followed.address}. Check whether that server has taken over."
    return guard_remedy(outlook.survey, [followed], remedy)


def _managed_failover(outlook: Outlook, primary: Belief) -> Reason:
    absence = f"{outlook.name(primary)} {outlook.absence(primary)}"
    if any(node.itself is not None and node.itself.may_take_over for node in outlook.survey.running):
        return Reason("waiting", "bad", f"{absence}. A replica is about to take over, and gets the endpoint.")
    return Reason("failover-off", "bad", f"No failover: {absence}, and its replicas have replica-priority 0.")


def _promotion_remedy(outlook: Outlook, primary: Belief) -> str:
    """What to do about a missing primary that has no known sentinel."""
    running = outlook.survey.running
    if successor := next((node for node in running if node.role == "primary"), None):
        return f"{successor.address} is a primary, too. If it has taken over, let the replicas follow it."
    remedy = "Unless sentinels or a provider manage it, REPLICAOF NO ONE promotes a replica."
    if all(node.link is None or node.link.silent_s is None for node in running):
        remedy = "No replica has been in sync since its own start, so promoting one may lose data."
    return guard_remedy(outlook.survey, [primary], remedy)


def _no_vote(outlook: Outlook, primary: Belief, lead: str) -> Reason | None:
    if not outlook.voters:
        remedy = _promotion_remedy(outlook, primary)
        return Reason("no-sentinel", "bad", f"{lead} without sentinels nothing replaces it.", remedy)
    shortage = _describe_shortage(outlook)
    if not shortage:
        return None
    text = f"No failover: {shortage}."
    remedy = "Bring a sentinel back, or send SENTINEL FAILOVER to one."
    return Reason("no-majority", "bad", text, guard_remedy(outlook.survey, [primary], remedy))


def _describe_shortage(outlook: Outlook) -> str:
    """A clause that says how many sentinels can vote, and how many are needed. Empty if there are enough."""
    quorum = outlook.viewer.rules.quorum
    needed = max(quorum, outlook.needed)
    if len(outlook.able_voters) >= needed:
        return ""
    rule = "the quorum" if quorum >= outlook.needed else "a majority"
    return (
        f"{len(outlook.able_voters)} of {counted(len(outlook.voters), 'sentinel')} can vote, and"
        f" {needed} {agreeing(needed, 'is', 'are')} needed ({rule})"
    )


def _no_candidate(outlook: Outlook, primary: Belief, lead: str) -> Reason | None:
    replicas = outlook.replicas_of(primary)
    present = [each for each in replicas if not outlook.is_missing(each)]
    if not replicas:
        return Reason("no-replica", "bad", f"{lead} the sentinels know no replica of it.")
    if not present:
        return Reason("replica-missing", "bad", f"{lead} the sentinels reach none of its replicas.")
    if not any(each.may_take_over for each in present):
        return Reason("failover-off", "bad", f"{lead} its replicas have replica-priority 0.")
    return None


def _progress(outlook: Outlook, primary: Belief) -> Reason:
    name, rules = outlook.name(primary), outlook.viewer.rules
    if primary.doubt == "failed":
        text = f"{name} has failed. The sentinels elect a leader, which promotes a replica."
        pause = (
            "None leads yet. After an attempt that they gave up, they wait for twice the failover-timeout."
        )
        return Reason("election", "bad", text, pause)
    if doubters := outlook.doubters(primary):
        text = (
            f"{name} is suspected by {doubters} of {len(outlook.voters)} sentinels. It counts as failed once"
            f" {rules.quorum} have told each other (the quorum)."
        )
        return Reason("suspected", "bad", text)
    text = (
        f"{name} {outlook.absence(primary)}. The sentinels suspect it after a silence of"
        f" {seconds(rules.timeout_ms)} (down-after-milliseconds)."
    )
    return Reason("waiting", "bad", text)
