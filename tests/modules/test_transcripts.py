"""The optional modules reply as the real ones did when the transcripts were recorded."""

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import TRANSCRIPTS, played, sections_of

pytestmark = pytest.mark.level(1)

SECTIONS = {
    f"{path.stem}: {title}": lines
    for path in sorted(TRANSCRIPTS.glob("*.txt"))
    for title, lines in sections_of(path).items()
}
CHANGED_BY_RELOADS = {
    # A reload makes EXEC fail after WATCH.
    "count_min: WATCH notices a new sketch, but no increment",
    "json: a write that changes nothing still touches its key",
    # A load indexes the documents again, which changes the order of equal results.
    "search_queries: the parts of a reply",
    # TS.INFO shows another memory usage after a load.
    "series_writes: creating and altering",
    # A save merges the buffered values of a t-digest.
    "t_digest: estimates",
    "t_digest: merging",
}
"""The replies were recorded without reloads, so these sections cannot run with them."""


@pytest.fixture(scope="module")
def port():
    with Server(redis_version="7.4", modules="all", config={"enable-debug-command": "yes"}) as server:
        yield server.port


def skip_without_libraries(lines):
    for word, library in (("GEOSHAPE", "shapely"), ("PHONETIC dm:", "metaphone")):
        if any(word in line for line in lines):
            pytest.importorskip(library)


@pytest.mark.parametrize("name", SECTIONS)
def test_replies(name, port):
    skip_without_libraries(SECTIONS[name])
    assert played(SECTIONS[name], port) == SECTIONS[name]


@pytest.mark.level(3)
@pytest.mark.parametrize("name", [name for name in SECTIONS if name not in CHANGED_BY_RELOADS])
def test_replies_after_a_reload(name, port):
    skip_without_libraries(SECTIONS[name])
    assert played(SECTIONS[name], port, reloads=True) == SECTIONS[name]
