"""Which results of a history count as a difference."""

import pytest

from tests.histories.comparison import Difference, Record, repeatable


def record(*steps: str, subject: str = "keys") -> Record:
    """Each step has three letters: the results of both real deployments, and ours."""
    return Record(list(steps), [[{(0, subject): letter} for letter in step] for step in steps])


def test_a_lasting_difference_counts_in_its_first_step():
    assert record("aaa", "aab", "aab").differences() == [Difference(1, (0, "keys"), "a", "b")]


def test_a_message_that_only_ours_sends_is_a_difference():
    assert Record(["0 PING"], [[{}, {}, {(0, "@channel"): "hello"}]]).differences()


@pytest.mark.parametrize(("subject", "compared"), [("keys", (2, 1)), ("role", (1, 1))])
def test_facts_on_which_real_servers_disagree_are_not_compared(subject, compared):
    played = record("aaa", "abc", subject=subject)
    assert (played.differences(), played.compared_steps()) == ([], compared)


@pytest.mark.parametrize(("last", "stands"), [("aab", True), ("aac", True), ("aaa", False), ("abb", False)])
def test_one_replay_can_show_that_a_difference_is_noise(last, stands):
    replays = iter([record("aab"), record(), record(last)])
    assert bool(repeatable(record("aab"), lambda _: next(replays), 3)) == stands
