"""Which keys count as caches."""

import pytest

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.record.key_states import KeyState


@pytest.mark.parametrize("text", ["'a:*'", "b:*,a:*", "b:* a:*", "a:*, b", '["b:*", "a:*"]', "[a,b]:*"])
def test_a_cache_pattern_matches_keys_whether_quoted_or_listed_with_commas_spaces_or_brackets(text):
    caches = Caches([text])
    assert caches.is_declared(b"a:1")
    assert caches.is_declared(b":1:a:1")
    assert not caches.is_declared(b"user:1:a:1")


@pytest.mark.parametrize(("text", "key"), [("top a:*", b"top a:1"), ("t:*,*", b"t:1,2"), ("x y", b"x y")])
def test_a_cache_key_pattern_may_contain_spaces_and_commas(text, key):
    caches = Caches([text])
    assert caches.patterns_matching([key]) == set(caches.patterns)
    assert not caches.is_declared(b"a:1")


@pytest.mark.parametrize(
    ("text", "patterns"),
    [
        ("page:*,", ["page:*"]),
        ("'home' page:*", ["home", "page:*"]),
        ("home menu", ["home", "menu"]),
        ("home menu:* page:*", ["home", "menu:*", "page:*"]),
        (",", [","]),
    ],
)
def test_a_cache_declaration_is_split_into_patterns_at_commas_and_spaces(text, patterns):
    assert Caches([text]).patterns == patterns


def test_a_hash_with_a_ttl_is_treated_as_a_cache_but_a_stream_or_a_missing_key_is_not():
    assert Caches().is_cache(b"a", KeyState("hash", has_ttl=True))
    assert not Caches().is_cache(b"a", KeyState("stream", has_ttl=True))
    assert not Caches().is_cache(b"a", None)
