"""The profile of FT.PROFILE. It has the shape of the real one, and shows how this server ran the query."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from pyredis_cluster.modules.search.query.matches import Match, TagMatch
from pyredis_cluster.modules.search.requests.options import Found
from pyredis_cluster.modules.search.requests.replies import named, status
from pyredis_cluster.protocol.reply import Reply

Profile = dict[str, Any]
"""Texts are `str` or `bytes`, and times are floats in milliseconds."""


def profile_of(found: Found, duration_ms: float, *, is_limited: bool) -> Profile:
    """The profile of one shard. Only the total time is measured; those of its parts are 0."""
    processor = {"Type": "Index", "Time": 0.0, "Counter": len(found.numbers)}
    return {
        "Total profile time": duration_ms,
        "Parsing time": 0.0,
        "Pipeline creation time": 0.0,
        "Warning": next(iter(found.warnings), "None"),
        "Iterators profile": [_iterator(found.match, is_limited)],
        "Result processors profile": [processor],
    }


def _iterator(match: Match, is_limited: bool) -> Profile:
    count = len(match.documents())
    if isinstance(match, TagMatch):
        return {"Type": match.label, "Term": match.term, "Time": 0.0, "Counter": count, "Size": match.size}
    kind = {"Type": match.label} | ({"Query type": "UNION"} if match.label == "UNION" else {})
    profile: Profile = {**kind, "Time": 0.0, "Counter": count}
    if is_limited and match.label == "UNION":
        profile["Child iterators"] = f"The number of iterators in the union is {len(match.parts)}"
    elif match.parts:
        profile["Child iterators"] = [_iterator(part, is_limited) for part in match.parts]
    return profile


def with_profiles(reply: Reply, profiles: Sequence[Profile], resp: int, *, is_redis_8: bool) -> Reply:
    """The reply to FT.PROFILE, of that to the query and the profile of each shard."""
    if is_redis_8 or len(profiles) > 1:
        shards = [each | {"Iterators profile": each["Iterators profile"][0]} for each in profiles]
        both = _sent({"Shards": shards, "Coordinator": {}})
        return [reply, both] if resp == 2 else named({"Results": reply, "Profile": both})
    if isinstance(reply, dict):
        return reply | named({"profile": _sent(profiles[0])})
    return [
        reply,
        [_flat({name: value}) if value != "None" else [status(name)] for name, value in profiles[0].items()],
    ]


def _sent(value: Any) -> Any:
    if isinstance(value, dict):
        return named({name: _sent(each) for name, each in value.items()})
    return (
        list(map(_sent, value))
        if isinstance(value, list)
        else status(value)
        if isinstance(value, str | bytes)
        else value
    )


def _flat(profile: Profile) -> list[Reply]:
    """The form of RESP2 before Redis 8, in which the elements of a list follow its name without brackets."""
    words: list[Reply] = []
    for name, value in profile.items():
        words += [status(name), *(map(_flat, value) if isinstance(value, list) else [_sent(value)])]
    return words
