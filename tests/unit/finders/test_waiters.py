"""A subscriber that returns only for a moment is absent, whenever the message is published."""

from types import SimpleNamespace

import pytest

from pyredis_cluster.commands.registry import COMMANDS
from pyredis_cluster.finders.inject import waiters


def arrival_of(command, channels):
    session = SimpleNamespace(out=[], is_closing=False)
    return SimpleNamespace(
        entry=SimpleNamespace(command=COMMANDS[command]), session=session, channels=channels
    )


@pytest.mark.parametrize(
    ("events", "is_absent"),
    [
        ("publish return leave", True),
        ("return leave publish", True),
        ("publish return", False),
        ("return publish leave", False),
        ("publish return publish leave", False),
    ],
)
def test_a_subscriber_is_recorded_as_absent_if_it_resubscribes_but_leaves_without_a_message(
    events, is_absent
):
    waiter = waiters.Waiter([b"SUBSCRIBE", b"news"], {b"news"})
    subscribe = arrival_of(b"subscribe", [b"news"])
    for event in events.split():
        if event == "publish":
            waiter.check_still_subscribed(arrival_of(b"publish", []))
        elif event == "return":
            waiter.note_request(subscribe)
        else:
            subscribe.session.is_closing = True
    assert waiter.record().is_absent == is_absent


@pytest.mark.parametrize(("later_s", "slowdown", "must_wait"), [(0.1, 1, True), (1, 1, False), (1, 3, True)])
def test_a_publish_is_delayed_if_a_client_has_only_just_resubscribed(
    monkeypatch, later_s, slowdown, must_wait
):
    monkeypatch.setattr(waiters.LoadAwareTimeout, "slowdown", slowdown)
    monkeypatch.setattr(waiters, "real_time", SimpleNamespace(monotonic=iter([0, later_s]).__next__))
    waiter = waiters.Waiter([b"SUBSCRIBE", b"news"], {b"news"})
    waiter.note_request(arrival_of(b"subscribe", [b"news"]))
    assert waiter.has_just_resubscribed(arrival_of(b"publish", [])) == must_wait
