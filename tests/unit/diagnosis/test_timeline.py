"""The sentences for the events of nodes."""

from __future__ import annotations

from pyredis_cluster.diagnosis.event_kinds import Happening
from pyredis_cluster.diagnosis.survey import Belief, Facts, Survey
from pyredis_cluster.diagnosis.timeline import TextTimeline

STARTS: Happening = ("started", {})
KILLED: Happening = ("killed", {})


def told(*events: tuple[int, Happening], step_s: float = 0.01) -> list[str]:
    timeline = TextTimeline()
    for at, (port, what) in enumerate(events):
        timeline.note(f"h:{port}", *what, at * step_s)
    return [entry.text for entry in timeline.entries]


def test_nodes_with_the_same_events_share_sentences() -> None:
    whats = (("marked_failed", {"peer": "h:8"}), ("cluster_down", {}), ("marked_failed", {"peer": "h:9"}))
    assert told(*[(port, what) for port in range(5) for what in whats]) == [
        "5 nodes mark h:8 as failed.",
        "5 nodes refuse clients with CLUSTERDOWN.",
        "5 nodes mark h:9 as failed.",
    ]


def test_events_keep_their_order_and_their_time() -> None:
    assert told((1, STARTS), (2, KILLED), (2, STARTS), (3, KILLED)) == [
        "h:1 starts.",
        "h:2 and h:3 are killed.",
        "h:2 starts.",
    ]
    assert told((1, STARTS), (2, STARTS), step_s=5) == ["h:1 starts.", "h:2 starts."]


def test_a_node_that_suspects_all_others_takes_two_sentences() -> None:
    assert told(*[(0, ("suspected", {"peer": f"h:{port}"})) for port in range(1, 30)]) == [
        "h:0 suspects h:1: no reply in time.",
        "h:0 suspects 28 nodes: no reply in time.",
    ]


def test_single_slots_and_the_parts_of_a_partition_get_no_sentence() -> None:
    details = (
        ("slot_migrating", {"slot": 7, "peer": "h:2"}),
        ("slots_gained", {"slots": "7", "slot_count": 1}),
        ("fault_began", {"number": 1, "fault": "peer h:2, blocks both", "peer": "h:2"}),
        ("sentinel", {"channel": "+new-epoch", "message": "1"}),
    )
    assert told(
        *[(1, what) for what in (*details, ("fault_began", {"number": 2, "fault": "latency-ms 5"}))]
    ) == ["h:1 has a new fault: latency-ms 5."]


def test_the_words_in_a_field_do_not_choose_the_sentence() -> None:
    fault: Happening = ("fault_began", {"number": 1, "fault": "reply error, key peer"})
    assert told((1, fault), (1, ("paused", {})), (1, ("paused", {"seconds": 2.0}))) == [
        "h:1 has a new fault: reply error, key peer.",
        "h:1 is paused.",
        "h:1 is paused for 2 s.",
    ]


def test_no_slots_move_to_a_failed_node() -> None:
    timeline = TextTimeline()
    # The second survey is that of a node which has not heard of the first one's change.
    for at, (alive, dead) in enumerate([(0b011, 0b100), (0b001, 0b110), (0b111, 0)]):
        beliefs = {
            "a": Belief("a", "h:1", "primary", slots=alive),
            "b": Belief("b", "h:2", "primary", slots=dead, doubt="failed"),
        }
        timeline.follow(Survey([Facts("h:1", "a", beliefs=beliefs)]), at / 10)
    assert list(map(str, timeline.moves.running)) == ["2 slots moved from h:2 to h:1"]
