"""Why a cluster is down, or does not fail over. The rules are in `cluster/election.py` and `health.py`."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.diagnosis.outlook import ALL_SLOTS, Outlook
from pyredis_cluster.diagnosis.precautions import guard_remedy
from pyredis_cluster.diagnosis.reason import Reason
from pyredis_cluster.diagnosis.survey import Belief, Facts
from pyredis_cluster.diagnosis.wording import agreeing, counted, listed, seconds, slots_text
from pyredis_cluster.protocol.slots import SLOT_COUNT

_FORCE = "CLUSTER FAILOVER FORCE on the replica promotes it anyway"


def cluster_well(outlook: Outlook) -> Reason:
    """The sentence for a cluster in which nothing is wrong."""
    alone = [outlook.name(each) for each in outlook.voters if not outlook.replicas_of(each)]
    empty = [each for each in outlook.known if each.role == "primary" and not each.slots]
    if alone:
        rest = f", but {listed(alone)} {agreeing(len(alone), 'has', 'have')} no replica"
    elif all(map(outlook.replicas_of, empty)):
        rest = ", and every primary has a replica in sync"
    else:
        rest = ", and every primary with slots has a replica in sync"
    return Reason("ok", "good", f"All {SLOT_COUNT} slots are served{rest}.")


def cluster_reasons(outlook: Outlook) -> list[Reason]:
    """All that is wrong with the slots and their owners, causes before their effects."""
    found = [*_missing_owners(outlook), *_unowned(outlook), *_other_sides(outlook)]
    if not any(reason.level == "bad" for reason in found):
        found += _refusing(outlook)
    found += [
        Reason("manual-failover", "warn", f"{node.address} is taking over from its primary on request.")
        for node in outlook.survey.running
        if node.is_failing_over
    ]
    return [*found, *_open_slots(outlook)]


def _missing_owners(outlook: Outlook) -> Iterator[Reason]:
    missing = [each for each in outlook.voters if outlook.is_missing(each)]
    if missing and not outlook.has_majority:
        yield _no_majority(outlook)
    for primary in missing:
        if primary.doubt == "lost":
            yield _lost_identity(outlook, primary)
        elif _is_back(outlook, primary):
            text = (
                f"{outlook.name(primary)} answers again, but stays marked as failed for two node timeouts,"
                " so that a replica can take over."
            )
            yield Reason("returning", "bad", text)
        elif obstacle := _no_candidate(outlook, primary):
            obstacle = _guarded(outlook, [primary], obstacle)
            # A minority says nothing about replicas that may be taking over on the other side.
            yield from [obstacle] if outlook.has_majority or obstacle.code != "replica-missing" else []
        elif outlook.has_majority:
            yield _progress(outlook, primary)


def _guarded(outlook: Outlook, primaries: list[Belief], reason: Reason) -> Reason:
    """`reason`, with a remedy that does no harm if these primaries are still running."""
    if reason.code == "replica-missing":  # It is always safe to bring a node back.
        return reason
    return reason._replace(remedy=guard_remedy(outlook.survey, primaries, reason.remedy))


def _lost_identity(outlook: Outlook, primary: Belief) -> Reason:
    """A node without an address is left out of pings and gossip, so it is never marked as failed."""
    text = (
        f"No failover: the primary of {slots_text(primary.slots)} is gone, and is never marked as failed."
        " A node with another id has its address, as after the loss of nodes.conf."
    )
    replicas = outlook.replicas_of(primary)
    if not replicas:
        remedy = "Give up its keys with `cluster fix --cluster-fix-with-unreachable-masters`."
        return Reason("lost-identity", "bad", text, f"It has no replica. {remedy}")
    replica = min(replicas, key=outlook.is_missing)
    remedy = (
        f"Send CLUSTER FAILOVER TAKEOVER to its replica {outlook.name(replica)}. Check its keys: it may have"
        " replaced them with those of the new node. `cluster add-node` adds the new node."
    )
    return Reason("lost-identity", "bad", text, remedy)


def _is_back(outlook: Outlook, primary: Belief) -> bool:
    node = outlook.survey.facts_of(primary)
    is_heard = not outlook.viewer.misses(primary._replace(doubt=""))
    return primary.doubt == "failed" and is_heard and node is not None and node.is_up


def _no_majority(outlook: Outlook) -> Reason:
    able = f"{len(outlook.able_voters)} of {counted(len(outlook.voters), 'primary', 'primaries')}"
    needed = f"{outlook.needed} {agreeing(outlook.needed, 'is', 'are')} needed"
    if any(Outlook(outlook.survey, node).has_majority for node in _beyond_reach(outlook)):
        text = f"{outlook.viewer.address} is cut off: it reaches {able}, and {needed} to serve clients."
        return Reason("minority", "bad", text)
    remedy = "Bring a primary back, or send CLUSTER FAILOVER TAKEOVER to a replica of one that is missing."
    reason = Reason("no-majority", "bad", f"No failover: {able} can vote, and {needed}.", remedy)
    return _guarded(outlook, [each for each in outlook.voters if outlook.is_missing(each)], reason)


def _beyond_reach(outlook: Outlook) -> list[Facts]:
    """The running nodes that the viewer misses: the other side of a partition."""
    nodes = [outlook.survey.facts_of(each) for each in outlook.known if outlook.viewer.misses(each)]
    return [node for node in nodes if node is not None and node.is_up and not node.is_loading]


def _no_candidate(outlook: Outlook, primary: Belief) -> Reason | None:
    """Why no replica can replace a missing primary; None if one can."""
    lead = f"No failover: {outlook.name(primary)} {outlook.absence(primary)}, and"
    replicas = outlook.replicas_of(primary)
    if not replicas:
        remedy = "Start it, or give up its keys with `cluster fix --cluster-fix-with-unreachable-masters`."
        return Reason("no-replica", "bad", f"{lead} has no replica.", remedy)
    unfit = [(replica, why) for replica in replicas if (why := _unfit(outlook, replica))]
    if len(unfit) < len(replicas):
        return None
    clauses = [f"its replica {outlook.name(replica)} {why.text}" for replica, why in unfit]
    return unfit[0][1]._replace(text=f"{lead} {'; '.join(clauses)}.")


def _unfit(outlook: Outlook, replica: Belief) -> Reason | None:
    """Why a replica does not stand for election, as the end of a sentence; None if it does."""
    if outlook.is_missing(replica):
        return Reason("replica-missing", "bad", outlook.absence(replica), "Bring one of them back.")
    if not replica.may_take_over:
        return Reason("failover-off", "bad", "has cluster-replica-no-failover set", f"{_FORCE}.")
    node = outlook.survey.facts_of(replica)
    if node is None or node.link is None or not node.rules.validity_factor:
        return None
    if node.link.silent_s is None:
        text = "has not been in sync with it since its own start"
        return Reason("never-synced", "bad", text, f"{_FORCE}, with the data that it has.")
    timeout_ms, factor, ping_period_s, _ = node.rules
    # The time that it takes to notice the failure is not counted against the replica.
    limit_ms = ping_period_s * 1000 + timeout_ms * (factor + 1)
    if timeout_ms and node.link.silent_s * 1000 > limit_ms:
        text = f"has had no data from it for more than {seconds(limit_ms)} (cluster-replica-validity-factor)"
        return Reason("data-too-old", "bad", text, f"{_FORCE}, with the data that it has.")
    return None


def _progress(outlook: Outlook, primary: Belief) -> Reason:
    """The stage that the failover of a missing primary has reached."""
    name = outlook.name(primary)
    if primary.doubt == "failed":
        fit = [outlook.name(each) for each in outlook.replicas_of(primary) if not _unfit(outlook, each)]
        text = (
            f"{name} has failed. {listed(fit)} {agreeing(len(fit), 'stands', 'stand')} for election, and the"
            f" winner needs {outlook.needed} of {len(outlook.voters)} votes."
        )
        return Reason("election", "bad", text)
    if doubters := outlook.doubters(primary):
        text = (
            f"{name} is suspected by {doubters} of {len(outlook.voters)} primaries. It counts as failed once"
            f" {outlook.needed} have told each other."
        )
        return Reason("suspected", "bad", text)
    timeout_ms = outlook.viewer.rules.timeout_ms
    wait = f"{seconds(timeout_ms)} (cluster-node-timeout)" if timeout_ms else "cluster-node-timeout"
    text = f"{name} {outlook.absence(primary)}. The other nodes suspect it after a silence of {wait}."
    return Reason("waiting", "bad", text)


def _unowned(outlook: Outlook) -> Iterator[Reason]:
    slots = outlook.unowned
    if slots == ALL_SLOTS:
        yield Reason("no-slots", "bad", "No node owns a slot yet.", "`cluster create` forms a cluster.")
    elif slots:
        effect = "" if outlook.viewer.is_ok else ", so all keys are refused (cluster-require-full-coverage)"
        text = f"No node owns {slots_text(slots)}{effect}."
        yield Reason("unowned-slots", "bad", text, "`cluster fix` finds an owner.")


def _other_sides(outlook: Outlook) -> Iterator[Reason]:
    """Nodes whose view is not the viewer's."""
    if not outlook.has_majority:
        return
    cut_off = [node for node in _beyond_reach(outlook) if not Outlook(outlook.survey, node).has_majority]
    for node in cut_off:
        known = outlook.viewer.beliefs.get(node.node_id)
        if node.itself is not None and node.itself.slots and known is not None and not known.slots:
            effect = "accepts writes that will be lost" if node.is_ok else "refuses clients"
            text = f"{node.address} is cut off, and does not know that it was replaced. It {effect}."
            yield Reason("two-views", "bad" if node.is_ok else "warn", text)
    others = [node.address for node in outlook.dissenters() if node not in cut_off]
    if others:
        text = f"{listed(others)} {agreeing(len(others), 'sees', 'see')} other owners of slots than the rest."
        yield Reason("disagreement", "warn", text)


def _refusing(outlook: Outlook) -> Iterator[Reason]:
    """Nodes that reply CLUSTERDOWN although the viewer sees no cause."""
    reached = [outlook.survey.facts_of(each) for each in outlook.known if not outlook.is_missing(each)]
    waiting = []
    for node in reached:
        if node is not None and node.is_up and not node.is_ok and not node.is_loading:
            own = Outlook(outlook.survey, node)
            if own.voters and not own.has_majority:
                yield _no_majority(own)
            elif orphaned := _orphaned_import(outlook, node):
                yield orphaned
            elif cause := next(_missing_owners(own), None) or next(_unowned(own), None):
                yield cause._replace(text=f"{node.address} refuses clients. In its view: {cause.text}")
            else:
                waiting.append(node.address)
    if waiting:
        text = (
            f"{listed(waiting)} {agreeing(len(waiting), 'refuses', 'refuse')} clients for a few seconds:"
            " after a start or a partition, a primary first waits for news of a failover."
        )
        yield Reason("rejoining", "bad", text)


def _orphaned_import(outlook: Outlook, node: Facts) -> Reason | None:
    """A node ignores news about a slot that it imports, and so misses a failover of the source."""
    for slot, is_migrating, source_id, _ in node.open_slots:
        owner = next((each for each in outlook.voters if each.slots >> slot & 1), None)
        if not is_migrating and owner is not None and owner.node_id not in (source_id, node.node_id):
            source = outlook.survey.name_of(source_id)
            text = (
                f"{node.address} refuses clients: it imports slot {slot} from {source}, and has missed that"
                f" {outlook.name(owner)} took over."
            )
            remedy = f"Send it CLUSTER SETSLOT {slot} NODE {owner.node_id}, and then finish the move."
            return Reason("orphaned-import", "bad", text, remedy)
    return None


def _open_slots(outlook: Outlook) -> Iterator[Reason]:
    transfers = outlook.transfers()
    if transfers:
        slot, source, target, left, moved = transfers[0]
        text = f"Slot {slot} is moving from {source} to {target}"
        if left is not None and moved is not None and left + moved:
            text += f": {moved} of {counted(left + moved, 'key')} moved"
        more = len(transfers) - 1
        text += f", and {more} more {agreeing(more, 'is', 'are')} open" if more else ""
        open_slots = (outlook.survey.at(source) or Facts(source)).open_slots
        if any(each.slot == slot and each.is_migrating for each in open_slots):
            text += f". For keys that {source} does not have, it replies ASK"
        yield Reason("open-slot", "warn", f"{text}.")
